package build

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"geodns/internal/geo"
)

// maxLine is the maximum line length in bytes.
const maxLine = 64 << 10

var errLong = errors.New("the line exceeds 65,536 bytes; is this the right file?")

// lines reads a file line by line in constant memory.
type lines struct {
	r    *bufio.Reader
	line int // number of the last line returned, starting at 1
}

func newLines(r io.Reader) *lines { return &lines{r: bufio.NewReaderSize(r, maxLine)} }

// next returns a line without its line ending, valid until the next call. The error is io.EOF at
// the end, errLong for a skipped line, or a read error.
func (l *lines) next() ([]byte, error) {
	text, err := l.r.ReadSlice('\n')
	if len(text) == 0 && err != nil {
		return nil, err
	}
	l.line++
	if errors.Is(err, bufio.ErrBufferFull) {
		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = l.r.ReadSlice('\n')
		}
		if err == nil || err == io.EOF {
			err = errLong
		}
		return nil, err
	}
	if err != nil && err != io.EOF {
		return nil, err
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff")) // of a file that was appended
	return bytes.TrimSuffix(bytes.TrimSuffix(text, []byte("\n")), []byte("\r")), nil
}

// split splits a line into fields at sep, trimming spaces and recording each field's offset.
func split(line string, sep byte, into []geo.Field) []geo.Field {
	into = into[:0]
	for at := 0; ; {
		text, rest, more := strings.Cut(line, string(sep))
		begun := strings.TrimLeft(text, " \t")
		into = append(into, geo.Field{Text: strings.TrimRight(begun, " \t"), At: at + len(text) - len(begun)})
		if !more {
			return into
		}
		at += len(text) + 1
		line = rest
	}
}

// printable reports whether text is valid UTF-8 without ASCII control characters.
func printable(text string) bool {
	return utf8.ValidString(text) && strings.IndexFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f }) < 0
}
