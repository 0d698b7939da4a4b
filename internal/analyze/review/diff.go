package review

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/analyze/forecast"
	"geodns/internal/analyze/querylog"
	"geodns/internal/base/humanize"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// Diff describes what a change does. Its JSON fields may be added but not changed.
type Diff struct {
	Zones []ZoneDiff `json:"zones"`
	// Names lists the names whose clients move or whose fallbacks change, largest move first.
	Names []NameDiff `json:"names"`
	// Addresses lists the moves within a site or node. They do not count towards Percent.
	Addresses []AddressMove `json:"-"`
	// WeighedBy is "users", "addresses" or "queries".
	WeighedBy string `json:"weighed-by"`
	// Percent is the largest share of users that one name moves, or the share of the logged queries for
	// steered names that move.
	Percent float64           `json:"moved-percent"`
	Log     *querylog.Summary `json:"log"`
	// Unresolved lists the outside targets of the added ALIAS records. Their addresses are unknown offline.
	Unresolved []string `json:"unresolved,omitempty"`
	// InService lists the aliases whose plain records begin or cease to have only the addresses in service.
	InService []InServiceChange `json:"in-service,omitempty"`
	// Notes describes those, and says what the files cannot show about the changed names that have failover=manual.
	Notes []string `json:"notes,omitempty"`
	// MayMove lists the names with failover=manual that lose a standby choice, which may be the active one.
	MayMove []string `json:"-"`
	// MayReturn lists the names that get failover=manual, and whose clients move if it returns to some of its choices.
	MayReturn []string `json:"-"`
	// Holds lists the changes that wait for a confirmation on the servers. The caller sets it.
	Holds []Hold `json:"holds,omitempty"`
	// Gaps lists the input that the comparison does not cover. The caller sets it.
	Gaps humanize.Gaps `json:"gaps,omitempty"`
}

// Hold is a change that the servers serve only after a command.
type Hold struct {
	// Zone is empty for a geolocation file.
	Zone    string `json:"zone,omitempty"`
	Reason  string `json:"reason"`
	Command string `json:"command"`
	// EachServer is true if every server needs the command, and not only the primary.
	EachServer bool `json:"each-server"`
	// Flawed is true if the change has a mistake, so that geodns pull will fail.
	Flawed bool `json:"flawed"`
}

// ZoneDiff lists the changed records of a zone.
type ZoneDiff struct {
	Zone    string   `json:"zone"`
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
	// Defaults lists the effects of changing the version of steering records.
	Defaults []DefaultDiff `json:"defaults,omitempty"`
}

// NameDiff describes the effect on one name and type.
type NameDiff struct {
	Name string `json:"name"`
	Type string `json:"type"`
	// New is set if the name had no records of the type, and nobody gets SERVFAIL now, so that nobody moves.
	New bool `json:"new"`
	// ACLChange is set if the name is a zone whose query-allow or secondaries change.
	ACLChange ACLChange `json:"audience,omitempty"`
	// Percent is the share of the name's clients that move. Queries counts its logged queries.
	Percent float64 `json:"moved-percent"`
	Queries uint64  `json:"queries,omitempty"`
	// Sites lists the sites, nodes or addresses whose share of the clients changes.
	Sites     []SiteDiff `json:"sites"`
	Moves     []Move     `json:"moves"`
	Fallbacks []Move     `json:"fallbacks"`

	addresses []AddressMove
}

// SiteDiff is a site's share of a name's clients.
type SiteDiff struct {
	Site   string  `json:"site"`
	Before float64 `json:"before-percent"`
	After  float64 `json:"after-percent"`
}

// Move describes clients whose answer changes.
type Move struct {
	// Down is the site, node or address whose failure a fallback is for, several sites separated by
	// commas, or "all".
	Down string `json:"down,omitempty"`
	From string `json:"from"`
	To   string `json:"to"`
	// Percent is the share of the name's clients that go elsewhere.
	Percent float64 `json:"percent"`
	// Everyone is set if the answer changes in this way for all clients.
	Everyone bool `json:"everyone"`
	// Countries is sorted by share. Networks lists the net= and own networks that move.
	Countries []CountryShare `json:"countries"`
	Networks  []netip.Prefix `json:"networks"`
	// Subnet is a client subnet that moves, for geodns explain.
	Subnet netip.Prefix `json:"subnet"`

	countries map[string]float64
	groups    int
	isNew     bool
	gains     string // the place that gains the most
}

// nearlyAll is the fraction of a country's clients from which it counts as moving whole.
const nearlyAll = 0.95

