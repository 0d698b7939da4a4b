package geo

import (
	"fmt"

	"geodns/internal/geo/place"
)

// readWorld builds a Table from the built-in data.
func readWorld(world World, o Options) (*Table, error) {
	b := o.builder()
	b.Reserve(world.Four.Len, world.Six.Len)
	var places [256]uint32 // by the index of the country
	for i, country := range world.Countries {
		if p := o.normalise(Place{Country: country, Source: BuiltIn}); hasData(&p) {
			places[i+1] = b.Place(p)
		}
	}
	info := Info{Source: BuiltIn, Type: world.Type, Built: world.Built}
	for i, family := range []Segments{world.Four, world.Six} {
		four := i == 0
		var previous place.Key
		begun := false
		for start, country := range family.Starts {
			if begun && !previous.Less(start) {
				return nil, fmt.Errorf("the built-in geolocation data is corrupt (range at %v out of order); reinstall geodns", start.Addr(four))
			}
			previous, begun = start, true
			b.Add(four, start, places[country])
			if country != 0 {
				info.Networks++
			}
		}
	}
	return b.Table(info), nil
}
