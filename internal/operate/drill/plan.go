package drill

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/place"
	"geodns/internal/resolver"
	"geodns/internal/steer"
)

// Plan is the forecast of a site outage. Scripts read its JSON form, so fields may be added but not
// changed.
type Plan struct {
	Site string `json:"site"`
	Zone string `json:"zone"` // empty for all zones
	// Zones lists the zones that declare the site, and Nets lists its prefixes.
	Zones []string `json:"zones"`
	Nets  []string `json:"nets"`
	// Source is "server" if the forecast comes from a running server, or "files" if it comes from
	// zone files.
	Source string    `json:"source"`
	At     time.Time `json:"at"`
	// Targets counts the probed targets that would become unreachable.
	Targets int `json:"targets"`
	// Names lists up to MaxNames affected or requested names, worst first. NamesAll is the count
	// before truncation.
	Names    []Name `json:"names"`
	NamesAll int    `json:"names-all"`
	// Lost counts names that lose their last live node. Unnoticed counts names with unchecked
	// records at the site. Unaffected counts steered names with no records there.
	Lost       int `json:"lost"`
	Unnoticed  int `json:"unnoticed"`
	Unaffected int `json:"unaffected"`
	// Undrained lists the site's addresses that the plan omits, with reasons.
	Undrained []string `json:"undrained,omitempty"`
	// Sites is each site's load before and after the outage.
	Sites []Load `json:"sites"`
	// PerSecond is the query rate used to compute loads, or 0 if unknown. RateOf describes its
	// source.
	PerSecond float64 `json:"per-second"`
	RateOf    string  `json:"rate-of"`
	// Weighed describes how clients are weighted.
	Weighed string   `json:"weighed-by"`
	Worst   Converge `json:"worst"`
	Log     *Summary `json:"log"` // null without a query log
}

// MaxNames is the maximum number of names in a Plan.
const MaxNames = 1000

// Summary holds the totals for a query log.
type Summary struct {
	Questions uint64 `json:"questions"`
	// Steered counts the queries for steered names.
	Steered uint64 `json:"steered"`
	Skipped uint64 `json:"skipped"`
	Why     string `json:"why"`
	LeftOut uint64 `json:"left-out"`
}

// Name is the forecast for one steered name and type.
type Name struct {
	Zone   string `json:"zone"`
	Name   string `json:"name"`
	Type   string `json:"type"`
	Policy string `json:"policy"`
	Before Count  `json:"before"`
	After  Count  `json:"after"`
	// At counts the records at the site. Unnoticed counts those without a check, which stay in
	// answers.
	At        int `json:"at-site"`
	Unnoticed int `json:"unnoticed"`
	// Lost is true if the name loses its last live node, at least for the clients of an only=yes. Then
	// describes the fallback answer, and is empty if a node stays live.
	Lost bool   `json:"lost"`
	Then string `json:"then"`
	// Stranded lists the sites that only=yes would keep some clients at, without a live record.
	Stranded []string `json:"stranded,omitempty"`
	// Moves describes the effect on clients, except for MX and SRV.
	Moves    []Move   `json:"moves"`
	Converge Converge `json:"converge"`

	x *subject
}

// Count holds the number of records available for a name.
type Count struct {
	Live  int    `json:"live"` // excludes drained records
	All   int    `json:"all"`
	Stage string `json:"stage"`
}

// Converge is the worst-case time from the start of an outage until no client is sent to the site.
type Converge struct {
	Name string `json:"name"`
	// Server is the time until no answer points to the site, in seconds: fall x every + timeout +
	// 0.1. TTL is how long resolvers may cache the last such answer.
	Server float64 `json:"server-seconds"`
	TTL    uint32  `json:"ttl"`
	Total  float64 `json:"total-seconds"`
}

// Load is a site's share of the answers.
type Load struct {
	Site string `json:"site"` // empty for records without a site
	Zone string `json:"zone"`
	Lost bool   `json:"lost"`
	// Before and After are percentages of the answers for the Plan's names.
	Before float64 `json:"before-percent"`
	After  float64 `json:"after-percent"`
	// RateBefore and RateAfter are in answers per second, or 0 if the rate is unknown.
	RateBefore float64 `json:"before-per-second"`
	RateAfter  float64 `json:"after-per-second"`
	// Capacity is the declared capacity, or 0. Over is true if the load would exceed it.
	Capacity uint64 `json:"capacity"`
	Over     bool   `json:"over"`
}

