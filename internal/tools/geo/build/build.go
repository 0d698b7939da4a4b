// Package build owns the building of location databases. It merges registry statistics, geofeeds,
// Tor's files and CSV, and writes an .mmdb file in the City layout.
//
// Invariant: Read returns disjoint, sorted ranges, and each address gets its place from the last
// source that lists it. MaxRanges bounds memory use for any input.
package build

import (
	"fmt"
	"iter"
	"net/netip"
	"time"

	"geodns/internal/base/bulkinput"
	"geodns/internal/geo"
)

// MaxRanges is the maximum number of ranges across all sources. Each uses about 100 bytes during
// parsing. The whole Internet has about 700,000 ranges.
const MaxRanges = 1 << 22

// Kind is the format of a source.
type Kind uint8

// The supported source formats.
const (
	Delegated Kind = iota // delegation statistics from AFRINIC, APNIC, ARIN, LACNIC or RIPE NCC
	Geofeed               // RFC 8805
	Tor                   // the geoip and geoip6 files from tor-geoipdb
	CSV                   // prefix,country,...
)

// Source is an input file and its format.
type Source struct {
	Kind Kind
	Path string
}

// Options configures Read.
type Options struct {
	Sources  []Source                // later sources override earlier ones
	SkipBad  bool                    // skip bad lines instead of failing
	Progress func(done, total int64) // if not nil, called with the number of bytes read
	// Regions lists codes that are no countries, such as AP, but whose ranges are kept. Such data is not for WriteMMDB.
	Regions []string
}

// Place is the location data for a range. Unknown fields are empty.
type Place = geo.Place

// Range is an inclusive address range within one family.
type Range struct {
	First, Last netip.Addr
	Place       Place
}

// Data is the merged content of the sources.
type Data struct {
	Date     time.Time      // the latest date stated in a source, or else the latest modification time
	Files    []FileStats    // one per source
	Doubts   Problems       // cells that may not have been read as intended
	Problems Problems       // the lines skipped with SkipBad
	Unplaced map[string]int // range counts for non-country codes such as AP

	places []Place
	v4, v6 []span
}

// FileStats summarises one source.
type FileStats struct {
	Source Source
	Date   time.Time // the date stated in the file, if any
	Ranges int       // number of ranges with location data
}

// maxProblems is the maximum number of bad lines reported individually.
const maxProblems = 20

// Problems holds the first bad lines across all files, and the total count.
type Problems struct {
	First geo.Errors
	Total int
}

// Error returns one line per problem.
func (p Problems) Error() string {
	if more := p.Total - len(p.First); more > 0 {
		return fmt.Sprintf("%v\nand %d more bad lines", p.First, more)
	}
	return p.First.Error()
}

func (p *Problems) add(one geo.Error) {
	p.Total++
	if len(p.First) < maxProblems {
		p.First = append(p.First, one)
	}
}

// Read reads and merges the sources. Unless SkipBad is set, bad lines cause an error of type
// Problems.
func Read(o Options) (*Data, error) {
	data := &Data{Unplaced: map[string]int{}, places: []Place{{}}}
	r := &reader{data: data, regions: o.Regions, known: map[Place]uint32{{}: 0}, progress: bulkinput.Progress{Report: o.Progress}}
	for _, s := range o.Sources {
		r.progress.Expect(s.Path)
	}
	for i, s := range o.Sources {
		r.layer = uint32(i)
		if err := r.file(s); err != nil {
			return nil, err
		}
	}
	r.progress.Finish()
	if r.data.Problems.Total > 0 && !o.SkipBad {
		return nil, r.data.Problems
	}
	// Use the modification time only as a fallback, so that a freshly edited CSV file does not make
	// stale data look new.
	if r.data.Date.IsZero() {
		r.data.Date = r.changed
	}
	r.data.v4, r.data.v6 = flatten(r.v4), flatten(r.v6)
	return r.data, nil
}

// Ranges yields all ranges that have location data. They are disjoint and sorted, IPv4 first.
// Adjacent ranges with the same place are merged.
func (d *Data) Ranges() iter.Seq[Range] {
	return func(yield func(Range) bool) {
		for _, s := range d.v4 {
			if !yield(Range{s.first.Addr(true), s.last.Addr(true), d.places[s.place]}) {
				return
			}
		}
		for _, s := range d.v6 {
			if !yield(Range{s.first.Addr(false), s.last.Addr(false), d.places[s.place]}) {
				return
			}
		}
	}
}

// Len returns the number of ranges.
func (d *Data) Len() int { return len(d.v4) + len(d.v6) }

// Countries returns the number of distinct countries in the ranges.
func (d *Data) Countries() int {
	codes := map[string]bool{}
	for r := range d.Ranges() {
		codes[r.Place.Country] = true
	}
	delete(codes, "")
	return len(codes)
}
