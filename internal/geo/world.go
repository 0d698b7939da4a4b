package geo

import (
	"fmt"

	"geodns/internal/geo/place"
)

// worldReader builds a Table from ranges.
type worldReader struct {
	Options
	*place.Builder
	countries map[string]uint32
	next      [2]place.Key // the address after the last range, by family
	full      [2]bool      // the last range reached the end of the address space
}

// readWorld builds a Table from the built-in data.
func readWorld(world World, o Options) (*Table, error) {
	w := worldReader{Options: o, Builder: o.builder(), countries: map[string]uint32{}}
	networks := 0
	for r := range world.Ranges {
		if err := w.add(r); err != nil {
			return nil, err
		}
		networks++
	}
	for family, full := range w.full {
		if !full {
			w.bound(family, w.next[family], 0)
		}
	}
	return w.Table(Info{Source: BuiltIn, Type: world.Type, Built: world.Built, Networks: networks}), nil
}

func (w *worldReader) add(r Range) error {
	first, last := place.KeyOf(r.First), place.KeyOf(r.Last)
	family := r.First.BitLen() / 128
	switch {
	case !r.First.IsValid() || r.First.BitLen() != r.Last.BitLen() || r.Last.Less(r.First):
		return fmt.Errorf("the built-in geolocation data is corrupt (invalid range %v to %v); reinstall geodns", r.First, r.Last)
	case w.full[family] || first.Compare(w.next[family]) < 0:
		return fmt.Errorf("the built-in geolocation data is corrupt (range %v to %v out of order); reinstall geodns", r.First, r.Last)
	}
	at, known := w.countries[r.Country]
	if !known {
		at = w.country(r.Country)
	}
	if first != w.next[family] { // there is a gap before this range
		w.bound(family, w.next[family], 0)
	}
	w.bound(family, first, at)
	after := r.Last.Next()
	if w.full[family] = !after.IsValid(); !w.full[family] {
		w.next[family] = last.Next()
	}
	return nil
}

// country returns the place number for a country code and caches it.
func (w *worldReader) country(code string) (n uint32) {
	if p := w.normalise(Place{Country: code, Source: BuiltIn}); hasData(&p) {
		n = w.Place(p)
	}
	w.countries[code] = n
	return n
}

func (w *worldReader) bound(family int, start place.Key, at uint32) {
	if family == 0 {
		w.AddIPv4(uint32(start.Lo), at)
	} else {
		w.AddIPv6(start, at)
	}
}
