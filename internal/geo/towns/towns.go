// Package towns owns population data: town locations from GeoNames, and a few points per country
// that approximate its population distribution.
//
// Invariant: the embedded file is read in place. Nothing is unpacked or cached, so there is no
// startup cost and only the pages accessed use memory.
package towns

import (
	_ "embed"
	"iter"
	"math"

	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
)

// "make generate PART=world" regenerates the file; format.go describes it.
//
//go:embed towns.bin
var embedded string

// Licence is the licence that covers the GeoNames data.
const Licence = "CC BY 4.0"

// Source returns the name of the original data set.
func Source() string { return file(embedded).source() }

// Point is a latitude and longitude in degrees.
type Point struct{ Lat, Lon float64 }

// Cluster is a point that represents part of a country's population.
type Cluster struct {
	Point
	Share float64 // fraction of the country's population
}

// Population returns a country's population centre and clusters. A country without towns has a single
// cluster at its map label position.
func Population(c country.Country) (Point, []Cluster) {
	if s, ok := file(embedded).section(c.Code, ""); ok {
		return s.centre(), s.clusters()
	}
	at := Point{c.Lat, c.Lon}
	return at, []Cluster{{at, 1}}
}

// Find returns a town's coordinates, ignoring case, accents and punctuation in its name. If the
// subdivision is in the data, only that subdivision is searched. Otherwise Find returns the
// country's largest town of that name.
func Find(code, subdivision, name string) (Point, bool) {
	if name == "" {
		return Point{}, false
	}
	f := file(embedded)
	key := Key(name)
	if s, ok := f.section(code, subdivision); ok && subdivision != "" {
		at, _, found := s.find(key)
		return at, found
	}
	for i := f.search(code); i < f.len() && f.at(i).country() == code; i++ {
		if at, largest, _ := f.at(i).find(key); largest {
			return at, true
		}
	}
	return Point{}, false
}

// Locate replaces the placeholder coordinates from country.Centre with those of the city if known,
// or else the population centre of the subdivision or country. Coordinates provided by the source
// are unchanged. A database's place that has only a continent gets a point for that continent.
func Locate(p place.Place) place.Place {
	if at, ok := continents[p.Continent]; ok && p.Country == "" && !p.Located && p.Source.IsDatabase() {
		p.Lat = at.Lat
		p.Lon = at.Lon
		p.Located = true
	}
	if lat, lon, ok := country.Centre(p.Country); ok && p.Located && (Point{lat, lon}).Is(p.Lat, p.Lon) {
		at, _ := derive(&p)
		p.Lat, p.Lon = at.Lat, at.Lon
	}
	return p
}

// continents has a rough centre of population for each inhabited continent.
var continents = map[string]Point{"AF": {5, 18}, "AS": {25, 100}, "EU": {49, 11}, "NA": {37, -92}, "OC": {-31, 149}, "SA": {-16, -56}}

// Is reports whether lat and lon equal p, within the precision of a place.Table.
func (p Point) Is(lat, lon float64) bool {
	return math.Abs(p.Lat-lat) < 1e-6 && math.Abs(p.Lon-lon) < 1e-6
}

// Basis identifies where a place's coordinates came from. It is "" if the place has no coordinates.
type Basis string

// Basis values, from most to least precise.
const (
	FromSource      Basis = "source"
	FromCity        Basis = "city"
	FromSubdivision Basis = "subdivision"
	FromCountry     Basis = "country"
	FromContinent   Basis = "continent"
)

// BasisOf returns the origin of p's coordinates. p must have been returned by Locate.
func BasisOf(p *place.Place) Basis {
	if !p.Located {
		return ""
	}
	if at, basis := derive(p); at.Is(p.Lat, p.Lon) {
		return basis
	}
	return FromSource
}

// Describe returns a human-readable description of b.
func (b Basis) Describe() string {
	switch b {
	case FromCity:
		return "city coordinates from GeoNames"
	case FromSubdivision:
		return "the subdivision's population centre"
	case FromCountry:
		return "the country's population centre"
	case FromContinent:
		return "the middle of the continent"
	}
	return "as given by the source"
}

// derive returns the most precise coordinates known for p's city, subdivision or country.
func derive(p *place.Place) (Point, Basis) {
	if at, ok := Find(p.Country, p.Subdivision, p.City); ok {
		return at, FromCity
	}
	if s, ok := file(embedded).section(p.Country, p.Subdivision); ok && p.Subdivision != "" {
		return s.centre(), FromSubdivision
	}
	if s, ok := file(embedded).section(p.Country, ""); ok {
		return s.centre(), FromCountry
	}
	if lat, lon, ok := country.Centre(p.Country); ok {
		return Point{lat, lon}, FromCountry
	}
	if at, ok := continents[p.Continent]; ok && p.Country == "" {
		return at, FromContinent
	}
	return Point{p.Lat, p.Lon}, FromSource
}

// gapFrom returns a function that gives the squared distance in degrees from p to a bounding box,
// using an equirectangular projection centred on p.
func gapFrom(p Point) func(low, high Point) float64 {
	narrow := math.Cos(p.Lat * math.Pi / 180)
	return func(low, high Point) float64 {
		y := math.Abs(p.Lat-(low.Lat+high.Lat)/2) - (high.Lat-low.Lat)/2
		x := 180 - math.Abs(180-math.Abs(p.Lon-(low.Lon+high.Lon)/2)) - (high.Lon-low.Lon)/2
		x, y = narrow*(x+math.Abs(x)), y+math.Abs(y) // 0 inside the box
		return (x*x + y*y) / 4
	}
}

// CountryAt returns the country code of the town nearest to p.
func CountryAt(p Point) (code string) {
	f := file(embedded)
	gap := gapFrom(p)
	// Start with a small radius, so that most sections can be skipped.
	for reach := 0.1; code == "" && reach < 1e7; reach *= 16 {
		best := reach
		for i := range f.len() {
			s := f.at(i)
			if gap(s.box()) >= best {
				continue
			}
			for list := s.towns(); list != ""; list = list[townSize:] {
				if at := point(list); gap(at, at) < best {
					code = s.country()
					best = gap(at, at)
				}
			}
		}
	}
	return code
}

// All yields the country code and position of every town.
func All() iter.Seq2[string, Point] {
	return func(yield func(string, Point) bool) {
		f := file(embedded)
		for i := range f.len() {
			s := f.at(i)
			for list := s.towns(); list != ""; list = list[townSize:] {
				if !yield(s.country(), point(list)) {
					return
				}
			}
		}
	}
}
