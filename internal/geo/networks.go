package geo

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"geodns/internal/base/bulkinput"
	"geodns/internal/geo/place"
)

// networksFile is a parsed networks file, with a sorted list for each family.
type networksFile struct {
	four, six              []place.Network
	format                 string
	skipped, slips, unread place.Skipped
}

// networksReader parses a networks file or a geofeed, for the server and for a LineReader.
type networksReader struct {
	Options
	*place.Overlay
	strict  bool // see Sheet.Split
	name    string
	source  Source
	feed    *Feed // nil when parsing geo.networks
	out     networksFile
	sheet   *Sheet
	columns []Column // column type of each field
	// lenient ignores extra fields (RFC 8805 section 2.1.4).
	lenient bool
	line    int
	text    string // the current line
	fields  []Field
	// seen caches places by the text of all fields except the prefix, since many lines share it.
	seen     map[string]uint32
	scratch  []byte
	errs     Errors
	examined int // positions examined for slips
}

// readNetworks parses the custom networks file. A non-nil error is always of type Errors.
func readNetworks(name, text string, over *place.Overlay, o Options) (networksFile, error) {
	r := networksReader{Options: o, Overlay: over, name: name, source: Networks}
	return r.readAll(text)
}

func (r *networksReader) readAll(text string) (networksFile, error) {
	r.strict = r.feed != nil
	r.seen = map[string]uint32{}
	text = bulkinput.Decode(text)
	var err error
	if r.sheet, err = NewSheet(text); err != nil {
		return networksFile{}, Errors{{File: r.name, Line: 1, Column: 1, Message: err.Error()}}
	}
	for text != "" && len(r.errs) < maxErrors {
		r.text, text, _ = strings.Cut(text, "\n")
		r.line++
		if r.line == math.MaxUint32 {
			r.fail(0, "too many lines; the limit is about 4 billion")
			break
		}
		r.readLine()
	}
	r.out.four, r.out.six = r.distinct(r.out.four), r.distinct(r.out.six)
	if bad, good := r.out.skipped, len(r.out.four)+len(r.out.six); bad.Count > good {
		r.errs = append(r.errs, Error{File: r.name, Line: bad.Line, Column: bad.Column, Message: fmt.Sprintf(
			"too many bad lines to skip (%d of %d); example: %s", bad.Count, bad.Count+good, bad.Reason)})
	}
	if len(r.errs) > 0 {
		slices.SortStableFunc(r.errs, func(a, b Error) int {
			return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
		})
		return networksFile{}, r.errs[:min(len(r.errs), maxErrors)]
	}
	return r.out, nil
}

// fail records an error at an offset in the current line.
func (r *networksReader) fail(at int, format string, args ...any) {
	r.errs = append(r.errs, Error{File: r.name, Line: r.line, Column: r.columnAt(at), Message: fmt.Sprintf(format, args...)})
}

// columnAt converts an offset in the current line to a column, counted in characters.
func (r *networksReader) columnAt(at int) int { return utf8.RuneCountInString(r.text[:at]) + 1 }

func (r *networksReader) readLine() {
	before := len(r.errs)
	if r.feed != nil && len(r.text) > maxFeedLine && r.text[0] != '#' {
		r.fail(0, "the line exceeds %d bytes; shorten it", maxFeedLine)
		r.skip(before)
		return
	}
	kind, doubt := r.split()
	switch kind {
	case headerLine:
		return // A bad header can't be skipped.
	case rowLine:
		r.readRow()
		if len(r.errs) > before && doubt.Text != "" && len(r.fields) <= len(r.columns) {
			r.errs[before].Message += " (" + doubt.Text + ")" // the likely cause
		}
	}
	r.skip(before)
}

// lineKind classifies the lines of a file.
type lineKind uint8

const (
	otherLine lineKind = iota // a comment, a title, or a line with malformed quotes
	headerLine
	rowLine
)

// split sets r.fields from the current line, and reads it if it is the header. doubt is as in Row.
func (r *networksReader) split() (kind lineKind, doubt Field) {
	row := r.sheet.Split(r.line, r.text, r.strict, r.fields)
	r.fields = row.Cells
	if row.Doubt.Text != "" {
		r.doubt(row.Doubt.At, row.Doubt.Text)
	}
	switch {
	case row.Bad.Text != "":
		r.fail(row.Bad.At, "%s", row.Bad.Text)
		return otherLine, row.Doubt
	case len(r.fields) == 0:
		return otherLine, row.Doubt
	case r.columns == nil && r.readHeader():
		return headerLine, row.Doubt
	}
	return rowLine, row.Doubt
}

// doubt notes a cell that may not have been read as intended.
func (r *networksReader) doubt(at int, reason string) {
	r.out.unread.Add(r.line, r.columnAt(at), reason)
}

// skip discards errs[from:] and counts the line as skipped instead, if SkipBad is set.
func (r *networksReader) skip(from int) {
	if !r.SkipBad || len(r.errs) == from {
		return
	}
	e := r.errs[from]
	r.out.skipped.Add(e.Line, e.Column, e.Message)
	r.errs = r.errs[:from]
}

