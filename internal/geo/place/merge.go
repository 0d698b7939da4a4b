package place

import (
	"cmp"
	"slices"
)

// Placed reports whether the place has any location data. An AS number does not count.
func (p *Place) Placed() bool { return p.Country != "" || p.Continent != "" || p.Located }

// Merge returns a Table that uses the location and AS number from upper where known, and from t
// elsewhere. A more precise place in t is kept if upper only confirms its continent, country or
// subdivision, and a known location is kept if upper has only a country of registration.
// ownPoint reports whether a place has explicit coordinates rather than ones derived from its city,
// subdivision or country.
func (t *Table) Merge(upper *Table, ownPoint func(Place) bool) *Table {
	g := extend(t.places, t.cities, t.codes)
	numbers := map[[2]uint32]uint32{}
	both := func(below, above uint32) uint32 {
		if above == 0 || above == embedded || below == embedded {
			return below
		}
		n, known := numbers[[2]uint32{below, above}]
		if !known {
			n = g.Place(merged(t.Place(below), upper.Place(above), ownPoint))
			numbers[[2]uint32{below, above}] = n
		}
		return n
	}
	var b builder
	b.v.four.bounds = make([]bound4, 0, len(t.all.four.bounds)+len(upper.all.four.bounds))
	layers := Layers{t.all, upper.all}
	layers.each(false, func(start Key, below, above uint32) { b.add4(uint32(start.Lo), both(below, above)) })
	layers.each(true, func(start Key, below, above uint32) { b.add6(start, both(below, above)) })
	return g.table(b.finish(), slices.Concat(upper.infos, t.infos))
}

// merged returns the place for addresses that have one in each table: see Table.Merge.
func merged(below, above Place, ownPoint func(Place) bool) Place {
	p := above
	aboveIsWeaker := !above.Placed() || (above.Registered && !below.Registered)
	if refines(below, above, ownPoint) || (below.Placed() && aboveIsWeaker) {
		p = below
	}
	p.ASN = cmp.Or(above.ASN, below.ASN)
	return p
}

// refines reports whether below lies in the area that above names, and is more precise.
func refines(below, above Place, ownPoint func(Place) bool) bool {
	onlyContinent := above.Country == ""
	inCountry := above.Country == below.Country || (onlyContinent && above.Continent == below.Continent)
	inSubdivision := above.Subdivision == "" || slices.Contains(below.Subdivisions(), above.Subdivision)
	if !inCountry || !inSubdivision {
		return false
	}
	if below.Registered {
		return false // a country of registration is not a location
	}
	if above.City != "" || ownPoint(above) {
		return false // above names a point, not an area
	}
	// Since below lies in the area, any name that differs is that of a smaller area.
	otherNames := below.Country != above.Country || below.Subdivision != above.Subdivision
	smallerArea := otherNames || len(below.Levels) > len(above.Levels)
	return smallerArea || below.City != "" || ownPoint(below)
}
