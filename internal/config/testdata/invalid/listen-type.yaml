listen: 127.0.0.1:53
# want 1:9: listen: must be a list such as ["127.0.0.1:53", "[::1]:53"], not the string "127.0.0.1:53"
