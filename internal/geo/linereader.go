package geo

import (
	"net/netip"

	"geodns/internal/geo/country"
)

// LineReader gives geodns geo build the server's parser of networks files and geofeeds. It keeps no
// networks, so a file may be of any size.
type LineReader struct{ parser networksReader }

// Line is what a LineReader found in one line. All fields are zero for a comment or a title.
type Line struct {
	// Prefix is valid if the line has a correct one, even if its location has an error. PrefixAt is its offset.
	Prefix   netip.Prefix
	PrefixAt int
	// Place holds only what the line says. Its coordinates count only if Located is set.
	Place Place
	// Header is set for the header line, whose errors cannot be skipped.
	Header bool
	// Errors lists the line's mistakes. Doubt describes a cell that may not have been read as intended.
	Errors Errors
	Doubt  Field
}

// NewLineReader examines the first lines of the named file. It fails if the file is not text. For strict, see
// Sheet.Split.
func NewLineReader(name, head string, strict bool) (*LineReader, error) {
	sheet, err := NewSheet(head)
	if err != nil {
		return nil, err
	}
	parser := networksReader{Options: Options{Centre: country.Centre}, name: name, sheet: sheet, strict: strict}
	return &LineReader{parser}, nil
}

// Read parses the next line of the file.
func (l *LineReader) Read(number int, text string) (line Line) {
	r := &l.parser
	r.line, r.text = number, text
	r.errs = nil
	kind, doubt := r.split()
	line.Header = kind == headerLine
	if kind == rowLine && r.checkWidth() {
		line.Doubt = doubt
		field, _ := r.prefixField()
		if prefix, err := ParsePrefix(field.Text, ""); err != nil {
			r.fail(field.At, "%v", err)
		} else {
			line.Prefix, line.PrefixAt = prefix, field.At
			line.Place = r.readLocation().place
		}
	}
	line.Errors = r.errs
	return line
}