// CountryShare is a country's part of Move.Percent. Country is empty for clients of unknown location.
type CountryShare struct {
	Country string  `json:"country"`
	Percent float64 `json:"percent"`
	// Partly is set if a noticeable part of the country does not make this move.
	Partly bool `json:"partly,omitempty"`

	part float64 // the fraction of the country's clients
}

// PercentOfCountry returns how many of the country's own clients make the move.
func (c *CountryShare) PercentOfCountry() float64 { return percent(c.part) }

// Empty reports whether there is no difference.
func (d *Diff) Empty() bool { return len(d.Zones)+len(d.Names)+len(d.InService) == 0 }

// Version is one version of the zones.
type Version struct {
	*forecast.Model
	// Zones holds the zones as their files define them, by name.
	Zones map[string]*zone.Zone
	// Unaffected has the zones that are known to answer as in the version that this one is compared with.
	Unaffected map[wire.Domain]bool
}

// mayDiffer reports whether a question can have other answers than in old.
func (v Version) mayDiffer(old Version, q forecast.Question) bool {
	was, is := old.ZoneOf(q.Name), v.ZoneOf(q.Name)
	return was == nil || is == nil || was.Domain() != is.Domain() || !v.Unaffected[is.Domain()]
}

// Compare returns the difference between two versions. The clients are those of log, or if that is nil
// the whole world, weighted as by says.
func Compare(old, now Version, by forecast.Weighting, log *querylog.Log) *Diff {
	d := &Diff{Zones: []ZoneDiff{}, Names: []NameDiff{}, WeighedBy: string(by)}
	questions := d.compareRecords(old, now)
	before, after := old.Model, now.Model
	d.compareFollowers(before.Snapshot, after.Snapshot)
	d.keepManualSteps(before, after)
	var everyone *forecast.Population
	var logged map[forecast.Question][]*forecast.Client
	if log != nil {
		logged = forecast.FromLog(before.Table(), log)
		questions = slices.Collect(maps.Keys(logged))
		d.WeighedBy, d.Log = "queries", log.Summary()
	} else {
		for _, m := range []*forecast.Model{before, after} {
			for z := range m.Snapshot.Zones.Each {
				questions = append(questions, forecast.Steered(z)...)
			}
		}
		questions = slices.DeleteFunc(questions, func(q forecast.Question) bool { return !now.mayDiffer(old, q) })
		if len(questions) > 0 {
			everyone = forecast.NewPopulation(forecast.Cells(before, after, by), before, after)
		}
	}
	slices.SortFunc(questions, forecast.CompareQuestions)
	movedQueries := 0.0
	for _, q := range slices.Compact(questions) {
		p := everyone
		if log != nil {
			p = forecast.NewPopulation(logged[q], before, after)
		}
		n, total := compareName(before, after, p, q)
		if log == nil {
			d.Percent = max(d.Percent, n.Percent)
		} else {
			n.Queries = uint64(total)
			d.Log.Steered += n.Queries
			movedQueries += n.Percent * total
		}
		d.Addresses = append(d.Addresses, n.addresses...)
		if len(n.Moves)+len(n.Fallbacks) > 0 {
			d.Names = append(d.Names, n)
		}
	}
	if log != nil && d.Log.Steered > 0 {
		d.Percent = percent(movedQueries / float64(d.Log.Steered) / 100)
	}
	for _, n := range compareQueryACLs(old, now) {
		d.Names, d.Percent = append(d.Names, n), max(d.Percent, n.Percent)
	}
	slices.SortStableFunc(d.Names, func(a, b NameDiff) int {
		return cmp.Compare(b.Percent*float64(max(b.Queries, 1)), a.Percent*float64(max(a.Queries, 1)))
	})
	return d
}

// compareRecords fills in d.Zones. It returns questions for the changed aliases, which may lead to
// steered names.
func (d *Diff) compareRecords(before, after Version) (aliases []forecast.Question) {
	for _, name := range forecast.Distinct(slices.AppendSeq(slices.Collect(maps.Keys(before.Zones)), maps.Keys(after.Zones))) {
		old, now := before.Zones[name], after.Zones[name]
		if old == now {
			continue
		}
		var c *zone.Changeset
		if old != nil && now != nil {
			c = zone.Diff(old, now)
		} else {
			c = &zone.Changeset{Del: allRecords(old), Add: allRecords(now)}
		}
		z := cmp.Or(now, old)
		if !c.Empty() {
			d.Zones = append(d.Zones, ZoneDiff{
				Zone: name, Removed: zonefile.Lines(c.Del, math.MaxInt), Added: zonefile.Lines(c.Add, math.MaxInt),
				Defaults: compareDefaults(z, c),
			})
		}
		d.Unresolved = append(d.Unresolved, outsideTargets(after, now, c.Add)...)
		for _, rr := range slices.Concat(c.Del, c.Add) {
			if owner, ok := alias.Declaration(z, &rr); ok {
				aliases = append(aliases, forecast.Question{Name: string(owner) + string(z.Apex()), Type: wire.TypeA})
			}
			if rr.Type == wire.TypeCNAME {
				aliases = append(aliases, forecast.Question{Name: string(wire.AppendLower(nil, rr.Owner)), Type: wire.TypeA})
			}
		}
	}
	d.Unresolved = forecast.Distinct(d.Unresolved)
	return slices.DeleteFunc(aliases, func(q forecast.Question) bool { // those that are steered are compared anyway
		_, old := before.Snapshot.Rules([]byte(q.Name))
		_, now := after.Snapshot.Rules([]byte(q.Name))
		return old != nil || now != nil
	})
}

