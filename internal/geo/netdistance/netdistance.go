// Package netdistance owns the estimation of network distance between clients and sites. Routes are
// straight lines within a region and follow cables between regions.
//
// Invariant: a Network is immutable, and computing a distance does not allocate. The server, check
// and geo report all rank sites by From.Cost, so their results agree.
package netdistance

import (
	"math"
	"strings"

	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/geo/towns"
)

const (
	// kmPerMs is the geographic distance that adds about 1 ms of round-trip time. For perfectly
	// straight fibre it would be 100.
	kmPerMs = 75
	// foreignPenalty is the penalty in km for foreign sites when ranking sites for a whole country.
	foreignPenalty = 1000
	// statePenalty is the same for a state of the built-in data. Providers rarely cross a border on the shortest way.
	statePenalty = 500
	// MuchFarther is the extra distance in km that triggers a warning. It corresponds to about 30
	// ms.
	MuchFarther = 30 * kmPerMs

	// borderMargin is how far, in km, a country may extend beyond its outermost population cluster.
	borderMargin = 2500

	maxExits = 6
)

// Network holds precomputed cable routes and population data for estimating distances.
type Network struct {
	lands   [26 * 26]*land
	hubs    [hubCount]towns.Vector
	between [hubCount][hubCount]float64 // shortest distance between each pair of hubs, in km
}

// land holds the routing data for one country.
type land struct {
	code   string
	region int
	exits  []exit
	toExit [maxExits]float64 // population-weighted mean distance in km
	centre towns.Point
	people []cluster
	// Points outside this circle (radius in km) are treated as outside the country.
	middle towns.Vector
	reach  float64
}

type cluster struct {
	at    towns.Vector
	share float64
}

// New returns the built-in Network.
func New() *Network {
	n := &Network{}
	for h := range hubs {
		n.hubs[h] = towns.Point{Lat: hubs[h].lat, Lon: hubs[h].lon}.Vector()
	}
	for _, row := range exits {
		for code := range strings.FieldsSeq(row.countries) {
			n.lands[index(code)] = n.newLand(code, row.via)
		}
	}
	for i, list := range regions {
		for code := range strings.FieldsSeq(list) {
			n.land(code).region = i
		}
	}
	n.joinHubs()
	return n
}

func index(code string) int { return int(code[0]-'A')*26 + int(code[1]-'A') }

// land returns the country with the given code, or nil if it is unknown.
func (n *Network) land(code string) *land {
	if len(code) != 2 || code[0]-'A' >= 26 || code[1]-'A' >= 26 {
		return nil
	}
	return n.lands[index(code)]
}

func (n *Network) newLand(code string, via []exit) *land {
	c, _ := country.Lookup(code)
	centre, people := towns.Population(c)
	l := &land{code: code, region: len(regions) + index(code), exits: via, centre: centre, middle: centre.Vector()}
	for _, p := range people {
		l.people = append(l.people, cluster{p.Vector(), p.Share})
		if p.Share >= 0.01 { // ignore remote islands, which use different cables
			l.reach = max(l.reach, l.middle.RoughKm(p.Vector())+borderMargin)
		}
	}
	for i, e := range via {
		l.toExit[i] = l.meanKm(n.hubs[e.hub]) + e.ms*kmPerMs
	}
	return l
}

func (l *land) meanKm(to towns.Vector) (km float64) {
	for i := range l.people {
		km += l.people[i].share * l.people[i].at.RoughKm(to)
	}
	return km
}

// joinHubs computes the shortest routes between all hubs using Floyd-Warshall.
func (n *Network) joinHubs() {
	d := &n.between
	for a := range d {
		for b := range d {
			d[a][b] = math.Inf(1)
			if n.land(hubs[a].country).region == n.land(hubs[b].country).region {
				d[a][b] = n.hubs[a].RoughKm(n.hubs[b])
			}
		}
	}
	for _, t := range trunks {
		d[t.a][t.b], d[t.b][t.a] = t.ms*kmPerMs, t.ms*kmPerMs
	}
	for via := range d {
		for a := range d {
			for b := range d {
				d[a][b] = min(d[a][b], d[a][via]+d[via][b])
			}
		}
	}
}

// Site is the destination of a route.
type Site struct {
	at      towns.Vector
	land    *land
	fromHub [hubCount]float64 // route length from each hub, in km
}

