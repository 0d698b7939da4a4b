package zonefile

import (
	"bytes"
	"io"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
)

// checkEncoding reports a file that was saved in a form that other DNS tools cannot read.
func (p *parser) checkEncoding() {
	l := p.lx
	l.fill()
	head := l.buf[:l.end]
	switch {
	case bytes.HasPrefix(head, []byte("\xef\xbb\xbf")):
		p.addFinding(Finding{
			Pos: Pos{p.file, 1, 1}, Severity: Warning, Rule: "byte-order-mark",
			Message: "the file begins with a byte order mark, which is skipped", Remedy: "save the file as UTF-8 without a BOM",
		})
		l.pos = 3
	case bytes.HasPrefix(head, []byte("\xff\xfe")), bytes.HasPrefix(head, []byte("\xfe\xff")):
		p.addFinding(Finding{
			Pos: Pos{p.file, 1, 1}, Severity: Warning, Rule: "byte-order-mark",
			Message: "the file is in UTF-16, which other DNS tools and git diff cannot read", Remedy: "save the file as UTF-8 or ASCII",
		})
		l.r = bulkinput.UTF8(io.MultiReader(bytes.NewReader(bytes.Clone(head)), l.r))
		l.end, l.read = 0, 0 // the head is read again, as UTF-8
		l.eof = l.err != nil
		l.fill()
	}
	// Outside a comment, the lexer reports a CR.
	line, _, _ := bytes.Cut(l.buf[l.pos:l.end], []byte("\n"))
	if first, _, more := bytes.Cut(bytes.TrimSpace(line), []byte("\r")); more && bytes.Contains(first, []byte(";")) {
		p.addFinding(Finding{
			Pos: Pos{p.file, 1, 1}, Severity: Warning, Rule: "bare-cr",
			Message: "a carriage return does not end a comment, so the lines after it are ignored", Remedy: "use LF or CRLF line endings",
		})
	}
}

// findTypography returns a finding for a character such as the no-break space in an unquoted token.
func findTypography(p *parser, toks []token, rule string) (Finding, bool) {
	for i := range toks {
		if odd, ok := humanize.FindTypography(string(p.text(&toks[i]))); ok && !odd.Prose && !toks[i].quoted {
			return Finding{Pos: p.place(&toks[i], odd.At), Rule: rule, Message: "found " + odd.Found, Remedy: odd.Remedy}, true
		}
	}
	return Finding{}, false
}
