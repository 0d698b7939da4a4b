package place

import (
	"cmp"
	"slices"
)

// Placed reports whether the place has any location data. An AS number does not count.
func (p *Place) Placed() bool { return p.Country != "" || p.Continent != "" || p.Located }

// Merge returns a Table of the given ones, of which each overrides those before it where it has a location or an AS
// number. A more precise place is kept if a later table only confirms its continent, country or subdivision, and a
// known location is kept if a later table has only a country of registration. b must be empty, and decides whether
// the ranges are rounded to blocks.
//
// ownPoint reports whether a place has explicit coordinates rather than ones derived from its city,
// subdivision or country.
//
// All tables are read in one pass, because each intermediate result would be as large as a database.
func (b *Builder) Merge(tables []*Table, ownPoint func(Place) bool) *Table {
	b.gazetteer = extend(tables[0].places, tables[0].cities, tables[0].codes)
	var four, six int
	var infos []Info
	for _, t := range slices.Backward(tables) {
		four += len(t.all.four.bounds)
		six += len(t.all.six.starts)
		infos = append(infos, t.infos...)
	}
	b.Reserve(four, six)
	type pair struct{ below, above, table uint32 }
	numbers := map[pair]uint32{}
	override := func(p pair) uint32 {
		n, known := numbers[p]
		if !known {
			below := b.places[p.below].unpack(b.cities, b.codes)
			n = b.Place(merged(below, tables[p.table].Place(p.above), ownPoint))
			numbers[p] = n
		}
		return n
	}
	for _, isSix := range []bool{false, true} {
		walkTogether(tables, isSix, func(start Key, places []uint32) {
			n := places[0]
			for i := 1; i < len(places); i++ {
				if places[i] != 0 {
					n = override(pair{n, places[i], uint32(i)})
				}
			}
			b.Add(!isSix, start, n)
		})
	}
	return b.Table(infos...)
}

// walkTogether calls visit wherever a range of any table starts, with the place that each table has there.
func walkTogether(tables []*Table, six bool, visit func(start Key, places []uint32)) {
	cursors := make([]cursor, len(tables))
	for i, t := range tables {
		cursors[i] = t.all.walk(six)
	}
	places := make([]uint32, len(tables))
	for start, more := (Key{}), true; more; {
		var next Key
		more = false
		for i := range cursors {
			c := &cursors[i]
			if c.more && c.start == start {
				places[i] = c.class % embedded // a Builder marks these ranges itself
				c.next()
			}
			if c.more && (!more || c.start.Less(next)) {
				next = c.start
				more = true
			}
		}
		visit(start, places)
		start = next
	}
}

// merged returns the place for addresses that have one in each table: see Builder.Merge.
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
	if below.Source == BuiltIn && !onlyContinent && above.Source != Whois {
		return false // the operator has chosen that source over the built-in states
	}
	if above.City != "" || ownPoint(above) {
		return false // above names a point, not an area
	}
	// Since below lies in the area, any name that differs is that of a smaller area.
	otherNames := below.Country != above.Country || below.Subdivision != above.Subdivision
	smallerArea := otherNames || len(below.Levels) > len(above.Levels)
	return smallerArea || below.City != "" || ownPoint(below)
}
