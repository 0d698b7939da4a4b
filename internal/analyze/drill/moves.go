package drill

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"geodns/internal/analyze/forecast"
	"geodns/internal/control"
	"geodns/internal/steer"
)

// Outcome describes the answers that a group of clients gets.
type Outcome struct {
	// Sites lists each site's share of the clients, in percent. It is empty if none of
	// the name's records are returned.
	Sites []SiteShare `json:"sites"`
	// Stage is the stage of the fallback chain that produced the answer. See geodns explain.
	Stage string `json:"stage"`
	// Records is the sorted list of records that may be returned to the group's first client.
	Records []string `json:"records"`
	// Busy is set if the clients are spread over busy nodes.
	Busy bool `json:"busy,omitempty"`

	shares map[int]float64 // keyed by index in Program.Sites, or -1 for no site
}

// SiteShare is a site's share of the answers.
type SiteShare struct {
	Site    string  `json:"site"` // empty for records without a site
	Percent float64 `json:"percent"`
}

// String returns a short description of the outcome.
func (o *Outcome) String() string {
	var parts []string
	for _, s := range o.Sites {
		name := cmp.Or(s.Site, "no site")
		if len(o.Sites) > 1 {
			name = fmt.Sprintf("%s %.0f%%", name, s.Percent)
		}
		parts = append(parts, name)
	}
	text := strings.Join(parts, ", ")
	switch {
	case o.Stage == steer.Nothing.String(), o.Stage == steer.OtherFamily.String():
		return "no data"
	case o.Stage == steer.LastResort.String():
		return "the last resort"
	case o.Stage == steer.Confined.String():
		return "SERVFAIL"
	case len(o.Sites) == 0 && o.Stage == steer.Normal.String():
		return "the default CNAME"
	case o.Busy:
		text += " (" + steer.StandsBusy.String() + ")"
	case o.Stage != steer.Normal.String():
		text += " (" + control.StageText(o.Stage) + ")"
	}
	return text
}

// Move describes the answers that one group of clients gets before and after an outage.
type Move struct {
	From Outcome `json:"from"`
	To   Outcome `json:"to"`
	// Moved is true if the outage changes the group's answers.
	Moved bool `json:"moved"`
	// Percent is the group's weighted share of the name's clients. Questions is its number of
	// logged queries.
	Percent   float64 `json:"percent"`
	Questions uint64  `json:"questions,omitempty"`
	// Countries lists the clients' countries by descending weight. "" means unknown.
	Countries []string `json:"countries"`
	// Clients lists prefixes of the group: all that were logged, or a few for each country.
	Clients []string `json:"clients"`

	first   steer.Client       // first entry of Clients
	weights map[string]float64 // by country
}

// Limits on the prefixes that stand for a group of cells.
const (
	prefixesPerCountry = 4
	maxNetworks        = 256
)

// sample describes the clients of a group. Many names share it.
type sample struct {
	prefixes []string
	weights  map[string]float64 // by country
}

func (p *planner) sampleOf(g *forecast.Group) *sample {
	if s := p.samples[g]; s != nil {
		return s
	}
	s := &sample{weights: map[string]float64{}}
	listed, networks := map[string]int{}, 0
	for _, c := range g.Clients {
		s.weights[c.Country] += c.Weight
		switch {
		case c.Exact:
		case c.Networks != nil && networks < maxNetworks:
			networks++
		case listed[c.Country] < prefixesPerCountry:
			listed[c.Country]++
		default:
			continue
		}
		s.prefixes = append(s.prefixes, c.Prefix.String())
	}
	if !g.Clients[0].Exact {
		p.samples[g] = s
	}
	return s
}

// moves groups clients by outcome, and returns their weight. Groups whose answers change come first.
func (p *planner) moves(x *subject, clients *forecast.Population) (list []Move, total float64) {
	list = []Move{}
	index := map[string]int{}
	q := forecast.Question{Name: string(x.owner), Type: x.typ}
	for _, one := range forecast.Compare(p.s.before, p.s.after, clients, q) {
		from, to := x.outcome(one.From), x.outcome(one.To)
		first := one.Clients[0]
		key := from.key() + ">" + to.key()
		at, known := index[key]
		if !known {
			moved := from.key() != to.key() || !slices.Equal(from.Records, to.Records)
			if x.rule.Sticks() { // the first client gets only its own pick
				exact := &forecast.Client{Prefix: first.Prefix, Exact: true}
				from.Records = x.outcome(p.s.before.Ask(q, exact)).Records
				to.Records = x.outcome(p.s.after.Ask(q, exact)).Records
			}
			at = len(list)
			index[key] = at
			list = append(list, Move{
				From: from, To: to, Moved: moved, first: steer.ClientOf(first.Prefix.Addr()), weights: map[string]float64{},
			})
		}
		m, s := &list[at], p.sampleOf(one.Group)
		m.Percent, total = m.Percent+one.Weight, total+one.Weight
		if first.Exact {
			m.Questions += uint64(one.Weight)
		}
		m.Clients = append(m.Clients, s.prefixes...)
		for code, weight := range s.weights {
			m.weights[code] += weight
		}
	}
	for i := range list {
		m := &list[i]
		m.Percent *= 100 / max(total, forecast.Tiny)
		m.Countries, m.weights = heaviest(m.weights), nil
	}
	slices.SortStableFunc(list, func(a, b Move) int {
		return cmp.Or(cmp.Compare(boolToInt(b.Moved), boolToInt(a.Moved)), cmp.Compare(b.Percent, a.Percent))
	})
	return list, total
}

func boolToInt(yes bool) int {
	if yes {
		return 1
	}
	return 0
}

// heaviest returns the keys by descending weight.
func heaviest[W cmp.Ordered](weights map[string]W) []string {
	return slices.SortedFunc(maps.Keys(weights), func(a, b string) int {
		return cmp.Or(cmp.Compare(weights[b], weights[a]), cmp.Compare(a, b))
	})
}

// outcome sums an answer by site. It leaves out the records that are not the name's own.
func (x *subject) outcome(a forecast.Answer) Outcome {
	o := Outcome{Stage: a.Choice.Stage.String(), Records: []string{}, shares: map[int]float64{}}
	if a.Choice.Rule != x.rule { // a delegation hides the name
		o.Stage = steer.Nothing.String()
		return o
	}
	o.Busy = a.Choice.Spread
	for _, r := range a.Records {
		if r.Member >= 0 && a.Choice.Stage.HasOwnRecords() {
			o.shares[x.fates[r.Member].Site] += 100 * r.Share
			o.Records = append(o.Records, a.Choice.Members[r.Member].Name())
		}
	}
	o.Records = forecast.Distinct(o.Records)
	for site, share := range o.shares {
		if share > 0 {
			o.Sites = append(o.Sites, SiteShare{x.siteName(site), math.Round(10*share) / 10})
		}
	}
	slices.SortFunc(o.Sites, func(a, b SiteShare) int {
		return cmp.Or(cmp.Compare(b.Percent, a.Percent), cmp.Compare(a.Site, b.Site))
	})
	return o
}

// key returns a grouping key. Outcomes that look the same to the user share a key.
func (o *Outcome) key() string { return o.String() + o.Stage }
