package forecast

import (
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"weak"

	"geodns/internal/base/lists"
	"geodns/internal/resolver"
	"geodns/internal/steer"
)

// Group is a set of clients that get the same answers. The first one asks for all.
type Group struct {
	Clients []*Client
	Weight  float64
	// Countries holds the weight by country, and Networks the prefixes of the clients that have some.
	Countries map[string]float64
	Networks  []netip.Prefix
}

// ClientSet is a set of clients, and the groups into which it has been divided. It depends on no version of the zones,
// and is safe for concurrent use.
type ClientSet struct {
	Clients []*Client
	// Countries holds the weight of the clients by country.
	Countries map[string]float64

	mu      sync.Mutex
	numbers map[weak.Pointer[steer.Ranking]]rune
	groups  map[string][]*Group // by the depth and the numbers of the rankings
	// stored, if not nil, counts the clients in groups.
	stored *atomic.Int64
}

// NewClientSet returns a set of the clients.
func NewClientSet(clients []*Client) *ClientSet {
	countries := map[string]float64{}
	for _, c := range clients {
		countries[c.Country] += c.Weight
	}
	return &ClientSet{Clients: clients, Countries: countries, numbers: map[weak.Pointer[steer.Ranking]]rune{}, groups: map[string][]*Group{}}
}

// Population is a ClientSet that asks some models.
type Population struct {
	*ClientSet
	models []*Model
}

// Asking returns a Population that asks the given models, or those derived from them.
func (c *ClientSet) Asking(models ...*Model) *Population { return &Population{c, models} }

// NewPopulation is short for NewClientSet and ClientSet.Asking.
func NewPopulation(clients []*Client, models ...*Model) *Population {
	return NewClientSet(clients).Asking(models...)
}

// dependencies lists what answers have depended on.
type dependencies struct {
	// rankings has a nil entry if they have depended on the client's own network.
	rankings []*steer.Ranking
	// depth is the number of a client's best sites that mattered.
	depth int
}

// add notes what a choice among members has depended on.
func (d *dependencies) add(x *resolver.Choice, c *Client, members []steer.Member) {
	if k := x.Rule.Ranking(); k != nil {
		d.addRanking(k)
	}
	if (c.Exact && x.Rule.Sticks()) || x.Moment.Spreads(x.Rule) {
		d.addRanking(nil)
	}
	for rank := len(x.Ranked); rank > d.depth; rank-- {
		if slices.ContainsFunc(x.Candidates, func(i uint16) bool { return members[i].SiteID == x.Ranked[rank-1] }) {
			d.depth = rank
		}
	}
}

func (d *dependencies) addRanking(k *steer.Ranking) {
	d.rankings = lists.AppendNew(d.rankings, k)
}

// used returns the dependencies of all models. Versions share a ranking that has not changed.
func (p *Population) used() (all dependencies) {
	for _, m := range p.models {
		all.depth = max(all.depth, m.used.depth)
		for _, k := range m.used.rankings {
			all.addRanking(k)
		}
	}
	return all
}

// groupBy returns the groups of clients that are alike in all that d lists.
func (p *Population) groupBy(d dependencies) (list []*Group) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := []rune{rune(d.depth)}
	for _, k := range d.rankings {
		key := weak.Make(k)
		if p.numbers[key] == 0 {
			p.numbers[key] = rune(0x10000 + len(p.numbers)) // above the surrogates
		}
		id = append(id, p.numbers[key])
	}
	if list := p.groups[string(id)]; list != nil {
		return list
	}
	known := map[string]*Group{}
	var key []byte
	for _, c := range p.Clients {
		key = strconv.AppendBool(key[:0], c.Exact)
		for _, k := range d.rankings {
			if k != nil {
				key = k.AppendOrder(key, new(steer.ClientOf(c.Prefix.Addr())), d.depth, &p.models[0].scratch)
			} else {
				key = c.Prefix.AppendTo(key)
			}
		}
		g := known[string(key)]
		if g == nil {
			g = &Group{Countries: map[string]float64{}}
			known[string(key)], list = g, append(list, g)
		}
		g.Clients, g.Weight = append(g.Clients, c), g.Weight+c.Weight
		g.Networks = append(g.Networks, c.Networks...)
		if c.Networks == nil {
			g.Countries[c.Country] += c.Weight
		}
	}
	p.groups[string(id)] = list
	if p.stored != nil {
		p.stored.Add(int64(len(p.Clients)))
	}
	return list
}

// Survey calls ask for each group of clients, and returns the results. It starts again with finer
// groups whenever an answer depends on another ranking, or on a more distant site.
func Survey[T any](p *Population, ask func(*Group) T) (groups []*Group, results []T) {
	for _, m := range p.models {
		m.used = dependencies{depth: 2} // a first choice and its fallback
	}
	for first := true; first || len(results) < len(groups); first = false {
		assumed := p.used()
		groups, results = p.groupBy(assumed), results[:0]
		for _, g := range groups {
			result := ask(g)
			if d := p.used(); len(d.rankings) > len(assumed.rankings) || d.depth > assumed.depth {
				break
			}
			results = append(results, result)
		}
	}
	return groups, results
}

// Answers returns the groups of p, and what each gets from m.
func (m *Model) Answers(p *Population, q Question) ([]*Group, []Answer) {
	return Survey(p, func(g *Group) Answer { return m.Ask(q, g.Clients[0]) })
}

// Move holds what a group gets from two models.
type Move struct {
	*Group
	From, To Answer
}

// Compare returns what each group of p gets from two models, whether or not it differs.
func Compare(before, after *Model, p *Population, q Question) []Move {
	_, moves := Survey(p, func(g *Group) Move { return Move{g, before.Ask(q, g.Clients[0]), after.Ask(q, g.Clients[0])} })
	return moves
}

// Shares returns the fraction of the world's clients that each site, node or address gets.
func (m *Model) Shares(q Question, by Weighting) map[string]float64 {
	shares := map[string]float64{}
	groups, answers := m.Answers(NewPopulation(Cells(m, m, by), m), q)
	for i, g := range groups {
		for _, r := range answers[i].Records {
			shares[r.Place()] += r.Share * g.Weight
		}
	}
	return shares
}
