package drill

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// Outcome describes the answers that a group of clients gets.
type Outcome struct {
	// Sites lists how often each site comes first in an answer, in percent. It is empty if none of
	// the name's records are returned.
	Sites []SiteShare `json:"sites"`
	// Stage is the stage of the fallback chain that produced the answer. See geodns explain.
	Stage string `json:"stage"`
	// Records is the sorted list of records that may be returned to the group's first client.
	Records []string `json:"records"`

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
		name := s.Site
		if name == "" {
			name = "no site"
		}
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
	case o.Stage != steer.Normal.String():
		text += " (" + o.Stage + ")"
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
	// Clients lists the sampled prefixes.
	Clients []string `json:"clients"`

	first steer.Client // first entry of Clients
}

// Sample sizes for random choices.
const (
	draws       = 1024
	recordDraws = 64 // enough to list the possible records
)

func draw(i int) uint64 { return uint64(i+1) * 0x9e3779b97f4a7c15 }

// forecaster predicts answers by running the real steering code.
type forecaster struct {
	s       *scene
	chooser *steer.Chooser
}

// moves groups clients by outcome. Groups whose answers change come first.
func (f *forecaster) moves(x *subject, clients []Client) []Move {
	var list []*Move
	groups := map[string]*Move{}
	weights := map[*Move]map[string]float64{}
	var from, to Outcome
	total := 0.0
	for i := range clients {
		c := &clients[i]
		if i == 0 || x.rule.Depends() {
			from, to = f.outcome(x, x.before, f.s.before, c), f.outcome(x, x.after, f.s.after, c)
		}
		key := from.key() + ">" + to.key()
		m := groups[key]
		if m == nil {
			m = &Move{first: c.at, From: from, To: to, Moved: from.key() != to.key()}
			m.From.Records, m.To.Records = f.records(x, x.before, f.s.before, c), f.records(x, x.after, f.s.after, c)
			m.Moved = m.Moved || !slices.Equal(m.From.Records, m.To.Records)
			groups[key], weights[m] = m, map[string]float64{}
			list = append(list, m)
		}
		m.Percent += c.Weight
		m.Questions += c.Questions
		m.Clients = append(m.Clients, c.Prefix)
		weights[m][c.Country] += c.Weight
		total += c.Weight
	}
	out := make([]Move, len(list))
	for i, m := range list {
		if total > 0 {
			m.Percent *= 100 / total
		}
		m.Countries = heaviest(weights[m])
		out[i] = *m
	}
	slices.SortStableFunc(out, func(a, b Move) int {
		if a.Moved != b.Moved {
			return cmp.Compare(boolToInt(b.Moved), boolToInt(a.Moved))
		}
		return cmp.Compare(b.Percent, a.Percent)
	})
	return out
}

func boolToInt(yes bool) int {
	if yes {
		return 1
	}
	return 0
}

// heaviest returns the keys by descending weight.
func heaviest(weights map[string]float64) []string {
	out := []string{}
	for code := range weights {
		out = append(out, code)
	}
	slices.SortFunc(out, func(a, b string) int {
		return cmp.Or(cmp.Compare(weights[b], weights[a]), cmp.Compare(a, b))
	})
	return out
}

func (x *subject) family() steer.Family {
	if x.typ == wire.TypeAAAA {
		return steer.V6
	}
	return steer.V4
}

// choose returns the choice for the i-th draw, and whether it has any of the rule's members.
func (f *forecaster) choose(x *subject, m *steer.Inputs, i int) (res steer.Result, chosen bool) {
	m.Draw = draw(i)
	f.chooser.Reset()
	if x.rule.Kind() == steer.Aliases {
		_, res = f.chooser.Alias(m, x.rule, nil)
		return res, res.Stage < steer.LastResort && res.Pick != nil
	}
	res = f.chooser.Address(m, x.rule, x.family(), nil)
	return res, res.Stage < steer.LastResort
}

func (f *forecaster) outcome(x *subject, b *steer.LiveProgram, v *health.Verdicts, c *Client) (o Outcome) {
	m := steer.Inputs{LiveProgram: b, Verdicts: v, Client: c.at}
	o.shares = map[int]float64{}
	n := draws
	for i := 0; i < n; i++ {
		res, chosen := f.choose(x, &m, i)
		o.Stage = res.Stage.String()
		switch {
		case !chosen:
			return o
		case res.Site != steer.NoSite:
			o.shares[b.SiteOf(x.rule, res.Site)] = 100
			return o.named(x)
		case x.rule.Sticks():
			n = 1 // the choice is not random
		}
		first := res.First
		if res.Pick != nil {
			first = int(res.Pick[0])
		}
		o.shares[x.fates[first].Site] += 100 / float64(n)
	}
	return o.named(x)
}

func (o Outcome) named(x *subject) Outcome {
	for site, share := range o.shares {
		o.Sites = append(o.Sites, SiteShare{x.siteName(site), math.Round(10*share) / 10})
	}
	slices.SortFunc(o.Sites, func(a, b SiteShare) int {
		return cmp.Or(cmp.Compare(b.Percent, a.Percent), cmp.Compare(a.Site, b.Site))
	})
	return o
}

// key returns a grouping key. Outcomes that look the same to the user share a key.
func (o *Outcome) key() string { return o.String() + o.Stage }

// records returns every record a client may receive.
func (f *forecaster) records(x *subject, b *steer.LiveProgram, v *health.Verdicts, c *Client) []string {
	m := steer.Inputs{LiveProgram: b, Verdicts: v, Client: c.at}
	members := m.Members(x.rule, x.family())
	out := []string{}
	for i := range recordDraws {
		switch res, chosen := f.choose(x, &m, i); {
		case !chosen:
			return out
		case res.Pick == nil:
			for j := range members {
				out = append(out, members[j].Name)
			}
		default:
			for _, j := range res.Pick {
				out = append(out, members[j].Name)
			}
		}
		slices.Sort(out)
		out = slices.Compact(out)
	}
	return out
}
