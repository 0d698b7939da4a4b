package build

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"geodns/internal/base/bulk"
	"geodns/internal/base/plain"
	"geodns/internal/geo"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
)

// reader parses the source files and collects their address ranges.
type reader struct {
	data     *Data
	known    map[Place]uint32 // place numbers, starting at 1
	v4, v6   []span           // ranges from all sources
	progress *progress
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
		return fmt.Errorf("%s: cannot read file: %w", s.Path, withoutPath(err))
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("%s: cannot read file: %w", s.Path, withoutPath(err))
	}
	if info.IsDir() {
		return fmt.Errorf("%s: is a directory; specify a file", s.Path)
	}
	r.name, r.line, r.date, r.rangeCount = s.Path, 0, time.Time{}, 0
	begun4, begun6 := len(r.v4), len(r.v6)
	if err := r.parse(bulk.Text(r.progress.reader(f)), s.Kind); err != nil {
		return err
	}
	if s.Kind == Geofeed || s.Kind == CSV {
		r.v4 = r.unique(r.v4, begun4, true)
		r.v6 = r.unique(r.v6, begun6, false)
	}
	if r.date.After(r.data.Date) {
		r.data.Date = r.date
	}
	if at := info.ModTime(); at.After(r.changed) {
		r.changed = at
	}
	r.data.Files = append(r.data.Files, FileStats{s, r.date, r.rangeCount})
	return nil
}

func (r *reader) parse(f io.Reader, k Kind) error {
	switch k {
	case Delegated:
		return r.lines(f, r.delegated)
	case Tor:
		return r.lines(f, r.tor)
	}
	buffered := bufio.NewReaderSize(f, maxLine)
	peeked, _ := buffered.Peek(maxLine) // reading the lines reports an error
	sheet, err := geo.NewSheet(bulk.Decode(string(peeked)))
	if err != nil {
		return fmt.Errorf("%s: %w", r.name, err)
	}
	return r.lines(buffered, (&table{reader: r, sheet: sheet, strict: k == Geofeed}).row)
}

// lines calls parse for each non-empty line.
func (r *reader) lines(f io.Reader, parse func(line string)) error {
	l := newLines(f)
	for {
		text, err := l.next()
		r.line, r.text = l.line, ""
		switch {
		case err == io.EOF:
			return nil
		case errors.Is(err, errLong):
			r.bad(0, "%v", err)
		case err != nil:
			return fmt.Errorf("%s: cannot read file: %w", r.name, withoutPath(err))
		case len(bytes.TrimSpace(text)) > 0:
			r.text = string(text)
			parse(r.text)
		}
		if r.fatal != nil {
			return r.fatal
		}
		if len(r.v4)+len(r.v6) > MaxRanges {
			return fmt.Errorf("%s:%d:1: too many ranges (the limit is %d); remove a source or merge adjacent prefixes",
				r.name, r.line, MaxRanges)
		}
	}
}

// bad records an error at an offset in the current line.
func (r *reader) bad(at int, format string, args ...any) {
	r.badAt(r.line, at, format, args...)
}

// refuse records a fatal error in the current line.
func (r *reader) refuse(at int, format string, args ...any) {
	if r.fatal == nil {
		r.fatal = Problem{r.name, r.line, r.column(at), fmt.Sprintf(format, args...)}
	}
}

func (r *reader) badAt(line, at int, format string, args ...any) {
	r.data.Problems.add(Problem{r.name, line, r.column(at), fmt.Sprintf(format, args...)})
}

// column converts an offset in the current line to a column, counted in characters.
func (r *reader) column(at int) int {
	return utf8.RuneCountInString(r.text[:min(at, len(r.text))]) + 1
}

// clip shortens input for a message.
func clip(s string) string { return plain.Clip(s, 64, "...") }

// add records a range from the current line. An empty Place masks earlier sources.
func (r *reader) add(first, last place.Key, four bool, p Place) {
	n := uint32(0)
	if p != (Place{}) {
		if n = r.known[p]; n == 0 {
			if len(r.data.places) == 0 {
				r.data.places = append(r.data.places, Place{})
			}
			n = uint32(len(r.data.places))
			r.data.places = append(r.data.places, p)
			r.known[p] = n
		}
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
	case cc == "" || cc == "??" || cc == "ZZ":
	case len(cc) == 2 && alphanumeric(cc):
		r.data.Unplaced[cc]++
	default:
		r.bad(code.At, "%q is not a country code; expected a two-letter ISO 3166-1 code, such as DE", clip(code.Text))
	}
	return Place{}, false
}

func alphanumeric(s string) bool {
	return strings.IndexFunc(s, func(c rune) bool { return (c < 'A' || c > 'Z') && (c < '0' || c > '9') }) < 0
}

// prefix parses a prefix or a single address (RFC 8805 section 2.1.1.1). IPv4-mapped addresses are
// treated as IPv4.
func (r *reader) prefix(f geo.Field) (p netip.Prefix, ok bool) {
	var err error
	var zone string
	if strings.Contains(f.Text, "/") {
		p, err = netip.ParsePrefix(f.Text)
	} else {
		var a netip.Addr
		a, err = netip.ParseAddr(f.Text)
		p = netip.PrefixFrom(a, a.BitLen()) // PrefixFrom drops the IPv6 zone
		zone = a.Zone()
	}
	if err != nil || zone != "" {
		r.bad(f.At, "%q is not a valid prefix; use CIDR notation, such as 192.0.2.0/24 or 2001:db8::/32", clip(f.Text))
		return p, false
	}
	if p.Addr().Is4In6() && p.Bits() >= 96 {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	switch {
	case p.Masked() != p:
		// RFC 4632 section 3.1: the bits after the prefix are zero.
		r.bad(f.At, "%s has host bits set; use %s", p, p.Masked())
	case p.Addr().Is6() && p.Bits() >= 96 && place.KeyOf(p.Addr()).Less(lowest6):
		// RFC 4291 section 2.5.5.1 deprecates ::/96, but the .mmdb format still stores IPv4 there.
		r.bad(f.At, "%s is in the reserved range ::/96; remove the line", p)
	default:
		return p, true
	}
	return p, false
}

// lowest6 is the first IPv6 address after ::/96.
var lowest6 = place.Key{Lo: 1 << 32}

func (r *reader) addPrefix(p netip.Prefix, at Place) {
	r.add(place.KeyOf(p.Addr()), place.LastOf(p), p.Addr().Is4(), at)
}

// withoutPath strips the file name from a file error.
func withoutPath(err error) error {
	if path, ok := errors.AsType[*os.PathError](err); ok {
		return path.Err
	}
	return err
}

// progress reports how much of the input has been read.
type progress struct {
	done, total int64
	report      func(done, total int64)
}

func newProgress(o *Options) *progress {
	p := &progress{report: o.Progress}
	for _, s := range o.Sources {
		if info, err := os.Stat(s.Path); err == nil {
			p.total += info.Size()
		}
	}
	return p
}

func (p *progress) reader(f io.Reader) io.Reader {
	if p.report == nil {
		return f
	}
	return io.TeeReader(f, p)
}

// Write adds len(b) to the byte count and reports progress.
func (p *progress) Write(b []byte) (int, error) {
	p.done += int64(len(b))
	p.report(p.done, max(p.total, p.done))
	return len(b), nil
}
