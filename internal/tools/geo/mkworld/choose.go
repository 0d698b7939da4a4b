package main

// This file decides which source is believed for an address.

import (
	"net/netip"
	"slices"
	"time"

	"geodns/internal/geo"
	"geodns/internal/geo/anycast"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
)

// largeCountries are so wide that two sites can each be much nearer to a part of them.
var largeCountries = []string{"AU", "BR", "CA", "CN", "IN", "RU", "US"}

// locatedOperators are the public resolvers whose places in DB-IP are believed.
var locatedOperators = []string{"Cloudflare", "Google", "OpenDNS"}

var sixToFour = netip.MustParsePrefix("2002::/16")

type sources struct {
	cities    *geo.Table // DB-IP, which says where a network is used
	registry  *geo.Table // IPFire, which mostly says where it is registered
	resolvers []resolverNetwork
	date      time.Time
}

// area is a country or a state. The zero value is the unknown area.
type area struct{ country, state string }

func areaOf(p geo.Place) area {
	if _, known := country.Lookup(p.Country); !known {
		return area{}
	}
	if slices.Contains(largeCountries, p.Country) {
		return area{p.Country, p.Subdivision}
	}
	return area{country: p.Country}
}

func findPlace(t *geo.Table, a netip.Addr) (p geo.Place, scope int) {
	n, scope := t.Find(a)
	return t.Place(n), scope
}

// findArea returns the area of an address, and the length of a prefix around it in which the area is the same.
func (s *sources) findArea(a netip.Addr) (_ area, scope int) {
	if sixToFour.Contains(a) {
		return area{}, sixToFour.Bits() // it would repeat all of IPv4, where the server looks these addresses up
	}
	used, usedScope := findPlace(s.cities, a)
	registered, registeredScope := findPlace(s.registry, a)
	scope = max(usedScope, registeredScope)
	if used.Country == "XK" {
		used = geo.Place{} // test --record would name Kosovo, and a server of release 1.3.0 would reject that commit
	}
	for _, r := range s.resolvers {
		if r.Prefix.Contains(a) {
			return r.chooseArea(used), max(scope, r.Prefix.Bits())
		}
		for r.Prefix.Overlaps(netip.PrefixFrom(a, scope)) {
			scope++
		}
	}
	return chooseArea(areaOf(used), registered.Country), scope
}

// unassignedAt says where DB-IP puts the addresses that a registry has not yet given out, by their country in IPFire.
var unassignedAt = map[string]string{"EU": "NL", "AU": "BE"}

// chooseArea settles between the area in which DB-IP sees a network, and the country that IPFire gives.
func chooseArea(used area, registered string) area {
	continent := country.Continent(registered)
	switch {
	case used.country == registered:
		return used
	case registered == "":
		return area{} // DB-IP fills such gaps with placeholders
	case used.country == "", used.country == unassignedAt[registered]:
		return area{country: registered}
	case continent == "AF", continent == "SA":
		return area{country: registered} // only here is IPFire right more often
	}
	return used
}

// resolverNetwork is a network from which a public resolver asks.
type resolverNetwork struct {
	anycast.Network
	*census
}

// census counts the blocks of one operator in one family.
type census struct {
	blocks int
	inCity map[string]int // how many blocks DB-IP puts into each city
}

func surveyResolvers(cities *geo.Table) (list []resolverNetwork) {
	type key struct {
		operator string
		family   builtin.Family
	}
	censuses := map[key]*census{}
	for n := range anycast.All() {
		family := builtin.IPv6
		if n.Prefix.Addr().Is4() {
			family = builtin.IPv4
		}
		k := key{n.Operator, family}
		if censuses[k] == nil {
			censuses[k] = &census{inCity: map[string]int{}}
		}
		r := resolverNetwork{n, censuses[k]}
		for a := n.Prefix.Addr(); n.Prefix.Contains(a); {
			p, _ := findPlace(cities, a)
			r.inCity[p.City]++
			r.blocks++
			a = place.LastOf(netip.PrefixFrom(a, int(family))).Next().Addr(a.Is4())
		}
		list = append(list, r)
	}
	return list
}

// chooseArea leaves a block unknown if its city is a placeholder. DB-IP puts the blocks that it cannot locate into
// one or two cities, such as the operator's seat. No real city has an eighth of a worldwide resolver.
func (r resolverNetwork) chooseArea(p geo.Place) area {
	const fewBlocks = 16
	placeholder := r.inCity[p.City] > max(fewBlocks, r.blocks/8)
	if placeholder || !slices.Contains(locatedOperators, r.Operator) {
		return area{}
	}
	return areaOf(p)
}