// outsideTargets returns the hosts outside v that the ALIAS records among z's added records lead to.
func outsideTargets(v Version, z *zone.Zone, added []wire.RR) (hosts []string) {
	for _, rr := range added {
		owner, ok := alias.Declaration(z, &rr)
		if !ok {
			continue
		}
		served := v.ZoneOf(string(z.Apex()))
		if served == nil {
			break
		}
		found, _ := alias.Notes(served.Zone, owner)
		for _, f := range found {
			if f.Outside {
				hosts = append(hosts, f.Host().String())
			}
		}
	}
	return hosts
}

func allRecords(z *zone.Zone) (list []wire.RR) {
	if z != nil {
		z.Each(func(owner []byte, s *zone.RRset) bool {
			list = s.AppendTo(list, slices.Clone(owner))
			return true
		})
	}
	return list
}

// change is a pair of answers that differ, or the pair with everything up.
type change struct {
	down     string
	from, to forecast.Answer
	moved    float64 // the fraction of the clients that go elsewhere
}

// maxFailures limits the places of one answer whose failure is simulated.
const maxFailures = 8

// changes returns a client's answers with everything up, and then the fallbacks that differ in
// another way.
func changes(before, after *forecast.Model, q forecast.Question, c *forecast.Client) []change {
	compare := func(down string) change {
		o := forecast.Outage{Down: down}
		x := change{down: down, from: before.With(o).Ask(q, c), to: after.With(o).Ask(q, c)}
		// Neither a renamed site nor a renumbered one moves its clients.
		if x.moved = distance(x.from, x.to, func(r *forecast.Record) string { return r.Data }); x.moved > 0 {
			markReassigned(before, q, &x)
			x.moved = min(x.moved, distance(x.from, x.to, (*forecast.Record).Place))
		}
		return x
	}
	usual := compare("")
	list := []change{usual}
	kept := usual.to.Places()
	if (!usual.from.Steered && !usual.to.Steered) || usual.isNew() {
		return list
	}
	kept = slices.DeleteFunc(usual.from.Places(), func(p string) bool { return !slices.Contains(kept, p) })
	kept = kept[:min(len(kept), maxFailures)]
	// only=yes takes effect when all of its sites are down.
	for _, a := range [...]forecast.Answer{usual.from, usual.to} {
		if down := strings.Join(forecast.Distinct(a.Confined), ","); down != "" && !slices.Contains(kept, down) {
			kept = append(kept, down)
		}
	}
	for _, down := range append(kept, forecast.AllSites) {
		x := compare(down)
		repeats := func(o change) bool {
			return (o.down == "" || down == forecast.AllSites) && o.from.String() == x.from.String() && o.to.String() == x.to.String()
		}
		if x.moved > 0 && !slices.ContainsFunc(list, repeats) {
			list = append(list, x)
		}
	}
	return list
}

// markReassigned renames the site of each new address that belonged to another site, because its
// clients move although the site's name stays.
func markReassigned(before *forecast.Model, q forecast.Question, x *change) {
	p, places := before.ZoneOf(q.Name).Program(), x.from.Places()
	for i := range x.to.Records {
		r := &x.to.Records[i]
		if addr, err := netip.ParseAddr(r.Data); err == nil && p != nil && slices.Contains(places, r.Site) {
			if was := p.SiteAt(addr); was >= 0 && p.Sites[was].Name != r.Site {
				r.Site += " (was " + p.Sites[was].Name + ")"
			}
		}
	}
}

// isNew reports whether the clients had no records to move away from, and are no worse off now.
func (x *change) isNew() bool {
	const servfail = "SERVFAIL"
	hadNoRecords := x.from.Is(forecast.NXDomain, forecast.NoData, forecast.Refused, forecast.Referral)
	return !x.from.Steered && (x.from.Is(servfail) || (hadNoRecords && !x.to.Is(servfail)))
}

