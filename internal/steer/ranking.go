package steer

import (
	"cmp"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/geo/place"
	"geodns/internal/geo/route"
	"geodns/internal/geo/towns"
)

// Client is the address that an answer is chosen for: the EDNS Client Subnet (RFC 7871) or the
// packet's source.
type Client struct {
	V4 bool
	// Hi and Lo hold the address, with unknown bits set to zero. IPv4 uses the low half of Lo.
	Hi, Lo uint64
}

// ClientOf converts an address to a Client.
func ClientOf(a netip.Addr) Client {
	a = a.Unmap()
	k := place.KeyOf(a)
	return Client{V4: a.Is4(), Hi: k.Hi, Lo: k.Lo}
}

// Addr returns the client's address.
func (c *Client) Addr() netip.Addr { return place.Key{Hi: c.Hi, Lo: c.Lo}.Addr(c.V4) }

// Family is the address family of a record.
type Family uint8

// Address families.
const (
	V4 Family = iota
	V6
	families = 2
)

// SiteID is an index into a rule's list of sites.
type SiteID = uint16

// NoSite is the SiteID used when no site applies.
const NoSite SiteID = math.MaxUint16

// nearSites is how many of the best sites are precomputed for each client location. The rest are
// ranked on demand.
const nearSites = 8

// rankedSite holds the site attributes that affect ranking.
type rankedSite struct {
	placed       bool
	at           towns.Point
	subdivisions []string // such as "US-CA"
	countries    []string
	asns         []uint32
	continents   []string
}

// override sends a country's clients to a given site, regardless of site tags.
type override struct {
	country string
	site    SiteID
}

// Ranking orders a set of sites for every client, first by tag (subdivision, country, network,
// continent) or by a map, and then by distance. The orders are computed when the zone is loaded, so a query
// needs only a lookup.
type Ranking struct {
	sites  []rankedSite
	net    *route.Network
	routes []*route.Site // by SiteID; nil for a site without a location
	// named indexes sites by tag, so the cost of ranking does not depend on the number of tags.
	named map[word][]SiteID
	table *place.Table
	base  *place.View // maps a client to its location

	mapping *mapping // nil without a map

	view   *place.View // maps a client to its class in orders; if nil, rank per query
	orders []nearOrder // class 0 is for unknown locations
}

// nearOrder is the start of an order of sites.
type nearOrder struct {
	steps [nearSites]SiteID
	n     uint8
	reach
}

// reach describes an order of sites.
type reach struct {
	known   bool // there is an order
	partial bool // more steps follow: see Ranking.rest
	only    bool // only=yes: no other record may be used
	// unplaced is set if a map gives the order although nothing is known about the client.
	unplaced bool
}

// word is a site or policy tag that matches clients by location.
type word struct {
	class       rank
	name        string // the country or continent
	subdivision string
	asn         uint32
}

// rank scores a site for a location; lower is better. From the high bits down, it packs the class,
// the distance and the SiteID.
type rank uint64

// Rank classes, in order of precedence.
const (
	byOverride rank = iota << (farBits + siteBits)
	byDistrict      // a subdivision below the top level
	bySubdivision
	byCountry
	byASN
	byContinent
	byDistance
	byNothing // the site or the client has no location
)

const (
	siteBits = 10 // enough bits for MaxSites
	farBits  = 51
)

// nowhere exceeds any real distance, so sites without a location come last in their class.
const nowhere = 1 << 18

// rankOf packs a rank. km is the cost of the route from client to site.
func rankOf(class rank, km float64, id SiteID) rank {
	return class | rank(int64(km*(1<<(farBits-1)/nowhere)))<<siteBits | rank(id)
}

func (k rank) class() rank  { return k >> (farBits + siteBits) << (farBits + siteBits) }
func (k rank) site() SiteID { return SiteID(k & (MaxSites - 1)) }

