package coverage

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
)

// Region is a state, or the part of a country whose state is unknown.
type Region struct {
	// Place stands for the whole region. It is the one with the most addresses.
	Place     place.Place
	Addresses float64
}

// Regions holds the regions of each country.
type Regions map[string][]Region

// RegionsOf divides the countries as a table does. It leaves out the sources that cover only some networks.
func RegionsOf(t *place.Table) Regions {
	addresses := t.CountAddresses()
	type tally struct {
		total    float64
		heaviest uint32
	}
	tallies := map[string]tally{}
	for n, p := range t.Each() {
		if !p.Source.Global() || !p.Located || addresses[n] == 0 {
			continue
		}
		x := tallies[p.Country+p.Subdivision]
		if x.total == 0 || addresses[n] > addresses[x.heaviest] {
			x.heaviest = n
		}
		x.total += addresses[n]
		tallies[p.Country+p.Subdivision] = x
	}
	regions := Regions{}
	for _, code := range slices.Sorted(maps.Keys(tallies)) {
		p := t.Place(tallies[code].heaviest)
		p.ASN = 0 // one provider does not stand for a region
		regions[p.Country] = append(regions[p.Country], Region{p, tallies[code].total})
	}
	return regions
}

// Part is the share of a country's clients that one site gets.
type Part struct {
	Site    string  `json:"site"`
	Percent float64 `json:"percent"`
}

// Split lists the parts of a country, the largest first.
type Split []Part

// SplitOf turns weights by site into a Split. It leaves out parts below one percent.
func SplitOf(weights map[string]float64) (s Split) {
	sites := slices.Sorted(maps.Keys(weights))
	total := 0.0
	for _, site := range sites {
		total += weights[site]
	}
	for _, site := range sites {
		if percent := math.Round(1000*weights[site]/total) / 10; percent >= 1 {
			s = append(s, Part{site, percent})
		}
	}
	slices.SortStableFunc(s, func(a, b Part) int { return cmp.Compare(b.Percent, a.Percent) })
	return s
}

// String returns a text such as "iad 72 %, pdx 28 %".
func (s Split) String() string {
	return strings.Join(lists.Map(s, func(p Part) string { return fmt.Sprintf("%s %.0f %%", p.Site, p.Percent) }), ", ")
}

// DescribeSplits returns a text for each of the few countries in which the most users get another site than the
// majority. weigh returns a country's clients by site.
func DescribeSplits(weigh func(code string) map[string]float64) []string {
	const mostCountries = 3
	const largestPercent = 90
	type description struct {
		text     string
		minority float64
	}
	var list []description
	for c := range country.All() {
		if s := SplitOf(weigh(c.Code)); len(s) > 1 && s[0].Percent <= largestPercent {
			text := fmt.Sprintf("%s (%s) is split between sites: %s", c.Name, c.Code, s)
			list = append(list, description{text, c.Users * (100 - s[0].Percent)})
		}
	}
	slices.SortStableFunc(list, func(a, b description) int { return cmp.Compare(b.minority, a.minority) })
	return lists.Map(list[:min(len(list), mostCountries)], func(d description) string { return d.text })
}
