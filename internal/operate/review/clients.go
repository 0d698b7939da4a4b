package review

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strconv"

	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/steer"
)

// client is a cell of the address space, or one network that was named or logged.
type client struct {
	// prefix is the client subnet to ask with.
	prefix netip.Prefix
	// exact is set if the client stands for no other network.
	exact              bool
	country, continent string
	// networks lists the prefixes of a cell that net= or the own networks define.
	networks []netip.Prefix
	// weight is the client's fraction of the world's users, or its number of logged queries.
	weight float64
}

// label names the client in reports.
func (c *client) label() string {
	switch {
	case c.exact:
		return c.prefix.String()
	case c.networks != nil:
		return c.networks[0].String()
	}
	return cmp.Or(c.country, unknownWord)
}

// exactClient returns the client at the first address of a prefix.
func exactClient(t *place.Table, p netip.Prefix) *client {
	n, _ := t.Find(p.Addr())
	at := t.Place(n)
	return &client{prefix: p, exact: true, country: at.Country, continent: at.Continent}
}

// rules returns the policies of all zones.
func (m *Model) rules() (list []*steer.Rule) {
	for z := range m.world.Zones.Each {
		if z.Steering != nil {
			list = append(list, z.Steering.Rules()...)
		}
	}
	return list
}

// mapNets returns the prefixes in the rules' maps, and a View whose classes number them from 1.
func mapNets(rules []*steer.Rule) ([]netip.Prefix, *place.View) {
	list := slices.Compact(slices.SortedFunc(slices.Values(steer.NetsOf(rules)), netip.Prefix.Compare))
	var four, six []place.Network
	for i, p := range list {
		if n := (place.Network{First: place.KeyOf(p.Addr()), Bits: uint8(p.Bits()), Place: uint32(i + 1)}); p.Addr().Is4() {
			four = append(four, n)
		} else {
			six = append(six, n)
		}
	}
	place.SortNetworks(four)
	place.SortNetworks(six)
	return list, place.NetworkView(four, six)
}

// embedding lists the IPv6 networks whose clients are located by an IPv4 address: IPv4-mapped, NAT64,
// Teredo and 6to4. They would only repeat the IPv4 cells.
var embedding = []netip.Prefix{
	netip.MustParsePrefix("::ffff:0:0/96"), netip.MustParsePrefix("64:ff9b::/96"), netip.MustParsePrefix("2001::/32"), netip.MustParsePrefix("2002::/16"),
}

// cellKey holds the place numbers of a cell in both tables, and the number of its net=.
type cellKey struct{ before, after, net uint32 }

// blocks calls f for prefixes that cover both address families, and each lie within one cell.
func blocks(before, after *place.Table, nets *place.View, f func(netip.Prefix, cellKey)) {
	for _, at := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		for at.IsValid() {
			var p netip.Prefix
			if i := slices.IndexFunc(embedding, func(p netip.Prefix) bool { return p.Contains(at) }); i >= 0 {
				p = embedding[i]
			} else {
				old, a := before.Find(at)
				now, b := after.Find(at)
				net, c := nets.Find(at)
				p, _ = at.Prefix(max(a, b, c))
				f(p, cellKey{old, now, net})
			}
			at = place.LastOf(p).Addr(at.Is4()).Next()
		}
	}
}

