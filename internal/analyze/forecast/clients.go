package forecast

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"

	"geodns/internal/analyze/querylog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/steer"
	"geodns/internal/steer/ranking"
)

// Client is a cell of the address space, or one network that was named or logged.
type Client struct {
	// Prefix is the client subnet to ask with.
	Prefix netip.Prefix
	// Exact is set if the client stands for no other network.
	Exact              bool
	Country, Continent string
	// Networks lists the prefixes of a cell that net= or the own networks define.
	Networks []netip.Prefix
	// Weight is the client's fraction of the world, or its number of logged queries.
	Weight float64
}

// Unknown is the label of clients whose country is not known.
const Unknown = "unknown"

// Weighting selects what the weight of a cell measures.
type Weighting string

const (
	// ByUsers spreads each country's Internet users evenly over its public IPv4 addresses.
	ByUsers Weighting = "users"
	// ByAddresses counts the IPv4 addresses whose country is known.
	ByAddresses Weighting = "addresses"
)

// ParseWeighting returns the Weighting with the given name.
func ParseWeighting(name string) (Weighting, error) {
	if by := Weighting(name); by == ByUsers || by == ByAddresses {
		return by, nil
	}
	return "", fmt.Errorf("weight %q is invalid: expected %s or %s", name, ByUsers, ByAddresses)
}

// Label names the client in reports.
func (c *Client) Label() string {
	switch {
	case c.Exact:
		return c.Prefix.String()
	case c.Networks != nil:
		return c.Networks[0].String()
	}
	return cmp.Or(c.Country, Unknown)
}

// ExactClient returns the client at the first address of a prefix.
func ExactClient(t *place.Table, p netip.Prefix) *Client {
	n, _ := t.Find(p.Addr())
	at := t.Place(n)
	return &Client{Prefix: p, Exact: true, Country: at.Country, Continent: at.Continent}
}

// FromLog returns the clients of each question in a log, busiest first.
func FromLog(t *place.Table, log *querylog.Log) map[Question][]*Client {
	out := map[Question][]*Client{}
	busiest := func(a, b querylog.Query) int { return cmp.Compare(b.Count, a.Count) }
	for _, x := range slices.SortedStableFunc(slices.Values(log.Queries), busiest) {
		if q, ok := questionOf(&x); ok {
			c := ExactClient(t, x.Client)
			c.Weight, out[q] = float64(x.Count), append(out[q], c)
		}
	}
	return out
}

// questionOf returns the question of a logged query. ok is false if it is invalid, or has a meta type.
func questionOf(x *querylog.Query) (q Question, ok bool) {
	name, badName := zonefile.ParseNameLower(x.Name, []byte{0})
	typ, badType := zonefile.ParseType(x.Type)
	return Question{string(name), typ}, badName == nil && badType == nil && !wire.MetaType(typ)
}

// rankingsOf returns the different rankings of the models' policies.
func rankingsOf(models ...*Model) (list []*steer.Ranking) {
	seen := map[*steer.Ranking]bool{nil: true}
	for _, m := range models {
		for z := range m.Snapshot.Zones.Each {
			if z.Steering == nil {
				continue
			}
			for _, r := range z.Steering.Rules() {
				if k := r.Ranking(); !seen[k] {
					seen[k], list = true, append(list, k)
				}
			}
		}
	}
	return list
}

