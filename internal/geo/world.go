package geo

import (
	"fmt"

	"geodns/internal/geo/place"
)

// readWorld builds a Table from the built-in data.
func readWorld(world World, o Options) (*Table, error) {
	b := o.builder()
	b.Reserve(world.Four.Len, world.Six.Len)
	places := make([]uint32, len(world.Places))
	for i, p := range world.Places {
		p.Source = BuiltIn
		if p = o.normalise(p); hasData(&p) {
			places[i] = b.Place(p)
		}
	}
	info := Info{Source: BuiltIn, Type: world.Type, Built: world.Built}
	for i, family := range []Segments{world.Four, world.Six} {
		four := i == 0
		var previous place.Key
		begun := false
		for start, at := range family.Starts {
			if begun && !previous.Less(start) {
				return nil, fmt.Errorf("the built-in geolocation data is corrupt (range at %v out of order); reinstall geodns", start.Addr(four))
			}
			previous, begun = start, true
			b.Add(four, start, places[at])
			if world.Places[at].Country != "" {
				info.Networks++
			}
		}
	}
	return b.Table(info), nil
}
