package geo

// This file puts the built-in data below the other sources.

import (
	"fmt"

	"geodns/internal/geo/place"
)

// divideCountries reports whether some databases know more than the country for over a quarter of the ranges that they locate.
// The built-in data would add little to those, and double the cost of loading them. A few own networks in a database of
// countries do not count.
func (o Options) divideCountries(databases []*Table) bool {
	// This is hasExplicitPosition, which would add a quarter to the load of a database that has only positions.
	centres := map[Place]Place{}
	hasOwnPosition := func(p Place) bool {
		names := keepNames(p)
		centre, known := centres[names]
		if !known {
			centre = o.normalise(names)
			centres[names] = centre
		}
		return liesApart(p, centre)
	}
	var placed, fine uint32
	for _, t := range databases {
		ranges := t.CountRanges()
		for n, p := range t.Each() {
			if !p.Placed() || p.Registered {
				continue
			}
			placed += ranges[n]
			if p.Subdivision != "" || p.City != "" || hasOwnPosition(p) {
				fine += ranges[n]
			}
		}
	}
	return fine > placed/4
}

// readBuiltIn returns a Table of the built-in data, overridden by some Tables. b must be empty.
func (o Options) readBuiltIn(b *place.Builder, above []*Table) (*Table, error) {
	world, err := o.BuiltIn()
	if err != nil {
		return nil, fmt.Errorf("cannot read the built-in geolocation data: %w; reinstall geodns", err)
	}
	m := b.Below(above, o.hasExplicitPosition)
	m.Reserve(world.Four.Len, world.Six.Len)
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
			m.Add(four, start, places[at])
			if world.Places[at].Country != "" {
				info.Networks++
			}
		}
	}
	return m.Table(info), nil
}