// mapNets returns the prefixes in the rankings' maps, and a View whose classes number them from 1.
func mapNets(rankings []*steer.Ranking) ([]netip.Prefix, *place.View) {
	prefixes := map[netip.Prefix]uint32{}
	for _, k := range rankings {
		if k.Mapping != nil {
			maps.Insert(prefixes, k.Mapping.Prefixes)
		}
	}
	list := slices.SortedFunc(maps.Keys(prefixes), netip.Prefix.Compare)
	var four, six []place.Network
	for i, p := range list {
		n := place.Network{First: place.KeyOf(p.Addr()), Bits: uint8(p.Bits()), Place: uint32(i + 1)}
		if p.Addr().Is4() {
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
	netip.MustParsePrefix("::ffff:0:0/96"), netip.MustParsePrefix("64:ff9b::/96"),
	netip.MustParsePrefix("2001::/32"), netip.MustParsePrefix("2002::/16"),
}

// findEmbedding returns the network in embedding that has an address.
func findEmbedding(a netip.Addr) (p netip.Prefix, found bool) {
	if a.Is6() {
		for _, p := range embedding {
			if p.Contains(a) {
				return p, true
			}
		}
	}
	return p, false
}

// cellKey holds the place numbers of a cell in both tables, and the number of its net=.
type cellKey struct{ before, after, net uint32 }

// blocks calls f for prefixes that cover both address families, and each lie within one cell.
func blocks(before, after, nets *place.View, f func(netip.Prefix, cellKey)) {
	for _, at := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		var net uint32
		var sameNet netip.Prefix // most blocks lie in no net=, so one look-up serves many
		for at.IsValid() {
			p, isEmbedded := findEmbedding(at)
			if !isEmbedded {
				old, a := before.Find(at)
				now, b := old, a
				if after != before {
					now, b = after.Find(at)
				}
				if !sameNet.Contains(at) {
					var bits int
					net, bits = nets.Find(at)
					sameNet = netip.PrefixFrom(at, bits)
				}
				p = netip.PrefixFrom(at, max(a, b, sameNet.Bits())).Masked()
				f(p, cellKey{old, now, net})
			}
			at = place.LastOf(p).Addr(at.Is4()).Next()
		}
	}
}

// Cells cuts the address space by the geolocation data and the maps of two models, which may be the
// same. The heaviest cells come first.
func Cells(before, after *Model, by Weighting) (list []*Client) {
	rankings := rankingsOf(before, after)
	nets, view := mapNets(rankings)
	tables := [...]*place.Table{before.Table(), after.Table()}
	// A city database has far more places than the sites have orders.
	alike := [2]*place.View{tables[0].View(ranking.AlikePlaces(rankings, tables[0]))}
	alike[1] = alike[0]
	if tables[1] != tables[0] {
		alike[1] = tables[1].View(ranking.AlikePlaces(rankings, tables[1]))
	}
	type cell struct {
		Client
		score int // of its Prefix
	}
	known := map[cellKey]*cell{}
	var private bool
	var samePrivacy netip.Prefix
	blocks(alike[0], alike[1], view, func(p netip.Prefix, key cellKey) {
		c, a := known[key], p.Addr()
		if c == nil {
			old, now := tables[0].Place(key.before), tables[1].Place(key.after)
			c = &cell{Client: Client{Country: cmp.Or(old.Country, now.Country), Continent: cmp.Or(old.Continent, now.Continent)}}
			if key.net > 0 {
				c.Networks = nets[key.net-1 : key.net : key.net]
			} else if old.Source == place.Networks || now.Source == place.Networks {
				c.Networks = []netip.Prefix{}
			}
			known[key], list = c, append(list, &c.Client)
		}
		if c.Networks != nil && key.net == 0 {
			c.Networks = append(c.Networks, p)
		}
		// A server does not trust a private client subnet, so a cell is asked from its largest public block.
		score := 256 - p.Bits()
		if !samePrivacy.Contains(a) {
			var scope uint8
			private, scope = ranking.UseResolver(view, new(steer.ClientOf(a)))
			samePrivacy = netip.PrefixFrom(a, int(scope))
		}
		public := !private && a.IsGlobalUnicast() && !a.IsPrivate()
		if public && a.Is4() {
			score += 512
		} else if public {
			score += 256
		}
		if a.Is4() && c.Country != "" && (public || by == ByAddresses) {
			c.Weight += math.Ldexp(1, -p.Bits())
		}
		if score > c.score {
			length := place.BlockBits6
			if a.Is4() {
				length = place.BlockBits4
			}
			c.score, c.Prefix = score, netip.PrefixFrom(a, max(length, p.Bits()))
		}
	})
	if by == ByUsers {
		spreadUsers(list)
	}
	slices.SortStableFunc(list, func(a, b *Client) int { return cmp.Compare(b.Weight, a.Weight) })
	total := 0.0
	for _, c := range list {
		total += c.Weight
	}
	if total == 0 { // nobody can be located, so the first cell stands for everyone
		list[0].Weight, total = 1, 1
	}
	for _, c := range list {
		c.Weight /= total
	}
	return list
}

// spreadUsers turns the cells' weights from addresses into users.
func spreadUsers(list []*Client) {
	space := map[string]float64{}
	for _, c := range list {
		space[c.Country] += c.Weight
	}
	for _, c := range list {
		x, _ := country.Lookup(c.Country)
		if c.Weight > 0 {
			c.Weight *= x.Users / space[c.Country]
		}
	}
}