// cells cuts the address space by the geolocation data and the maps of two models, which may be the
// same. Each country's users are spread evenly over its public IPv4 addresses.
func cells(before, after *Model) (list []*client) {
	rules := slices.Concat(before.rules(), after.rules())
	nets, view := mapNets(rules)
	tables := [...]*place.Table{before.table(), after.table()}
	// A city database has far more places than the sites have orders.
	alike := [2][]uint32{steer.AlikePlaces(rules, tables[0])}
	if alike[1] = alike[0]; tables[1] != tables[0] {
		alike[1] = steer.AlikePlaces(rules, tables[1])
	}
	known, best := map[cellKey]*client{}, map[*client]int{}
	blocks(tables[0], tables[1], view, func(p netip.Prefix, key cellKey) {
		key.before, key.after = alike[0][key.before], alike[1][key.after]
		c, a := known[key], p.Addr()
		if c == nil {
			old, now := tables[0].Place(key.before), tables[1].Place(key.after)
			c = &client{country: cmp.Or(old.Country, now.Country), continent: cmp.Or(old.Continent, now.Continent)}
			if key.net > 0 {
				c.networks = nets[key.net-1 : key.net : key.net]
			} else if old.Source == place.Networks || now.Source == place.Networks {
				c.networks = []netip.Prefix{}
			}
			known[key], list = c, append(list, c)
		}
		if c.networks != nil && key.net == 0 {
			c.networks = append(c.networks, p)
		}
		// A server does not trust a private client subnet, so a cell is asked from its largest public block.
		score := 256 - p.Bits()
		if private, _ := steer.UseResolver(view, new(steer.ClientOf(a))); !private && a.IsGlobalUnicast() && !a.IsPrivate() {
			if score += 256; a.Is4() {
				score, c.weight = score+256, c.weight+math.Ldexp(1, -p.Bits())
			}
		}
		if score > best[c] {
			length := place.BlockBits6
			if a.Is4() {
				length = place.BlockBits4
			}
			best[c], c.prefix = score, netip.PrefixFrom(a, max(length, p.Bits()))
		}
	})
	space, total := map[string]float64{}, 0.0
	for _, c := range list {
		space[c.country] += c.weight
	}
	for x := range country.All() {
		if space[x.Code] > 0 {
			total += x.Users
		}
	}
	for _, c := range list {
		if x, _ := country.Lookup(c.country); c.weight > 0 && x.Users > 0 {
			c.weight *= x.Users / total / space[c.country]
		} else {
			c.weight = 0
		}
	}
	slices.SortStableFunc(list, func(a, b *client) int { return cmp.Compare(b.weight, a.weight) })
	return list
}

// group is a set of clients that get the same answers. The first one asks for all.
type group struct {
	clients []*client
	weight  float64
	// countries holds the weight by country, and networks the prefixes of the clients that have some.
	countries map[string]float64
	networks  []netip.Prefix
}

// population groups a set of clients.
type population struct {
	clients []*client
	// countries holds the weight of the clients by country.
	countries map[string]float64
	models    []*Model
	chooser   *steer.Chooser
	numbers   map[*steer.Ranking]rune
	groups    map[string][]*group // by the depth and the numbers of the rankings
}

func newPopulation(clients []*client, chooser *steer.Chooser, models ...*Model) *population {
	countries := map[string]float64{}
	for _, c := range clients {
		countries[c.country] += c.weight
	}
	return &population{clients, countries, models, chooser, map[*steer.Ranking]rune{}, map[string][]*group{}}
}

// groupBy returns the groups of clients that all the rankings treat alike, up to a number of sites.
func (p *population) groupBy(rankings []*steer.Ranking, depth int) (list []*group) {
	id := []rune{rune(depth)}
	for _, k := range rankings {
		if p.numbers[k] == 0 {
			p.numbers[k] = rune(0x10000 + len(p.numbers)) // above the surrogates
		}
		id = append(id, p.numbers[k])
	}
	if list := p.groups[string(id)]; list != nil {
		return list
	}
	known := map[string]*group{}
	var key []byte
	for _, c := range p.clients {
		key = strconv.AppendBool(key[:0], c.exact)
		for _, k := range rankings {
			if k != nil {
				key = p.chooser.AppendOrder(key, k, new(steer.ClientOf(c.prefix.Addr())), depth)
			} else if c.exact {
				key = c.prefix.AppendTo(key)
			}
		}
		g := known[string(key)]
		if g == nil {
			g = &group{countries: map[string]float64{}}
			known[string(key)], list = g, append(list, g)
		}
		g.clients, g.weight = append(g.clients, c), g.weight+c.weight
		if g.networks = append(g.networks, c.networks...); c.networks == nil {
			g.countries[c.country] += c.weight
		}
	}
	p.groups[string(id)] = list
	return list
}

// survey calls ask for each group of clients, and returns the results. It starts again with finer
// groups whenever an answer depends on another ranking, or on a more distant site.
func survey[T any](p *population, ask func(*group) T) (groups []*group, results []T) {
	for _, m := range p.models {
		m.met, m.depth = nil, 2 // a first choice and its fallback
	}
	needed := func() (rankings, depth int) {
		for _, m := range p.models {
			rankings, depth = rankings+len(m.met), max(depth, m.depth)
		}
		return rankings, depth
	}
	for first := true; first || len(results) < len(groups); first = false {
		var rankings []*steer.Ranking
		for _, m := range p.models {
			for _, k := range m.met {
				if !slices.Contains(rankings, k) { // versions share a ranking that has not changed
					rankings = append(rankings, k)
				}
			}
		}
		met, depth := needed()
		groups, results = p.groupBy(rankings, depth), results[:0]
		for _, g := range groups {
			result := ask(g)
			if n, d := needed(); n > met || d > depth {
				break
			}
			results = append(results, result)
		}
	}
	return groups, results
}
