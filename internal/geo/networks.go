package geo

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"geodns/internal/base/bulk"
	"geodns/internal/geo/place"
)

// networksFile is a parsed networks file, with a sorted list for each family.
type networksFile struct {
	four, six              []place.Network
	format                 string
	skipped, slips, unread place.Skipped
}

// networksReader parses a networks file or a geofeed.
type networksReader struct {
	Options
	*place.Overlay
	name    string
	source  Source
	feed    *Feed // nil when parsing geo.networks
	out     networksFile
	sheet   *Sheet
	columns []column // column type of each field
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

// column identifies a CSV column.
type column uint8

const (
	colPrefix column = iota
	colCountry
	colSubdivision
	colCity
	colLat
	colLon
	colASN
	colContinent
	colIgnored
)

// header returns the column names, indexed by column.
func header() []string {
	return []string{"prefix", "country", "subdivision", "city", "lat", "lon", "asn", "continent"}
}

// readNetworks parses the custom networks file. A non-nil error is always of type Errors.
func readNetworks(name, text string, over *place.Overlay, o Options) (networksFile, error) {
	r := networksReader{Options: o, Overlay: over, name: name, source: Networks}
	return r.readAll(text)
}

func (r *networksReader) readAll(text string) (networksFile, error) {
	r.seen = map[string]uint32{}
	text = bulk.Decode(text)
	var err error
	if r.sheet, err = NewSheet(text); err != nil {
		return networksFile{}, Errors{{File: r.name, Line: 1, Column: 1, Message: err.Error()}}
	}
	for text != "" && len(r.errs) < maxErrors {
		r.text, text, _ = strings.Cut(text, "\n")
		if r.line++; r.line == math.MaxUint32 {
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
	column := utf8.RuneCountInString(r.text[:at]) + 1
	r.errs = append(r.errs, Error{File: r.name, Line: r.line, Column: column, Message: fmt.Sprintf(format, args...)})
}

func (r *networksReader) readLine() {
	before := len(r.errs)
	if r.feed != nil && len(r.text) > maxFeedLine && r.text[0] != '#' {
		r.fail(0, "the line exceeds %d bytes; shorten it", maxFeedLine)
		r.skip(before)
		return
	}
	row := r.sheet.Split(r.line, r.text, r.feed != nil, r.fields)
	r.fields = row.Cells
	if row.Doubt.Text != "" {
		r.doubt(row.Doubt.At, row.Doubt.Text)
	}
	switch {
	case row.Bad.Text != "":
		r.fail(row.Bad.At, "%s", row.Bad.Text)
	case len(r.fields) == 0:
	case r.columns == nil && r.readHeader():
		return // A bad header can't be skipped.
	default:
		r.readRow()
		if len(r.errs) > before && row.Doubt.Text != "" && len(r.fields) <= len(r.columns) {
			r.errs[before].Message += " (" + row.Doubt.Text + ")" // the likely cause
		}
	}
	r.skip(before)
}

// doubt notes a cell that may not have been read as intended.
func (r *networksReader) doubt(at int, reason string) {
	if r.out.unread.Count++; r.out.unread.Count == 1 {
		r.out.unread = place.Skipped{Count: 1, Line: r.line, Column: utf8.RuneCountInString(r.text[:at]) + 1, Reason: reason}
	}
}

// skip discards errs[from:] and counts the line as skipped instead, if SkipBad is set.
func (r *networksReader) skip(from int) {
	if !r.SkipBad || len(r.errs) == from {
		return
	}
	e := r.errs[from]
	if r.out.skipped.Count == 0 {
		r.out.skipped = place.Skipped{Line: e.Line, Column: e.Column, Reason: e.Message}
	}
	r.out.skipped.Count++
	r.errs = r.errs[:from]
}

// ColumnName returns the canonical name of a header column, as in docs/geo.md, and whether the
// column is ignored.
func ColumnName(text string) (name string, ignored bool) {
	switch name = strings.NewReplacer(" ", "", "_", "", "-", "").Replace(strings.ToLower(text)); name {
	case "ipprefix", "iprange":
		return "prefix", false
	case "alpha2code", "countrycode":
		return "country", false
	case "region", "regioncode":
		return "subdivision", false
	case "latitude":
		return "lat", false
	case "longitude":
		return "lon", false
	case "", "zip", "zipcode", "postal", "postalcode", "postcode", "source", "date", "asked", "doubt":
		return name, true
	}
	return name, false
}

// readHeader detects the format from the first line, and reports whether that line is a header.
func (r *networksReader) readHeader() bool {
	isPrefix := func(f Field) bool { name, _ := ColumnName(f.Text); return name == "prefix" }
	if !slices.ContainsFunc(r.fields, isPrefix) {
		// RFC 8805 section 2.1.1: prefix, country, region, city, postal code.
		r.columns = []column{colPrefix, colCountry, colSubdivision, colCity, colIgnored}
		r.lenient = true
		r.out.format = "geofeed (RFC 8805)"
		return false
	}
	r.out.format = "CSV"
	names := header()
	for i, f := range r.fields {
		name, ignored := ColumnName(f.Text)
		n := slices.Index(names, name)
		if r.feed != nil && strings.HasSuffix(strings.ToLower(f.Text), "itude") {
			n = -1 // other people's feeds fill these columns with placeholders such as 0
		}
		switch {
		case ignored:
			n, r.lenient = int(colIgnored), r.lenient || name != ""
		case n < 0 && r.feed != nil:
			r.doubt(f.At, fmt.Sprintf("the unknown column %q is ignored; valid columns are %s", clip(f.Text), strings.Join(names, ", ")))
			n, r.lenient = int(colIgnored), true
		case n < 0:
			r.fail(f.At, "unknown column %q; valid columns are %s", clip(f.Text), strings.Join(names, ", "))
			n = int(colIgnored)
		case slices.Contains(r.columns[:i], column(n)):
			r.fail(f.At, "duplicate column %q; list each column only once", names[n])
			n = int(colIgnored)
		}
		r.columns = append(r.columns, column(n))
	}
	return true
}

func (r *networksReader) readRow() {
	if extra := len(r.columns); len(r.fields) > extra && !r.lenient {
		r.fail(r.fields[extra].At,
			"the line has %d fields, but the header has %d columns; quote values that contain commas, including decimal ones",
			len(r.fields), extra)
		return
	}
	prefix := slices.Index(r.columns, colPrefix)
	if prefix >= len(r.fields) {
		r.fail(len(r.text), "the line has no prefix; add one, such as 192.0.2.0/24")
		return
	}
	mayBeHeader := r.headerHint() != ""
	n, six, ok := r.readPrefix(r.fields[prefix])
	if !ok && (mayBeHeader || r.feed != nil) {
		return // Errors in the remaining fields would only be noise.
	}
	at, placed := r.readPlace()
	if !ok || !placed {
		return
	}
	n.Place, n.Line = at, uint32(r.line)
	n.Column = uint16(min(utf8.RuneCountInString(r.text[:r.fields[prefix].At])+1, math.MaxUint16))
	if six {
		r.out.six = append(r.out.six, n)
	} else {
		r.out.four = append(r.out.four, n)
	}
}

// readPrefix parses a prefix or a single address (RFC 8805 section 2.1.1.1). IPv4-mapped addresses
// are treated as IPv4.
func (r *networksReader) readPrefix(f Field) (n place.Network, six, ok bool) {
	var p netip.Prefix
	var err error
	if strings.Contains(f.Text, "/") {
		p, err = netip.ParsePrefix(f.Text)
	} else {
		var a netip.Addr
		if a, err = netip.ParseAddr(f.Text); a.Zone() == "" {
			p = netip.PrefixFrom(a, a.BitLen())
		}
	}
	switch {
	case err != nil || !p.IsValid():
		r.fail(f.At, "%q is not a valid prefix; use CIDR notation, such as 192.0.2.0/24 or 2001:db8::/32%s", clip(f.Text), r.headerHint())
		return n, false, false
	case p != p.Masked():
		r.fail(f.At, "%s has host bits set; use %v", clip(f.Text), p.Masked())
		return n, false, false
	}
	a, length := p.Addr(), p.Bits()
	if a.Is4In6() && length >= 96 {
		a, length = a.Unmap(), length-96
	}
	if r.feed != nil {
		if !r.feed.admits(netip.PrefixFrom(a, length)) {
			return n, false, false
		}
		if why := r.feed.rejectReason(netip.PrefixFrom(a, length)); why != "" {
			r.fail(f.At, "%v %s", p, why)
			return n, false, false
		}
	}
	return place.Network{First: place.KeyOf(a), Bits: uint8(length)}, a.Is6(), true
}

// headerHint returns extra advice for a first line that may be a mistyped header.
func (r *networksReader) headerHint() string {
	if r.out.format == "CSV" || len(r.out.four)+len(r.out.six) > 0 || len(r.errs) > 0 {
		return ""
	}
	return ", or a header line: " + strings.Join(header(), ",")
}

// distinct sorts a list, then reports and removes prefixes that conflict with an earlier line.
func (r *networksReader) distinct(list []place.Network) []place.Network {
	place.SortNetworks(list)
	kept := list[:min(len(list), 1)]
	for i := 1; i < len(list) && len(r.errs) < maxErrors; i++ {
		a, b := kept[len(kept)-1], list[i]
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