// Site returns a Site with the given coordinates. Finding its country is slow, so callers should
// cache the result.
func (n *Network) Site(at towns.Point) *Site {
	s := &Site{at: at.Vector(), land: n.land(towns.CountryAt(at))}
	f := n.fromPoint(s.land, s.at)
	for h := range s.fromHub {
		s.fromHub[h], _ = f.shortest(&n.between[h])
	}
	return s
}

// Country returns the code of the country that the site is in.
func (s *Site) Country() string { return s.land.code }

// From is the origin of a route: either a point or a country's whole population.
type From struct {
	at     towns.Vector
	land   *land // nil if the country is unknown; all routes are then straight lines
	whole  bool
	abroad float64 // the penalty for foreign sites
	toExit [maxExits]float64
}

// From returns the origin for p, which must have coordinates. A country's population centre
// represents the whole country. If the coordinates are far outside p.Country, the country is
// ignored, since it may only be where the network is registered.
func (n *Network) From(p *place.Place) From {
	l := n.land(p.Country)
	at := towns.Point{Lat: p.Lat, Lon: p.Lon}.Vector()
	builtIn := p.Source == place.BuiltIn // even a remote state, such as Alaska, uses its country's cables
	switch {
	case l == nil, !builtIn && l.middle.RoughKm(at) > l.reach:
		return From{at: at}
	case l.centre.Is(p.Lat, p.Lon):
		return From{at: at, land: l, whole: true, abroad: foreignPenalty, toExit: l.toExit}
	}
	f := n.fromPoint(l, at)
	if builtIn {
		f.abroad = statePenalty
	}
	return f
}

// PlaceOf returns the place to use when only a client's country is known.
func (n *Network) PlaceOf(c country.Country) place.Place {
	at := n.land(c.Code).centre
	return place.Place{Country: c.Code, Continent: c.Continent, Lat: at.Lat, Lon: at.Lon, Located: true}
}

func (n *Network) fromPoint(l *land, at towns.Vector) From {
	f := From{at: at, land: l}
	for i, e := range l.exits {
		f.toExit[i] = at.RoughKm(n.hubs[e.hub]) + e.ms*kmPerMs
	}
	return f
}

// shortest returns the length and exit hub of the shortest route. onward holds the distance from
// each hub to the destination.
func (f *From) shortest(onward *[hubCount]float64) (km float64, via hub) {
	km = math.MaxFloat64
	for i, e := range f.land.exits {
		if d := f.toExit[i] + onward[e.hub]; d < km {
			km = d
			via = e.hub
		}
	}
	return km, via
}

func (f *From) direct(s *Site) bool { return f.land == nil || f.land.region == s.land.region }

// Cost returns the metric used to rank sites: the route length in km, plus a penalty for foreign
// sites if the origin is a whole country or state.
func (f *From) Cost(s *Site) (km float64) {
	switch {
	case !f.direct(s):
		km, _ = f.shortest(&s.fromHub)
	case f.whole:
		km = f.land.meanKm(s.at)
	default:
		km = f.at.RoughKm(s.at)
	}
	if f.land != s.land {
		km += f.abroad
	}
	return km
}

// Route describes the path from an origin to a site.
type Route struct {
	Km       float64 // estimated length; population-weighted mean for a whole country
	Straight float64 // great-circle distance in km
	Via      string  // the first hub; "" within a region
	Home     bool    // the site is in the origin country, so it wins near-ties
}

// To returns the route to a site.
func (f *From) To(s *Site) Route {
	km := f.at.Km(s.at)
	r := Route{Km: km, Straight: km, Home: f.abroad > 0 && f.land == s.land}
	if !f.direct(s) {
		km, via := f.shortest(&s.fromHub)
		r.Km = km
		r.Via = hubs[via].name
	} else if f.whole {
		r.Km = f.land.meanKm(s.at)
	}
	return r
}

// MisroutedPopulation returns the fraction of a country's population that is more than MuchFarther km closer to
// another site than to the chosen one. better is the best site for the largest part of that group.
// Nil sites are skipped.
func (n *Network) MisroutedPopulation(c country.Country, sites []*Site, chosen int) (share float64, better int) {
	l := n.land(c.Code)
	shares := make([]float64, len(sites))
	for _, p := range l.people {
		f := n.fromPoint(l, p.at)
		best := chosen
		least := f.Cost(sites[chosen]) - MuchFarther
		for i, s := range sites {
			if s != nil && f.Cost(s) < least {
				best = i
				least = f.Cost(s)
			}
		}
		if best == chosen {
			continue
		}
		share += p.share
		if shares[best] += p.share; shares[best] > shares[better] {
			better = best
		}
	}
	return share, better
}