// Options holds the inputs for a Plan.
type Options struct {
	Input
	Site Site
	// Names lists names to include in addition to the affected ones.
	Names []string
	// Table is the geolocation table, or nil.
	Table *place.Table
	// PerSecond is the measured total query rate, or 0 if unknown.
	PerSecond float64
	// Log is a query log to take the clients from. If it is nil, sample clients from every country
	// are used.
	Log *Log
}

// Make forecasts the loss of a site.
func Make(o *Options) (*Plan, error) {
	wanted, err := filter(o.Names)
	if err != nil {
		return nil, err
	}
	s, err := newScene(&o.Input, o.Site, o.Log != nil || len(o.Names) > 0)
	if err != nil {
		return nil, err
	}
	p := &planner{o: o, s: s, f: forecaster{s, steer.NewChooser()}, loads: loads{}}
	p.plan = &Plan{
		Site: o.Site.Name, Zone: o.Site.Zone, Zones: []string{}, Nets: []string{}, At: o.Now, Targets: s.targets,
		Names: []Name{}, Sites: []Load{}, PerSecond: o.PerSecond, RateOf: "measured at this server",
		Weighed: "address count per country",
	}
	p.declared()
	clients := worldClients(o.Table)
	if len(clients) == 0 {
		clients = []Client{{Prefix: "0.0.0.0/0", Weight: 1, at: steer.Client{V4: true}}}
	}
	var logged map[asked][]Client
	if o.Log != nil {
		logged = p.readLog()
	}
	p.names(s.subjects(wanted), clients, logged)
	p.plan.Unaffected = s.unaffected
	p.plan.Sites = p.loads.list(p.plan.PerSecond)
	if p.plan.PerSecond == 0 {
		p.plan.RateOf = ""
	}
	return p.plan, nil
}

// filter returns a predicate that matches the given names.
func filter(names []string) (func(*subject) bool, error) {
	set := map[string]bool{}
	for _, text := range names {
		n, err := zonefile.ParseName(text, []byte{0})
		if err != nil {
			return nil, fmt.Errorf("%q is not a valid domain name: %w", text, err)
		}
		set[strings.ToLower(wire.NameString(n))] = true
	}
	return func(x *subject) bool { return set[x.name()] }, nil
}

type planner struct {
	o     *Options
	s     *scene
	f     forecaster
	plan  *Plan
	loads loads
}

// declared adds the site's networks, and the zones that declare it, to the plan.
func (p *planner) declared() {
	for _, st := range p.s.zones {
		for i, lost := range st.loss.Sites {
			if !lost {
				continue
			}
			x := &st.before.Sites[i]
			p.plan.Zones = addNew(p.plan.Zones, x.Zone)
			for _, n := range x.Nets {
				p.plan.Nets = addNew(p.plan.Nets, n.String())
			}
		}
	}
}

func addNew(list []string, one string) []string {
	if slices.Contains(list, one) {
		return list
	}
	return append(list, one)
}

// names adds the per-name forecasts to the plan and accumulates the site loads.
func (p *planner) names(subjects []*subject, clients []Client, logged map[asked][]Client) {
	list := make([]Name, len(subjects))
	for i, x := range subjects {
		list[i] = p.name(x)
	}
	order := make([]int, len(list))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(list[a].rank(), list[b].rank()) })
	asks := 0 // number of names that count towards site load
	for _, i := range order[:min(len(order), MaxNames)] {
		if subjects[i].rule.Kind() != steer.Targets {
			asks++
		}
	}
	for n, i := range order {
		x, one := subjects[i], &list[i]
		p.count(one)
		if n >= MaxNames && logged == nil {
			continue
		}
		if x.rule.Kind() != steer.Targets {
			who, weight := withNets(clients, x.rule), 1/float64(asks)
			if logged != nil {
				who = logged[asked{x.rule, x.typ}]
				weight = 0
				for j := range who {
					weight += who[j].Weight
				}
			}
			one.Moves = p.f.moves(x, who)
			p.loads.add(x, one.Moves, weight)
		}
		if n < MaxNames {
			p.plan.Names = append(p.plan.Names, *one)
		}
	}
	p.plan.NamesAll = len(list)
	if logged != nil {
		p.others(subjects, logged)
	}
}

