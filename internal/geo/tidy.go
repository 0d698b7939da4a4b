package geo

import (
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"geodns/internal/geo/country"
	"geodns/internal/geo/region"
	"geodns/internal/geo/towns"
)

// maxCity is the maximum length of a city name, in bytes. Longer names are dropped.
const maxCity = 128

// normalise upper-cases a place's codes, drops invalid values, and fills in the fields that can be
// derived from the country.
func (o Options) normalise(p Place) Place {
	p.Country = strings.ToUpper(p.Country)
	p.Continent = strings.ToUpper(p.Continent)
	p.Subdivision = strings.ToUpper(p.Subdivision)
	if c, ok := country.Territory(p.Country, p.Subdivision); ok {
		if p.Continent == country.Continent(p.Country) {
			p.Continent = c.Continent
		}
		p.Country = c.Code
		p.Subdivision = ""
	}
	if !isCountry(p.Country) {
		p.Country, p.Subdivision = "", ""
	}
	if !isSubdivision(p.Subdivision) {
		p.Subdivision = ""
	}
	p.Levels = levelsOf(&p)
	if !isContinent(p.Continent) {
		p.Continent = ""
	}
	if !printable(p.City) {
		p.City = ""
	}
	if p.Located && !(math.Abs(p.Lat) <= 90 && math.Abs(p.Lon) <= 180) {
		p.Located = false
	}
	if p.Country != "" && p.Continent == "" && o.Continent != nil {
		p.Continent = o.Continent(p.Country)
	}
	if p.Country != "" && !p.Located && o.Centre != nil {
		p.Lat, p.Lon, p.Located = o.Centre(p.Country)
	}
	if o.Towns {
		p = towns.Locate(p)
	}
	if !p.Located {
		p.Lat, p.Lon = 0, 0
	}
	return p
}

// levelsOf returns p.Levels, completed with the subdivisions that contain the listed ones.
func levelsOf(p *Place) string {
	if p.Subdivision == "" {
		return ""
	}
	var all []string
	for _, listed := range p.Subdivisions() {
		for _, code := range region.Path(p.Country, listed) {
			if isSubdivision(code) && !slices.Contains(all, code) {
				all = append(all, code)
			}
		}
	}
	if len(all) < 2 {
		return ""
	}
	return strings.Join(all, " ")
}

// hasExplicitPosition reports whether p has explicit coordinates rather than ones derived from its country,
// subdivision or city.
func (o Options) hasExplicitPosition(p Place) bool {
	return liesApart(p, o.normalise(keepNames(p)))
}

// keepNames returns the fields of p from which normalise derives a position.
func keepNames(p Place) Place {
	return Place{Country: p.Country, Subdivision: p.Subdivision, City: p.City, Continent: p.Continent, Source: p.Source}
}

func liesApart(p, named Place) bool {
	return p.Located && math.Hypot(p.Lat-named.Lat, p.Lon-named.Lon) > 1e-5
}

func isCountry(s string) bool {
	return len(s) == 2 && isLetter(s[0]) && isLetter(s[1])
}

func isSubdivision(s string) bool {
	for i := range len(s) {
		if !isLetter(s[i]) && (s[i] < '0' || s[i] > '9') {
			return false
		}
	}
	return len(s) >= 1 && len(s) <= 3
}

func isLetter(c byte) bool { return c >= 'A' && c <= 'Z' }

func isContinent(s string) bool { return country.ContinentName(s) != "" }

// printable reports whether a name is safe to display unchanged.
func printable(s string) bool {
	return len(s) <= maxCity && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}