// readHeader detects the format from the first line, and reports whether that line is a header.
func (r *networksReader) readHeader() bool {
	names := ColumnNames()
	if !isHeader(r.fields) {
		// RFC 8805 section 2.1.1: prefix, country, region, city, postal code.
		r.columns = []Column{ColPrefix, ColCountry, ColSubdivision, ColCity, ColIgnored}
		r.lenient = true
		r.out.format = "geofeed (RFC 8805)"
		return false
	}
	r.out.format = "CSV"
	for i, f := range r.fields {
		name, ignored := ColumnName(f.Text)
		n := slices.Index(names, name)
		if r.feed != nil && strings.HasSuffix(strings.ToLower(f.Text), "itude") {
			n = -1 // other people's feeds fill these columns with placeholders such as 0
		}
		switch {
		case ignored:
			n = int(ColIgnored)
			r.lenient = r.lenient || name != ""
		case n < 0 && r.feed != nil:
			r.doubt(f.At, fmt.Sprintf("the unknown column %q is ignored; valid columns are %s", clip(f.Text), strings.Join(names, ", ")))
			n = int(ColIgnored)
			r.lenient = true
		case n < 0:
			r.fail(f.At, "unknown column %q; valid columns are %s", clip(f.Text), strings.Join(names, ", "))
			n = int(ColIgnored)
		case slices.Contains(r.columns[:i], Column(n)):
			r.fail(f.At, "duplicate column %q; list each column only once", names[n])
			n = int(ColIgnored)
		}
		r.columns = append(r.columns, Column(n))
	}
	return true
}

// checkWidth reports whether the current row has no more fields than allowed, and otherwise records an error.
func (r *networksReader) checkWidth() bool {
	width := len(r.columns)
	if len(r.fields) <= width || r.lenient {
		return true
	}
	r.fail(r.fields[width].At, "the line has %d fields, but the header has %d columns; quote values that contain commas, including decimal ones",
		len(r.fields), width)
	return false
}

// prefixField returns the current row's prefix, or false if the row ends before that column.
func (r *networksReader) prefixField() (Field, bool) {
	at := slices.Index(r.columns, ColPrefix)
	if at < 0 || at >= len(r.fields) {
		return Field{}, false
	}
	return r.fields[at], true
}

// readRow adds the network in the current row to r.out.
func (r *networksReader) readRow() {
	if !r.checkWidth() {
		return
	}
	prefix, ok := r.prefixField()
	if !ok {
		r.fail(len(r.text), "the line has no prefix; add one, such as 192.0.2.0/24")
		return
	}
	mayBeHeader := r.headerHint() != ""
	p, ok := r.readPrefix(prefix)
	if !ok && (mayBeHeader || r.feed != nil) {
		return // Errors in the remaining fields would only be noise.
	}
	at, placed := r.readPlace()
	if !ok || !placed {
		return
	}
	n := place.Network{First: place.KeyOf(p.Addr()), Bits: uint8(p.Bits()), Place: at, Line: uint32(r.line)}
	n.Column = uint16(min(r.columnAt(prefix.At), math.MaxUint16))
	if p.Addr().Is6() {
		r.out.six = append(r.out.six, n)
	} else {
		r.out.four = append(r.out.four, n)
	}
}

// readPrefix parses a prefix, and reports whether the file may contain it.
func (r *networksReader) readPrefix(f Field) (netip.Prefix, bool) {
	p, err := ParsePrefix(f.Text, r.headerHint())
	switch {
	case err != nil:
		r.fail(f.At, "%v", err)
	case r.feed == nil:
		return p, true
	case r.feed.admits(p):
		why := r.feed.rejectReason(p)
		if why == "" {
			return p, true
		}
		r.fail(f.At, "%v %s", p, why)
	}
	return p, false
}

// headerHint returns extra advice for a first line that may be a mistyped header.
func (r *networksReader) headerHint() string {
	if r.out.format == "CSV" || len(r.out.four)+len(r.out.six) > 0 || len(r.errs) > 0 {
		return ""
	}
	return ", or a header line: " + strings.Join(ColumnNames(), ",")
}

// distinct sorts a list, then reports and removes prefixes that conflict with an earlier line.
func (r *networksReader) distinct(list []place.Network) []place.Network {
	place.SortNetworks(list)
	kept := list[:min(len(list), 1)]
	for i := 1; i < len(list) && len(r.errs) < maxErrors; i++ {
		a := kept[len(kept)-1]
		b := list[i]
		if a.First != b.First || a.Bits != b.Bits || a.Place == b.Place {
			kept = append(kept, b)
			continue
		}
		r.errs = append(r.errs, Error{File: r.name, Line: int(b.Line), Column: int(b.Column), Message: fmt.Sprintf(
			"this prefix is already on line %d with a different location; remove one of the two lines", a.Line)})
		r.skip(len(r.errs) - 1)
	}
	return kept
}
