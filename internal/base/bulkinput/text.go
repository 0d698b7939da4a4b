package bulkinput

import (
	"bufio"
	"bytes"
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text converts a text file to UTF-8 with LF line endings and no leading BOM. It accepts UTF-8 and
// UTF-16, and LF, CRLF and CR. UTF-16 without a BOM must begin with two Latin-1 characters.
func Text(in io.Reader) io.Reader { return &lineEnds{in: UTF8(in)} }

// Decode is like Text for a whole file. It also removes the BOMs of files that were concatenated.
func Decode[T string | []byte](file T) T {
	text := string(file)
	if !strings.ContainsAny(text, "\x00\r") && !strings.Contains(text, "\ufeff") {
		return file // UTF-16 has a zero in every ASCII character
	}
	// A file that was converted to CRLF twice has CR CR LF.
	data, _ := io.ReadAll(Text(strings.NewReader(strings.ReplaceAll(text, "\r\r\n", "\n")))) // decoding never fails
	return T(bytes.ReplaceAll(data, []byte("\ufeff"), nil))
}

// UTF8 is like Text, but keeps the line endings.
func UTF8(in io.Reader) io.Reader {
	b := bufio.NewReader(in)
	var decoder transform.Transformer = transform.Nop
	switch h, _ := b.Peek(4); {
	case len(h) < 4:
	case h[0] != 0 && h[1] == 0 && h[2] != 0 && h[3] == 0:
		decoder = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	case h[0] == 0 && h[1] != 0 && h[2] == 0 && h[3] != 0:
		decoder = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	}
	return transform.NewReader(b, unicode.BOMOverride(decoder))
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
