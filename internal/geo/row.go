package geo

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"geodns/internal/geo/country"
	"geodns/internal/geo/towns"
)

// maxSeen is the maximum number of cached places. Files with more distinct places have few repeats,
// so a larger cache would not pay off.
const maxSeen = 1 << 15

// readPlace parses the location fields in the current line and returns the place number. Results
// are cached.
func (r *networksReader) readPlace() (n uint32, ok bool) {
	r.scratch = r.scratch[:0]
	for i, f := range r.fields {
		if i < len(r.columns) && r.columns[i] != ColPrefix && r.columns[i] != ColIgnored {
			r.scratch = append(r.scratch, f.Text...)
		}
		r.scratch = append(r.scratch, '\n') // a safe separator, since fields cannot contain newlines
	}
	if n, ok = r.seen[string(r.scratch)]; ok {
		return n, true
	}
	before := len(r.errs)
	row := r.readLocation()
	if r.feed != nil && row.place.Country != "" {
		r.errs = r.errs[:before] // In a feed, a valid country is enough; ignore errors in other fields.
	}
	if len(r.errs) > before {
		return 0, false
	}
	row.noteSlip()
	n = r.Place(r.normalise(row.place))
	if len(r.seen) < maxSeen {
		r.seen[string(r.scratch)] = n
	}
	return n, true
}

// readLocation parses the location fields in the current line, and records their errors.
func (r *networksReader) readLocation() row {
	row := row{networksReader: r, place: Place{Source: r.source, Lat: math.NaN(), Lon: math.NaN()}}
	for i, f := range r.fields[:min(len(r.fields), len(r.columns))] {
		if f.Text == "" {
			continue
		}
		if r.feed != nil {
			row.salvage(r.columns[i], &r.fields[i])
		} else {
			row.read(r.columns[i], f)
		}
	}
	row.position()
	return row
}

// row holds the location fields parsed from one line.
type row struct {
	*networksReader
	place    Place
	lat, lon Field
}

// salvage is like read, but for feeds, which the user cannot correct. It fixes common mistakes and
// discards invalid values.
func (r *row) salvage(c Column, f *Field) {
	if c == ColCountry && strings.EqualFold(f.Text, "UK") {
		f.Text = "GB"
	}
	was := *r
	errs := len(r.errs)
	r.read(c, *f)
	if len(r.errs) > errs {
		*r = was
	}
}

// read parses one field into r.place, or records an error.
func (r *row) read(c Column, f Field) {
	p := &r.place
	switch c {
	case ColCountry:
		p.Country = r.country(f, f.Text)
	case ColSubdivision:
		r.subdivision(f)
	case ColCity:
		if !printable(f.Text) {
			r.fail(f.At, "%q is not a valid city name: it must be UTF-8 without control characters, and at most %d bytes", clip(f.Text), maxCity)
		}
		p.City = f.Text
	case ColLat:
		r.lat = f
	case ColLon:
		r.lon = f
	}
	if err := ParseCell(p, c, f.Text); err != nil {
		r.fail(f.At, "%v", err)
	}
}

// country validates a country code, reporting errors at f.
func (r *row) country(f Field, text string) string {
	code := strings.ToUpper(text)
	if !isCountry(code) {
		r.fail(f.At, "%q is not a country code; expected a two-letter ISO 3166-1 code, such as DE", clip(text))
		return ""
	}
	if r.Centre != nil {
		if _, _, known := r.Centre(code); !known {
			hint := ""
			if code == "UK" {
				hint = " (the United Kingdom is GB)"
			}
			r.fail(f.At, "unknown country %s%s; use its ISO 3166-1 code", code, hint)
		}
	}
	return code
}

// subdivision parses US-CA, or just CA if the country is in a separate column.
func (r *row) subdivision(f Field) {
	code := strings.ToUpper(f.Text)
	of, part, full := strings.Cut(code, "-")
	if !full {
		of = r.place.Country
		part = code
	}
	own := r.place.Country
	if i := slices.Index(r.columns, ColCountry); i >= 0 && i < len(r.fields) {
		own = strings.ToUpper(r.fields[i].Text)
	}
	switch c, territory := country.Territory(of, part); {
	case territory && own == c.Code: // a territory listed as both country and subdivision, as in "HK,CN-HK"
		return
	case !isSubdivision(part) || (full && !isCountry(of)):
		r.fail(f.At, "%q is not a subdivision code; expected an ISO 3166-2 code, such as US-CA", clip(f.Text))
	case full && own == "":
		r.place.Country = r.country(f, of)
	case full && own != of:
		r.fail(f.At, "%s is not in country %s; correct the subdivision or the country", clip(f.Text), clip(own))
	case own == "":
		r.fail(f.At, "subdivision %q has no country; add the country, as in US-CA", clip(f.Text))
	}
	r.place.Subdivision = part
}

// position checks that latitude and longitude are either both present or both absent.
func (r *row) position() {
	switch {
	case r.lat.Text != "" && r.lon.Text != "":
		r.place.Located = true
	case r.lat.Text != "":
		r.fail(r.lat.At, "latitude without longitude; specify both or neither")
	case r.lon.Text != "":
		r.fail(r.lon.At, "longitude without latitude; specify both or neither")
	}
}

// maxExamined limits the positions examined for slips, since each needs a search through the towns.
const maxExamined = 5000

// noteSlip records a position in the operator's networks that looks swapped or unsigned.
func (r *row) noteSlip() {
	p := &r.place
	if !p.Located || r.feed != nil || r.examined == maxExamined {
		return
	}
	r.examined++
	if text, meant := towns.LikelyMistake(towns.Point{Lat: p.Lat, Lon: p.Lon}, strings.Fields(p.Country)); text != "" {
		r.out.slips.Add(r.line, r.columnAt(r.lat.At), fmt.Sprintf("%s; use lat %g and lon %g", text, meant.Lat, meant.Lon))
	}
}