// others adds the logged queries for unaffected names to each site's load.
func (p *planner) others(subjects []*subject, logged map[asked][]Client) {
	for _, x := range subjects {
		delete(logged, asked{x.rule, x.typ})
	}
	for _, st := range p.s.zones {
		for _, r := range st.before.Rules() {
			for _, t := range typesOf(r) {
				who := logged[asked{r, t}]
				if len(who) == 0 || r.Kind() == steer.Targets {
					continue
				}
				x, weight := st.subject(r, t), 0.0
				for j := range who {
					weight += who[j].Weight
				}
				p.loads.add(x, p.f.moves(x, who), weight)
			}
		}
	}
}

// rank returns a sort key that puts the worst-affected names first.
func (n *Name) rank() int {
	switch {
	case n.Lost:
		return 0
	case n.Then != "" && n.At > 0:
		return 1
	case n.Unnoticed > 0:
		return 2
	case n.At > 0:
		return 3
	}
	return 4
}

func (p *planner) count(n *Name) {
	if n.Lost {
		p.plan.Lost++
	}
	if n.Unnoticed > 0 {
		p.plan.Unnoticed++
	}
	if n.Converge.Total > p.plan.Worst.Total {
		p.plan.Worst = n.Converge
	}
}

// name builds the forecast for one steered name, except for the per-client results in Moves.
func (p *planner) name(x *subject) Name {
	before, after := x.census(p.s, p.f.chooser)
	n := Name{
		x: x, Zone: wire.NameString(x.served.Apex()), Name: x.name(), Type: wire.TypeString(x.typ), Policy: x.rule.PolicyName(),
		Before: countOf(&before), After: countOf(&after), Moves: []Move{},
	}
	n.At, n.Unnoticed = x.at()
	n.Lost = after.Loses(&before)
	if after.Live == 0 && (x.typ != wire.TypeCNAME || after.Stage != steer.Normal) {
		n.Then = describeFallback(x.rule.Spec, &after)
	} else if n.Stranded = after.Stranded; n.Stranded != nil {
		n.Then = "they get no other site"
	}
	n.Converge = x.converge(n.Name + " " + n.Type)
	return n
}

func countOf(c *steer.Census) Count { return Count{Live: c.Live, All: c.All, Stage: c.Stage.String()} }

// describeFallback describes how a name with no live records is answered, according to its empty= setting.
func describeFallback(spec *steertxt.Steer, c *steer.Census) string {
	switch {
	case c.Stage == steer.Nothing:
		return "the answer is empty (empty=none)"
	case c.Stage == steer.OtherFamily:
		return "the answer is empty: the active failover target only has records of the other address family"
	case c.Stage == steer.LastResort:
		return "the fallback addresses are served (empty=)"
	case spec.Empty == steertxt.EmptyHold:
		return "the last answer is still served (empty=hold)"
	case c.Stage == steer.AsIfUndrained:
		return "all records are served as if they were live, even drained ones (empty=all)"
	}
	return "all records are served as if they were live (empty=all)"
}

// converge returns the worst-case time until all cached answers that point to the failed site have
// expired.
func (x *subject) converge(name string) Converge {
	c := Converge{Name: name}
	within := time.Duration(0)
	for i := range x.fates {
		if f := &x.fates[i]; f.Noticed {
			within = max(within, f.Within)
		}
	}
	if within == 0 {
		return c
	}
	_, ttl := x.records()
	c.Server, c.TTL = within.Seconds(), x.rule.TTL(ttl, false)
	c.Total = c.Server + float64(c.TTL)
	return c
}

// asked is a map key that groups logged queries by steering rule and record type.
type asked struct {
	rule *steer.Rule
	typ  wire.Type
}