// name indexes the sites by tag.
func (r *Ranking) name(overrides []override) {
	r.named = map[word][]SiteID{}
	add := func(w word, id SiteID) { r.named[w] = append(r.named[w], id) }
	for i := range r.sites {
		s, id := &r.sites[i], SiteID(i)
		for _, n := range s.subdivisions {
			country, subdivision, _ := strings.Cut(n, "-")
			add(word{class: bySubdivision, name: country, subdivision: subdivision}, id)
		}
		for _, n := range s.countries {
			add(word{class: byCountry, name: n}, id)
		}
		for _, n := range s.asns {
			add(word{class: byASN, asn: n}, id)
		}
		for _, n := range s.continents {
			add(word{class: byContinent, name: n}, id)
		}
	}
	for _, o := range overrides {
		add(word{class: byOverride, name: o.country}, o.site)
	}
}

// rate appends each site's rank for p to dst, in site order. known is false if no site can be
// ranked by tag or distance.
func (r *Ranking) rate(dst []rank, p *place.Place) (ranks []rank, known bool) {
	var from route.From
	if p.Located {
		from = r.net.From(p)
	}
	for i, to := range r.routes {
		if to != nil && p.Located {
			dst, known = append(dst, rankOf(byDistance, from.Cost(to), SiteID(i))), true
		} else {
			dst = append(dst, rankOf(byNothing, nowhere, SiteID(i)))
		}
	}
	if len(r.named) == 0 {
		return dst, known
	}
	// Later matches take precedence.
	match := func(w word, class rank) {
		for _, id := range r.named[w] {
			dst[id], known = dst[id]-dst[id].class()+class, true
		}
	}
	match(word{class: byContinent, name: p.Continent}, byContinent)
	match(word{class: byASN, asn: p.ASN}, byASN)
	match(word{class: byCountry, name: p.Country}, byCountry)
	// Place.Subdivisions would allocate.
	for rest, class := cmp.Or(p.Levels, p.Subdivision), bySubdivision; rest != ""; class = byDistrict {
		w := word{class: bySubdivision, name: p.Country}
		w.subdivision, rest, _ = strings.Cut(rest, " ")
		match(w, class)
	}
	match(word{class: byOverride, name: p.Country}, byOverride)
	return dst, known
}

// subdivisionOf returns the site's narrowest subdivision= that contains p, or "".
func (s *rankedSite) subdivisionOf(p *place.Place) string {
	for _, code := range slices.Backward(p.Subdivisions()) {
		if slices.Contains(s.subdivisions, p.Country+"-"+code) {
			return p.Country + "-" + code
		}
	}
	return ""
}

// arrange returns the first steps, at most limit, for a client at s.place. record is the number of
// the map record whose net= contains the client, or 0.
func (r *Ranking) arrange(s *scratch, record uint32, limit int) ([]SiteID, reach) {
	ranks, known := r.rate(s.ranks[:0], &s.place)
	how := reach{known: known, unplaced: record == 0 && s.place == place.Place{}}
	if r.mapping != nil && record == 0 {
		record, _ = r.mapping.match(&s.place)
	}
	if !known && record == 0 {
		return nil, reach{}
	}
	order := s.order[:0]
	if record != 0 {
		how.known, how.only = true, r.mapping.orderOf(record).only
		order, ranks = r.mapping.listed(order, ranks, record)
	}
	n := max(0, min(limit-len(order), len(ranks)))
	least(ranks, n)
	for _, k := range ranks[:n] {
		order = append(order, k.site())
	}
	how.partial = len(order) > limit || n < len(ranks)
	return order[:min(limit, len(order))], how
}

// listed appends the steps of a record to order, after the site that the policy's country= names. It
// returns those of ranks that follow by route. ranks must be in site order.
func (p *mapping) listed(order []SiteID, ranks []rank, record uint32) ([]SiteID, []rank) {
	const taken = ^rank(0)
	if best := slices.Min(ranks); best.class() == byOverride {
		order, ranks[best.site()] = append(order, best.site()), taken
	}
	for _, s := range p.steps[p.records[record].order] {
		parts := p.parts(s)
		for _, part := range parts {
			ranks[part] = taken
		}
		if parts != nil {
			order = append(order, s)
		} else if ranks[s] != taken {
			order, ranks[s] = append(order, s), taken
		}
	}
	if p.orderOf(record).only {
		return order, nil
	}
	return order, slices.DeleteFunc(ranks, func(k rank) bool { return k == taken })
}

