package bulk

import (
	"bufio"
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text converts a text file to UTF-8 with LF line endings and no leading BOM. It accepts UTF-8 and
// UTF-16, and LF, CRLF and CR. UTF-16 without a BOM must begin with two Latin-1 characters.
func Text(in io.Reader) io.Reader {
	b := bufio.NewReader(in)
	var decoder transform.Transformer = transform.Nop
	switch h, _ := b.Peek(4); {
	case len(h) < 4:
	case h[0] != 0 && h[1] == 0 && h[2] != 0 && h[3] == 0:
		decoder = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	case h[0] == 0 && h[1] != 0 && h[2] == 0 && h[3] != 0:
		decoder = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	}
	return &lineEnds{in: transform.NewReader(b, unicode.BOMOverride(decoder))}
}

// lineEnds replaces CRLF and CR with LF.
type lineEnds struct {
	in      io.Reader
	afterCR bool
}

func (l *lineEnds) Read(b []byte) (int, error) {
	n, err := l.in.Read(b)
	if !l.afterCR && bytes.IndexByte(b[:n], '\r') < 0 {
		return n, err
	}
	out := b[:0]
	for _, c := range b[:n] {
		if c == '\r' {
			out = append(out, '\n')
		} else if c != '\n' || !l.afterCR {
			out = append(out, c)
		}
		l.afterCR = c == '\r'
	}
	return len(out), err
}
