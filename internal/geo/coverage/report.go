// Package coverage owns the report and map that show which site serves each country.
//
// Invariant: each region of a country is assigned the site that policy=nearest would choose, assuming that
// sites set only at=, and all sites are up. ForPolicy takes the
// order from a policy instead.
package coverage

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"geodns/internal/geo/country"
	"geodns/internal/geo/netdistance"
	"geodns/internal/geo/place"
	"geodns/internal/geo/towns"
)

// Report is the output of geo report. For compatibility, existing fields must not change.
type Report struct {
	Sites     []Site    `json:"sites"`
	Countries []Country `json:"countries"` // sorted by user count, descending
}

// Site summarises the clients assigned to a site.
type Site struct {
	Name      string  `json:"name"`
	Lat       float64 `json:"lat"`
	Lon       float64 `json:"lon"`
	Country   string  `json:"country"`
	Countries int     `json:"countries"`
	Users     float64 `json:"users-millions"`
	Percent   float64 `json:"users-percent"`
	Unplaced  bool    `json:"unplaced,omitempty"` // Lat and Lon are unknown
}

// Country describes the site chosen for a country.
type Country struct {
	Country string  `json:"country"`
	Name    string  `json:"name"`
	Users   float64 `json:"users-millions"`
	Site    string  `json:"site"`
	Km      int     `json:"route-km"`
	Via     string  `json:"via"`
	Next    string  `json:"next"`  // fallback if Site is down
	Doubt   string  `json:"doubt"` // "", "split", "close" or "cables"
	Why     string  `json:"why"`
	// Tag is the tag that chose Site, if any. Site and Next may then be several sites, as in a+b.
	Tag string `json:"tag,omitempty"`
	// Parts is set if the country's regions get different sites. The other fields then describe the largest part.
	Parts Split `json:"parts,omitempty"`

	regions []servedRegion
}

// servedRegion is a region and its site.
type servedRegion struct {
	Region
	site string
}

// New builds a report for one or more sites. Each site needs a unique name and coordinates.
func New(sites []Site, regions Regions) *Report { return ForPolicy(sites, regions, nil) }

// Choice is a site in a policy's order for one place.
type Choice struct {
	Site int    // index in the report's sites
	Step int    // equal for sites that serve together
	Tag  string // the tag that gave the site its rank, or "" if the route did
}

// ForPolicy is like New, but rank, if not nil, orders the sites.
func ForPolicy(sites []Site, regions Regions, rank func(*place.Place) []Choice) *Report {
	r := &Report{Sites: slices.Clone(sites)}
	net := netdistance.New()
	targets := make([]*netdistance.Site, len(sites))
	for i, s := range sites {
		targets[i] = net.Site(towns.Point{Lat: s.Lat, Lon: s.Lon})
		if !s.Unplaced {
			r.Sites[i].Country = targets[i].Country()
		}
	}
	s := survey{r, net, targets, rank}
	total := 0.0
	for c := range country.All() {
		s.addCountry(c, regions[c.Code])
		total += c.Users
	}
	for i := range r.Sites {
		s := &r.Sites[i]
		s.Users, s.Percent = math.Round(10*s.Users)/10, math.Round(1000*s.Users/total)/10
	}
	slices.SortStableFunc(r.Countries, func(a, b Country) int { return cmp.Compare(b.Users, a.Users) })
	return r
}

// SetShares replaces the sites' users by the given fractions of the world's.
func (r *Report) SetShares(shares map[string]float64) {
	total := 0.0
	for i := range r.Countries {
		total += r.Countries[i].Users
	}
	for i := range r.Sites {
		s := &r.Sites[i]
		s.Users, s.Percent = math.Round(10*total*shares[s.Name])/10, math.Round(1000*shares[s.Name])/10
	}
}

// option is a candidate site for a country.
type option struct {
	*Site
	netdistance.Route
	index int
	cost  float64
}

// survey fills a Report.
type survey struct {
	*Report
	net     *netdistance.Network
	targets []*netdistance.Site
	rank    func(*place.Place) []Choice // nil if the routes decide
}

