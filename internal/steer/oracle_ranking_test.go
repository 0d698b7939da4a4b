package steer_test

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/geo"
)

// used returns the sites that the policy chooses between, in zone order.
func (m *model) used() (out []string) {
	add := func(s string) {
		if s != "" && !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	for _, c := range m.steer.CNAMEs {
		add(c.Site)
	}
	for f := range m.addrs {
		for _, a := range m.addrs[f] {
			add(m.siteOf(a))
		}
	}
	add(m.steer.Default)
	for _, o := range m.steer.CountryOverrides {
		add(o.Site)
	}
	return out
}

// placeOf returns the smallest region that contains a, or nil.
func (m *model) placeOf(a netip.Addr) (best *region) {
	for i := range m.world {
		if r := &m.world[i]; r.net.Contains(a) && (best == nil || r.net.Bits() > best.net.Bits()) {
			best = r
		}
	}
	return best
}

// plain returns a region's location without its prefix.
func (m *model) plain(r *region) (p region) {
	if r != nil {
		p = *r
		p.net = netip.Prefix{}
	}
	return p
}

// Rank classes, in order of precedence.
const (
	overruled = iota
	ofSubdivision
	ofCountry
	ofASN
	ofContinent
	ofDistance
	ofNothing
)

func (m *model) rank(label string, r *region) int {
	s := m.sites[label]
	for _, o := range m.steer.CountryOverrides {
		if o.Country == r.country && o.Site == label {
			return overruled
		}
	}
	if m.maps != nil {
		s = steertxt.Site{Placed: s.Placed}
	}
	switch {
	case r.subdivision != "" && slices.Contains(s.Subdivisions, r.country+"-"+r.subdivision):
		return ofSubdivision
	case slices.Contains(s.Countries, r.country):
		return ofCountry
	case slices.Contains(s.ASNs, r.asn):
		return ofASN
	case slices.Contains(s.Continents, r.continent):
		return ofContinent
	case s.Placed && r.located:
		return ofDistance
	}
	return ofNothing
}

// order returns the steps for a client, best first, or nil if no site can be ranked.
func (m *model) order(a netip.Addr) (order []string, only bool) {
	r, record := cmp.Or(m.placeOf(a), &region{}), m.mapRecord(a)
	sites := m.used()
	known := slices.ContainsFunc(sites, func(s string) bool { return m.rank(s, r) < ofNothing })
	if !known && record == nil {
		return nil, false
	}
	far := func(label string) float64 {
		if s := m.sites[label]; s.Placed && r.located {
			return cost(&geo.Place{Country: r.country, Lat: r.lat, Lon: r.lon}, point{s.Lat, s.Lon})
		}
		return math.Inf(1)
	}
	slices.SortStableFunc(sites, func(a, b string) int {
		return cmp.Or(cmp.Compare(m.rank(a, r), m.rank(b, r)), cmp.Compare(far(a), far(b)))
	})
	if record == nil {
		return sites, false
	}
	order = []string{}
	if m.rank(sites[0], r) == overruled {
		order = append(order, sites[0])
	}
	for _, step := range record.Order {
		here := slices.DeleteFunc(m.used(), func(s string) bool { return !slices.Contains(steertxt.Parts(step), s) })
		if step = strings.Join(here, "+"); step != "" && !slices.Contains(order, step) {
			order = append(order, step)
		}
	}
	for _, s := range sites {
		if !record.Only && !slices.Contains(steertxt.Parts(strings.Join(order, "+")), s) {
			order = append(order, s)
		}
	}
	return order, record.Only
}

// nearKey is equal for clients that can share a scope while one of their first steps serves them.
func (m *model) nearKey(a netip.Addr) string {
	order, only := m.order(a)
	// A network that is listed without a location still counts as known, so it never follows the resolver.
	unplaced := order != nil && m.placeOf(a) == nil && m.netRecord(a) == nil
	return fmt.Sprint(order == nil, order[:min(nearSteps, len(order))], len(order) > nearSteps, only, unplaced)
}

// placeKey is equal for clients that can share a scope in any case.
func (m *model) placeKey(a netip.Addr) string {
	return fmt.Sprintf("%t %+v %p", m.placeOf(a) == nil, m.plain(m.placeOf(a)), m.netRecord(a))
}

// haversine returns the great-circle distance in km.
func haversine(lat1, lon1, lat2, lon2 float64) float64 {
	const rad = math.Pi / 180
	s1, s2 := math.Sin((lat2-lat1)*rad/2), math.Sin((lon2-lon1)*rad/2)
	h := s1*s1 + math.Cos(lat1*rad)*math.Cos(lat2*rad)*s2*s2
	return 2 * 6371 * math.Asin(math.Sqrt(min(h, 1)))
}

// scope returns the length of the widest prefix around a in which all locations have the same key.
// The location changes only at region boundaries.
func (m *model) scope(a netip.Addr, key func(netip.Addr) string) int {
	type where struct {
		*region
		net *steertxt.Map
	}
	keys := map[where]string{}
	of := func(a netip.Addr) string {
		w := where{m.placeOf(a), m.netRecord(a)}
		if _, ok := keys[w]; !ok {
			keys[w] = key(a)
		}
		return keys[w]
	}
	var nets []netip.Prefix
	for _, r := range m.world {
		nets = append(nets, r.net)
	}
	for _, record := range m.maps {
		nets = append(nets, record.Nets...)
	}
	var edges []netip.Addr
	for _, n := range nets {
		if n.Addr().Is4() == a.Is4() {
			edges = append(edges, n.Addr(), n.Addr().Prev(), lastOf(n), lastOf(n).Next())
		}
	}
	want := of(a)
	for bits := range a.BitLen() {
		p, _ := a.Prefix(bits)
		same := of(p.Addr()) == want && of(lastOf(p)) == want
		for _, e := range edges {
			same = same && (!e.IsValid() || !p.Contains(e) || of(e) == want)
		}
		if same {
			return bits
		}
	}
	return a.BitLen()
}

func lastOf(p netip.Prefix) netip.Addr {
	b := p.Addr().AsSlice()
	for i := p.Bits(); i < 8*len(b); i++ {
		b[i/8] |= 0x80 >> (i % 8)
	}
	a, _ := netip.AddrFromSlice(b)
	return a
}