// distance returns the smallest fraction of clients that must move to turn one answer into another.
func distance(from, to forecast.Answer, key func(*forecast.Record) string) (sum float64) {
	if slices.EqualFunc(from.Records, to.Records, func(a, b forecast.Record) bool { return a.Share == b.Share && key(&a) == key(&b) }) {
		return 0
	}
	after := to.Shares(key)
	for k, share := range from.Shares(key) {
		if lost := share - after[k]; lost > forecast.Tiny {
			sum += lost
		}
	}
	return sum
}

// percent converts a fraction, and drops the errors of summing it.
func percent(fraction float64) float64 { return math.Round(fraction*1e10) / 1e8 }

// compareName returns the effect on one question, and the weight of the clients for which it is steered.
func compareName(before, after *forecast.Model, p *forecast.Population, q forecast.Question) (n NameDiff, total float64) {
	n = NameDiff{
		Name: wire.NameString([]byte(q.Name)), Type: wire.TypeString(q.Type), Sites: []SiteDiff{}, Moves: []Move{}, Fallbacks: []Move{},
	}
	groups, results := forecast.Survey(p, func(g *forecast.Group) []change { return changes(before, after, q, g.Clients[0]) })
	type key struct{ down, from, to string }
	moves, loads := map[key]*Move{}, map[string][2]float64{}
	var order []*Move
	existed := false
	for i, g := range groups {
		usual := &results[i][0]
		if !usual.from.Steered && !usual.to.Steered {
			continue
		}
		total += g.Weight
		existed = existed || !usual.isNew()
		n.New = !existed
		n.addresses = addAddressMoves(n.addresses, q, usual)
		for side, a := range [...]forecast.Answer{usual.from, usual.to} {
			for _, r := range a.Records {
				load := loads[r.Place()]
				load[side] += r.Share * g.Weight
				loads[r.Place()] = load
			}
		}
		for _, x := range results[i] {
			if x.moved == 0 {
				continue
			}
			k := key{x.down, x.from.String(), x.to.String()}
			m := moves[k]
			if m == nil {
				m = &Move{
					Down: k.down, From: k.from, To: k.to, Subnet: g.Clients[0].Prefix, Networks: []netip.Prefix{},
					countries: map[string]float64{}, gains: x.gains(),
				}
				moves[k] = m
				order = append(order, m)
				m.isNew = x.isNew()
			}
			m.Percent += g.Weight * x.moved
			m.Networks = append(m.Networks, g.Networks...)
			m.groups++
			m.Everyone = m.groups == len(groups) && !g.Clients[0].Exact
			for code, weight := range g.Countries {
				m.countries[code] += weight * x.moved
			}
		}
	}
	n.summarise(order, loads, max(total, forecast.Tiny), p.Countries)
	return n, total
}

// gains returns the place whose share grows the most.
func (x *change) gains() string {
	before, after := x.from.Shares((*forecast.Record).Place), x.to.Shares((*forecast.Record).Place)
	return slices.MaxFunc(x.to.Places(), func(a, b string) int { return cmp.Compare(after[a]-before[a], after[b]-before[b]) })
}

// summarise adds the moves and the loads of the places to n, as shares of total.
func (n *NameDiff) summarise(moves []*Move, loads map[string][2]float64, total float64, countries map[string]float64) {
	slices.SortStableFunc(moves, func(a, b *Move) int { return cmp.Compare(b.Percent, a.Percent) })
	moved := 0.0
	for _, m := range moves {
		m.Countries = make([]CountryShare, 0, len(m.countries))
		for code, weight := range m.countries {
			part := weight / countries[code]
			m.Countries = append(m.Countries, CountryShare{code, percent(weight / total), part < nearlyAll, part})
		}
		slices.SortFunc(m.Countries, func(a, b CountryShare) int {
			return cmp.Or(cmp.Compare(b.Percent, a.Percent), cmp.Compare(a.Country, b.Country))
		})
		slices.SortFunc(m.Networks, netip.Prefix.Compare)
		weight := m.Percent
		m.Percent, m.Networks = percent(weight/total), slices.Compact(m.Networks)
		if m.Down != "" {
			n.Fallbacks = append(n.Fallbacks, *m)
		} else if n.Moves = append(n.Moves, *m); !m.isNew {
			moved += weight
		}
	}
	n.Percent = percent(moved / total)
	for _, place := range slices.Sorted(maps.Keys(loads)) {
		if s := (SiteDiff{place, percent(loads[place][0] / total), percent(loads[place][1] / total)}); s.Before != s.After &&
			len(n.Moves) > 0 && !n.New {
			n.Sites = append(n.Sites, s)
		}
	}
}