// addCountry adds a country's row, and its users to the sites.
func (s *survey) addCountry(c country.Country, regions []Region) {
	whole := s.net.PlaceOf(c)
	if len(regions) < 2 {
		regions = []Region{{whole, 1}}
	}
	total := 0.0
	for i := range regions {
		total += regions[i].Addresses
	}
	var served []servedRegion
	weights := map[string]float64{}
	for _, region := range regions {
		row, sites := s.chooseSites(&region.Place)
		served = append(served, servedRegion{region, row.Site})
		weights[row.Site] += region.Addresses
		for _, site := range sites {
			s.Sites[site].Users += c.Users * region.Addresses / total / float64(len(sites))
		}
	}
	parts := SplitOf(weights)
	// The country's centre describes the route best, unless most regions get another site.
	row, sites := s.chooseSites(&whole)
	if parts != nil && row.Site != parts[0].Site {
		row, sites = s.chooseSites(largestPlace(served, parts[0].Site))
	}
	for _, site := range sites {
		s.Sites[site].Countries++
	}
	if len(parts) > 1 {
		row.Parts = parts
		row.regions = served
	}
	if s.rank == nil && len(regions) == 1 {
		s.doubtUndivided(&row, c, sites[0])
	}
	row.Country = c.Code
	row.Name = c.Name
	row.Users = c.Users
	s.Countries = append(s.Countries, row)
}

// largestPlace returns the place of the largest region that a site serves.
func largestPlace(regions []servedRegion, site string) *place.Place {
	var largest Region
	for _, r := range regions {
		if r.site == site && r.Addresses > largest.Addresses {
			largest = r.Region
		}
	}
	return &largest.Place
}

// doubtUndivided marks a country that the data does not divide, although it should be split.
func (s *survey) doubtUndivided(row *Country, c country.Country, chosen int) {
	if share, better := s.net.MisroutedPopulation(c, s.targets, chosen); share >= 0.1 {
		row.Doubt = "split"
		row.Why = fmt.Sprintf("%.0f %% of its population is much closer to %s", 100*share, s.Sites[better].Name)
	}
}

// chooseSites returns the sites that a place gets, and a row that describes the choice.
func (s *survey) chooseSites(p *place.Place) (row Country, sites []int) {
	if s.rank != nil {
		return s.chooseByPolicy(p)
	}
	from := s.net.From(p)
	order := make([]option, len(s.targets))
	for i, t := range s.targets {
		order[i] = option{&s.Sites[i], from.To(t), i, from.Cost(t)}
	}
	slices.SortStableFunc(order, func(a, b option) int { return cmp.Compare(a.cost, b.cost) })
	row.Site = order[0].Name
	row.setRoute(order[0].Route)
	if len(order) > 1 {
		row.Next = order[1].Name
	}
	row.Doubt, row.Why = doubt(order)
	return row, []int{order[0].index}
}

func (s *survey) chooseByPolicy(p *place.Place) (row Country, sites []int) {
	var steps [2][]string
	for _, x := range s.rank(p) {
		if x.Step < len(steps) {
			steps[x.Step] = append(steps[x.Step], s.Sites[x.Site].Name)
		}
		if x.Step == 0 {
			sites = append(sites, x.Site)
			row.Tag = x.Tag
		}
	}
	row.Site = strings.Join(steps[0], "+")
	row.Next = strings.Join(steps[1], "+")
	if sites != nil && !s.Sites[sites[0]].Unplaced {
		from := s.net.From(p)
		row.setRoute(from.To(s.targets[sites[0]]))
	}
	return row, sites
}

func (c *Country) setRoute(way netdistance.Route) {
	c.Km = 10 * int(math.Round(way.Km/10))
	c.Via = way.Via
}

// doubt explains why the top-ranked site may be the wrong choice. It returns empty strings unless
// the ranking depends on the estimated cable latencies.
func doubt(order []option) (kind, why string) {
	best := order[0]
	at := towns.Point{Lat: best.Lat, Lon: best.Lon}.Vector()
	for _, o := range order[1:] {
		switch {
		case best.Via == "" && o.Via == "", at.Km(towns.Point{Lat: o.Lat, Lon: o.Lon}.Vector()) < netdistance.MuchFarther:
			// No cables are involved, or the sites are too close for the choice to matter.
		case o.cost < 1.1*best.cost:
			return "close", o.Name + " is almost as close"
		case o.Straight < 0.8*best.Straight:
			return "cables", o.Name + " is geographically closer"
		}
	}
	return "", ""
}
