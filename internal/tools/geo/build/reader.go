package build

import (
	"bufio"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/osfile"
	"geodns/internal/geo"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
)

// reader parses the source files and collects their address ranges.
type reader struct {
	data     *Data
	regions  []string         // see Options
	known    map[Place]uint32 // indexes of Data.places
	v4, v6   []span           // ranges from all sources
	progress bulkinput.Progress
	changed  time.Time // the latest modification time of any file

	// State of the current file.
	name       string
	layer      uint32
	line       int
	text       string    // the current line
	date       time.Time // the date stated in the file
	rangeCount int       // number of ranges with location data
	fatal      error     // an error that stops parsing
}

func (r *reader) file(s Source) error {
	f, err := os.Open(s.Path)
	if err != nil {
		return fmt.Errorf("%s: cannot read file: %w", s.Path, osfile.WithoutPath(err))
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("%s: cannot read file: %w", s.Path, osfile.WithoutPath(err))
	}
	if info.IsDir() {
		return fmt.Errorf("%s: is a directory; specify a file", s.Path)
	}
	r.name = s.Path
	r.line = 0
	r.date = time.Time{}
	r.rangeCount = 0
	begun4, begun6 := len(r.v4), len(r.v6)
	if err := r.parse(bulkinput.Text(r.progress.Count(f)), s.Kind); err != nil {
		return err
	}
	if s.Kind == Geofeed || s.Kind == CSV {
		r.v4 = r.unique(r.v4, begun4, true)
		r.v6 = r.unique(r.v6, begun6, false)
	}
	r.data.Date = due.Later(r.data.Date, r.date)
	r.changed = due.Later(r.changed, info.ModTime())
	r.data.Files = append(r.data.Files, FileStats{s, r.date, r.rangeCount})
	return nil
}

func (r *reader) parse(f io.Reader, k Kind) error {
	buffered := bufio.NewReaderSize(f, maxLine)
	switch k {
	case Delegated:
		return r.lines(buffered, r.delegated)
	case Tor:
		return r.lines(buffered, r.tor)
	}
	peeked, _ := buffered.Peek(maxLine) // reading the lines reports an error
	parser, err := geo.NewLineReader(r.name, bulkinput.Decode(string(peeked)), k == Geofeed)
	if err != nil {
		return fmt.Errorf("%s: %w", r.name, err)
	}
	return r.lines(buffered, func(text string) { r.row(parser.Read(r.line, text)) })
}

// bad records an error at an offset in the current line.
func (r *reader) bad(at int, format string, args ...any) {
	r.data.Problems.add(r.errorAt(at, fmt.Sprintf(format, args...)))
}

// refuse records a fatal error in the current line.
func (r *reader) refuse(at int, format string, args ...any) {
	if r.fatal == nil {
		r.fatal = r.errorAt(at, fmt.Sprintf(format, args...))
	}
}

// errorAt returns an error at an offset in the current line.
func (r *reader) errorAt(at int, message string) geo.Error {
	return geo.Error{File: r.name, Line: r.line, Column: utf8.RuneCountInString(r.text[:min(at, len(r.text))]) + 1, Message: message}
}

// clip shortens input for a message.
func clip(s string) string { return humanize.Clip(s, 64, "...") }

// add records a range from the current line. An empty Place masks earlier sources.
func (r *reader) add(first, last place.Key, four bool, p Place) {
	n, known := r.known[p]
	if !known {
		n = uint32(len(r.data.places))
		r.data.places = append(r.data.places, p)
		r.known[p] = n
	}
	if n != 0 {
		r.rangeCount++
	}
	s := span{first: first, last: last, place: n, layer: r.layer, line: uint32(r.line)}
	if four {
		r.v4 = append(r.v4, s)
	} else {
		r.v6 = append(r.v6, s)
	}
}

// inCountry returns the Place for a country without further detail.
func inCountry(c country.Country) Place {
	return Place{Country: c.Code, Continent: c.Continent, Lat: c.Lat, Lon: c.Lon, Located: true}
}

// registered returns the place for a country code in a registry or Tor file. ok is false if the
// code is not a country. Unknown codes are counted, and malformed ones are reported as errors.
func (r *reader) registered(code geo.Field) (p Place, ok bool) {
	cc := strings.ToUpper(code.Text)
	if cc == "UK" { // reserved in ISO 3166-1 as an alias of GB
		cc = "GB"
	}
	if c, ok := country.Lookup(cc); ok {
		return inCountry(c), true
	}
	switch {
	case slices.Contains(r.regions, cc):
		return Place{Country: cc}, true
	case cc == "" || cc == "??" || cc == "ZZ":
	case len(cc) == 2 && alphanumeric(cc):
		r.data.Unplaced[cc]++
	default:
		r.bad(code.At, "%q is not a country code; expected a two-letter ISO 3166-1 code, such as DE", clip(code.Text))
	}
	return Place{}, false
}

func alphanumeric(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return (c < 'A' || c > 'Z') && (c < '0' || c > '9') })
}

// prefix parses a prefix that an .mmdb file can hold.
func (r *reader) prefix(f geo.Field) (p netip.Prefix, ok bool) {
	p, err := geo.ParsePrefix(f.Text, "")
	if err != nil {
		r.bad(f.At, "%v", err)
		return p, false
	}
	return p, r.checkStorable(p, f.At)
}

// checkStorable reports whether an .mmdb file can hold a prefix, and otherwise records an error at an offset.
func (r *reader) checkStorable(p netip.Prefix, at int) bool {
	// RFC 4291 section 2.5.5.1 deprecates ::/96, but the .mmdb format still stores IPv4 there.
	if p.Addr().Is6() && p.Bits() >= 96 && place.KeyOf(p.Addr()).Less(lowest6) {
		r.bad(at, "%s is in the reserved range ::/96; remove the line", p)
		return false
	}
	return true
}

// lowest6 is the first IPv6 address after ::/96.
var lowest6 = place.Key{Lo: 1 << 32}
