workers: 1zones: zones
# want 1:11: unexpected control character U+000D; use LF or CRLF line endings