// compute precomputes the site order for every location. Locations with the same order share a
// class in r.view.
func (r *Ranking) compute() {
	r.orders = make([]nearOrder, 1) // reserve class 0 for unknown locations
	known, s := map[nearOrder]uint32{{}: 0}, new(scratch)
	classOf := func(at, record uint32) uint32 {
		s.place = r.table.Place(at)
		steps, how := r.arrange(s, record, nearSites)
		near := nearOrder{n: uint8(len(steps)), reach: how}
		copy(near.steps[:], steps)
		class, have := known[near]
		if !have {
			class, known[near] = uint32(len(r.orders)), uint32(len(r.orders))
			r.orders = append(r.orders, near)
		}
		return class
	}
	classes := make([]uint32, r.table.Len())
	for at := range classes {
		classes[at] = classOf(uint32(at), 0)
	}
	if r.mapping == nil || r.mapping.netView == nil {
		r.view = r.table.View(classes)
		return
	}
	inNets := map[[2]uint32]uint32{} // by place and order
	r.view = r.layers().View(func(at, record uint32) uint32 {
		if record == 0 {
			return classes[at]
		}
		key := [2]uint32{at, uint32(r.mapping.records[record].order)}
		if inNets[key] == 0 {
			inNets[key] = classOf(at, record)
		}
		return inNets[key]
	})
}

func (r *Ranking) layers() place.Layers { return place.Layers{Lower: r.base, Upper: r.mapping.netView} }

// least moves the n smallest values to the front, in order. For small n this is cheaper than a full
// sort.
func least[T rank | uint64](list []T, n int) {
	if n < 1 {
		return
	}
	if n > max(nearSites, bits.Len(uint(len(list)))) {
		slices.Sort(list)
		return
	}
	for i, v := range list {
		j := min(i, n-1)
		if list[j] < v {
			continue
		}
		for list[i] = list[j]; j > 0 && v < list[j-1]; j-- {
			list[j] = list[j-1]
		}
		list[j] = v
	}
}

// order returns a client's steps, best first, and the ECS scope of that order. It returns nil if
// the location is unknown. If the list is partial, Ranking.rest returns all steps.
func (r *Ranking) order(c *Client, scratch *scratch) (order []SiteID, how reach, scope uint8) {
	if r.view == nil {
		return r.rest(c, scratch)
	}
	class, scope := find(r.view, c)
	if class == 0 {
		return nil, how, scope
	}
	near := &r.orders[class]
	return near.steps[:near.n], near.reach, scope
}

// rest ranks all sites for a client on demand. It also returns the ECS scope of the client's
// location.
func (r *Ranking) rest(c *Client, scratch *scratch) (order []SiteID, how reach, scope uint8) {
	at, record, scope := r.locate(c)
	scratch.place = r.table.Place(at)
	order, how = r.arrange(scratch, record, MaxSites)
	return order, how, scope
}

// locate returns the number of a client's place, that of the map record whose net= contains it, and
// the scope of both.
func (r *Ranking) locate(c *Client) (at, record uint32, scope uint8) {
	if r.mapping != nil && r.mapping.netView != nil {
		return r.layers().Find(c.V4, place.Key{Hi: c.Hi, Lo: c.Lo})
	}
	at, scope = find(r.base, c)
	return at, 0, scope
}

// scratch is the working space for ranking one client on demand.
type scratch struct {
	ranks [MaxSites]rank
	order [MaxSites]SiteID
	place place.Place
}

func find(v *place.View, c *Client) (class uint32, scope uint8) {
	if c.V4 {
		return v.Find4(uint32(c.Lo))
	}
	return v.Find6(c.Hi, c.Lo)
}
