package place

import (
	"cmp"
	"slices"
)

// Placed reports whether the place has any location data. An AS number does not count.
func (p *Place) Placed() bool { return p.Country != "" || p.Continent != "" || p.Located }

// Merge returns a Table of the given ones, of which each overrides those before it as Merger describes.
// b must be empty, and decides whether the ranges are rounded to blocks.
func (b *Builder) Merge(tables []*Table, ownPoint func(Place) bool) *Table {
	lowest := tables[0]
	b.gazetteer = extend(lowest.places, lowest.cities, lowest.codes)
	m := b.Below(tables[1:], ownPoint)
	m.Reserve(len(lowest.all.four.bounds), len(lowest.all.six.starts))
	for _, six := range []bool{false, true} {
		for c := lowest.all.walk(six); c.more; c.next() {
			m.Add(!six, c.start, c.class%embedded) // a Builder marks these ranges itself
		}
	}
	return m.Table(lowest.infos...)
}

// Merger passes the ranges of a lowest source to a Builder, together with those of some Tables. Each Table overrides
// the sources before it where it has a location or an AS number. A more precise place is kept if a later table only
// confirms its continent, country or subdivision, and a known location is kept if a later table has only a country of
// registration.
//
// All sources are read in one pass, because each intermediate result would be as large as a database.
type Merger struct {
	b         *Builder
	tables    []*Table
	ownPoint  func(Place) bool
	four, six sweep
	numbers   map[overlap]uint32
	// recent spares most ranges the look-up in numbers, which would take half of the time.
	recent [1 << 10]struct {
		overlap
		number uint32
	}
}

// overlap is a place of the Builder, and the place that one of the tables has for the same addresses.
type overlap struct{ below, above, table uint32 }

// sweep moves through one address family of all sources.
type sweep struct {
	four    bool
	lowest  uint32   // the current place of the lowest source
	places  []uint32 // that of each table
	cursors []cursor
	next    Key // where a range of some table starts next
	more    bool
}

// Below returns a Merger whose lowest source has the places of b. ownPoint reports whether a place has explicit
// coordinates rather than ones derived from its city, subdivision or country.
func (b *Builder) Below(tables []*Table, ownPoint func(Place) bool) *Merger {
	return &Merger{
		b: b, tables: tables, ownPoint: ownPoint, numbers: map[overlap]uint32{},
		four: newSweep(tables, true), six: newSweep(tables, false),
	}
}

func newSweep(tables []*Table, four bool) sweep {
	s := sweep{four: four, places: make([]uint32, len(tables)), more: len(tables) > 0}
	for _, t := range tables {
		s.cursors = append(s.cursors, t.all.walk(!four))
	}
	return s
}

// advance enters the ranges that start at s.next.
func (s *sweep) advance() {
	start := s.next
	s.more = false
	for i := range s.cursors {
		c := &s.cursors[i]
		if c.more && c.start == start {
			s.places[i] = c.class % embedded
			c.next()
		}
		if c.more && (!s.more || c.start.Less(s.next)) {
			s.next = c.start
			s.more = true
		}
	}
}

// Reserve is like Builder.Reserve for the ranges of the lowest source.
func (m *Merger) Reserve(four, six int) {
	for _, t := range m.tables {
		four += len(t.all.four.bounds)
		six += len(t.all.six.starts)
	}
	m.b.Reserve(four, six)
}

// Add is like Builder.Add for a range of the lowest source.
func (m *Merger) Add(four bool, start Key, place uint32) {
	s := &m.six
	if four {
		s = &m.four
	}
	for s.more && s.next.Less(start) {
		m.passNext(s)
	}
	if s.more && s.next == start {
		s.advance()
	}
	s.lowest = place
	m.b.Add(four, start, m.combine(s))
}

// passNext adds the range that starts at s.next.
func (m *Merger) passNext(s *sweep) {
	start := s.next
	s.advance()
	m.b.Add(s.four, start, m.combine(s))
}

// combine returns the place that results from the current places of all sources.
func (m *Merger) combine(s *sweep) uint32 {
	n := s.lowest
	for i, above := range s.places {
		if above == 0 {
			continue
		}
		o := overlap{n, above, uint32(i)}
		recent := &m.recent[(31*n+above)%uint32(len(m.recent))]
		if recent.overlap != o {
			recent.overlap = o
			recent.number = m.override(o)
		}
		n = recent.number
	}
	return n
}

func (m *Merger) override(o overlap) uint32 {
	n, known := m.numbers[o]
	if !known {
		below := m.b.places[o.below].unpack(m.b.cities, m.b.codes)
		n = m.b.Place(merged(below, m.tables[o.table].Place(o.above), m.ownPoint))
		m.numbers[o] = n
	}
	return n
}

// Table returns the finished Table. lowest describes the lowest source.
func (m *Merger) Table(lowest ...Info) *Table {
	for _, s := range []*sweep{&m.four, &m.six} {
		for s.more {
			m.passNext(s)
		}
	}
	var infos []Info
	for _, t := range slices.Backward(m.tables) {
		infos = append(infos, t.infos...)
	}
	return m.b.Table(append(infos, lowest...)...)
}

// merged returns the place for addresses that have one in each table: see Merger.
func merged(below, above Place, ownPoint func(Place) bool) Place {
	p := above
	aboveIsWeaker := !above.Placed() || (above.Registered && !below.Registered)
	if refines(below, above, ownPoint) || (below.Placed() && aboveIsWeaker) {
		p = below
	}
	if p.Source == BuiltIn && !aboveIsWeaker {
		// Sources differ about countries such as Russia, and the operator has chosen this one.
		p.Continent = cmp.Or(above.Continent, p.Continent)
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
