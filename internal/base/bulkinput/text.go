package bulkinput

import (
	"bytes"
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// UTF8 converts a text file to UTF-8. A byte order mark at its start selects UTF-16, and is removed.
func UTF8(in io.Reader) io.Reader { return transform.NewReader(in, unicode.BOMOverride(transform.Nop)) }

// Text is like UTF8, and ends the lines with LF.
func Text(in io.Reader) io.Reader { return &lineEnds{in: UTF8(in)} }

// Decode is like Text for a whole file. It also removes the byte order marks of joined files, which would hide a PEM block.
func Decode[T string | []byte](file T) T {
	// A file that was converted to CRLF twice has CR CR LF.
	data, _ := io.ReadAll(Text(strings.NewReader(strings.ReplaceAll(string(file), "\r\r\n", "\n")))) // decoding never fails
	return T(bytes.ReplaceAll(data, []byte("\ufeff"), nil))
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