// readLog resolves the logged queries and returns the clients of each steered name, weighted by
// their share of all steered queries.
func (p *planner) readLog() map[asked][]Client {
	l := p.o.Log
	sum := &Summary{Questions: l.Lines, Skipped: l.Skipped, Why: l.Why, LeftOut: l.LeftOut}
	p.plan.Log, p.plan.Weighed = sum, "the queries in the log"
	type question struct{ name, typ string }
	known := map[question]asked{}
	out := map[asked][]Client{}
	var q prober
	for i := range l.Queries {
		x := &l.Queries[i]
		a, ok := known[question{x.Name, x.Type}]
		if !ok {
			a = q.rule(p.o, x)
			known[question{x.Name, x.Type}] = a
		}
		if a.rule == nil {
			continue
		}
		sum.Steered += x.Count
		c := Client{Prefix: x.Client.String(), Questions: x.Count, at: steer.ClientOf(x.Client.Addr())}
		if p.o.Table != nil {
			n, _ := p.o.Table.Find(x.Client.Addr())
			at := p.o.Table.Place(n)
			c.Country, c.City = at.Country, at.City
		}
		out[a] = append(out[a], c)
	}
	for _, list := range out {
		for i := range list {
			list[i].Weight = float64(list[i].Questions) / float64(max(sum.Steered, 1))
		}
	}
	part := float64(sum.Steered) / float64(max(l.Lines, 1))
	if r := l.rate(); r > 0 {
		p.plan.PerSecond, p.plan.RateOf = r*part, "from the log"
	} else {
		p.plan.PerSecond *= part
	}
	return out
}

// prober holds reusable resolver state.
type prober struct {
	resolver resolver.Resolver
	query    wire.Query
	reply    *wire.Reply
}

// rule returns the last rule applied when resolving a logged query.
func (q *prober) rule(o *Options, x *Query) (a asked) {
	name, err := zonefile.ParseName(x.Name, []byte{0})
	if err != nil {
		return a
	}
	t, err := zonefile.ParseType(x.Type)
	if err != nil || !q.query.SetQuestion(name, t, wire.ClassIN) {
		return a
	}
	if q.reply == nil {
		q.reply = wire.NewReply()
	}
	var trace resolver.Trace
	q.resolver.Resolve(o.World, &q.query, resolver.Request{Source: steer.ClientOf(x.Client.Addr()), Trace: &trace}, q.reply)
	for i := range trace.Choices {
		if c := &trace.Choices[i]; c.Use == resolver.ForAnswer && (c.Type == t || c.Type == wire.TypeCNAME) {
			a = asked{c.Rule, c.Type}
		}
	}
	return a
}

// loads accumulates the answers per site.
type loads map[loadKey]*Load

type loadKey struct{ site, zone string }

func (l loads) add(x *subject, moves []Move, weight float64) {
	for i := range moves {
		m := &moves[i]
		for _, side := range [...]struct {
			o     *Outcome
			after bool
		}{{&m.From, false}, {&m.To, true}} {
			for site, share := range side.o.shares {
				part := weight * m.Percent / 100 * share
				one := l.at(x, site)
				if side.after {
					one.After += part
				} else {
					one.Before += part
				}
			}
		}
	}
}

func (l loads) at(x *subject, site int) *Load {
	k := loadKey{}
	if site >= 0 {
		k = loadKey{x.before.Sites[site].Name, x.before.Sites[site].Zone}
	}
	if l[k] == nil {
		l[k] = &Load{Site: k.site, Zone: k.zone}
		if site >= 0 {
			l[k].Capacity, l[k].Lost = x.before.Sites[site].Capacity, x.loss.Sites[site]
		}
	}
	return l[k]
}

// list returns the sites by descending load after the outage.
func (l loads) list(perSecond float64) []Load {
	out := []Load{}
	for _, one := range l {
		one.RateBefore, one.RateAfter = one.Before/100*perSecond, one.After/100*perSecond
		one.Over = one.Capacity > 0 && one.RateAfter > float64(one.Capacity)
		out = append(out, *one)
	}
	slices.SortFunc(out, func(a, b Load) int {
		return cmp.Or(cmp.Compare(b.After, a.After), cmp.Compare(b.Before, a.Before), cmp.Compare(a.Site, b.Site), cmp.Compare(a.Zone, b.Zone))
	})
	return out
}
