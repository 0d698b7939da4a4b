package geo

import (
	"encoding/csv"
	"errors"
	"strings"
)

// Field is a CSV value and its byte offset in the line.
type Field struct {
	Text string
	At   int
}

// Splitter splits single lines of CSV, so that a stray quote spoils only its own line. It must not be
// copied after its first use.
type Splitter struct {
	line strings.Reader
	csv  *csv.Reader
}

// Cells splits a line without its comment, reusing buf, and trims the values. If the quotes are malformed,
// it returns the cells before them, and bad holds the message and its offset.
func (s *Splitter) Cells(line string, separator byte, buf []Field) (cells []Field, bad Field) {
	if s.csv == nil {
		s.csv = csv.NewReader(&s.line)
		s.csv.FieldsPerRecord = -1
		s.csv.ReuseRecord = true
	}
	s.csv.Comma = rune(separator)
	s.csv.TrimLeadingSpace = separator != '\t' // it would swallow empty cells
	line = strings.TrimRightFunc(line, func(c rune) bool { return plainSpace(c) == ' ' || (c == '\t' && separator != '\t') })
	s.line.Reset(line)
	record, err := s.csv.Read() // an empty line gives io.EOF
	cells = buf[:0]
	for i, text := range record {
		_, column := s.csv.FieldPos(i)
		cells = append(cells, Field{strings.TrimSpace(text), column - 1})
	}
	if malformed, ok := errors.AsType[*csv.ParseError](err); ok {
		bad = Field{
			"a quote is misplaced or not closed; put the whole value in quotes, double the quotes in it, and remove its line breaks",
			min(malformed.Column-1, len(line)),
		}
	}
	return cells, bad
}

// withoutComment cuts a line at the first # outside quotes (RFC 8805 section 2.1).
func withoutComment(line string) string {
	if !strings.Contains(line, "#") {
		return line
	}
	quoted := false
	for i := range len(line) {
		if line[i] == '"' {
			quoted = !quoted
		} else if line[i] == '#' && !quoted {
			return line[:i]
		}
	}
	return line
}
