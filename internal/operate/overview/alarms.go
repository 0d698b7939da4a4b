package overview

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/operate/cached"
	"geodns/internal/steer"
	"geodns/internal/steer/advice"
	"geodns/internal/steer/world"
)

// Alarms finds lost steering and empty names, and counts the nodes of sites and zones. It caches its results, because every scrape needs
// them. The zero value is ready to use.
type Alarms struct {
	mu       sync.Mutex
	lost     world.Summaries[[]lostZone]
	suspects world.Summaries[suspects]

	inventory atomic.Pointer[takenInventory]
	routine   Routine
}

type lostZone struct {
	apex       []byte
	lost, slip string
}

// Unsteered lists the zones that are not steered as their records intend, sorted by name. fromFiles
// holds the ones that were found while reading files.
func (a *Alarms) Unsteered(w *world.World, fromFiles []control.Unsteered, transferred func(apex []byte) bool) []control.Unsteered {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := append([]control.Unsteered{}, fromFiles...)
	for zones := range a.lost.Each(w.Zones, addLost) {
		for _, z := range *zones {
			if z.lost != "" || transferred(z.apex) {
				name := wire.NameString(z.apex)
				list = append(list, control.Unsteered{
					Zone: name, Reason: "zone " + name + ": steering does not work as written: " + cmp.Or(z.lost, z.slip),
				})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b control.Unsteered) int { return cmp.Compare(a.Zone, b.Zone) })
	return slices.CompactFunc(list, func(a, b control.Unsteered) bool { return a.Zone == b.Zone })
}

func addLost(list *[]lostZone, s *world.Served) {
	if s.Zone == nil {
		return
	}
	var p *steer.Program
	if s.Steering != nil {
		p = s.Steering.Program
	}
	if z := (lostZone{s.Apex(), advice.WhyUnsteered(s.Zone, p), advice.LikelyMistake(s.Zone, p)}); z.lost != "" || z.slip != "" {
		*list = append(*list, z)
	}
}

// With more than fewNames steered names, an Inventory is reused for inventoryReused, unless the World changes.
// With more than manyNames, it is reused even then.
const (
	fewNames        = 300
	manyNames       = 20_000
	inventoryReused = time.Minute
)

// EmptyName is a steered name or an ALIAS that has lost its last address, or its last MX or SRV record.
type EmptyName struct {
	cached.Gap
	// Pool is the name in wire form if its policy chooses among hosts, or else nil.
	Pool []byte
	// hosts lists the names that it had its addresses from, in wire form.
	hosts [][]byte
	// loss is zero if the ledger does not know it.
	loss cached.Loss
}

// suspects holds the names of some zones that may be empty.
type suspects struct {
	gaps           []cached.Gap
	aliases, pools []EmptyName
}

func (x *suspects) add(s *world.Served) {
	p := s.Program()
	if p == nil {
		return
	}
	for g := range cached.GapsOf(s) {
		x.gaps = append(x.gaps, g)
	}
	gapAt := func(owner []byte) cached.Gap {
		return cached.Gap{Zone: wire.NameString(s.Apex()), Name: wire.NameString(slices.Concat(owner, s.Apex())), Type: wire.TypeA}
	}
	for _, owner := range p.EmptiedAliases() {
		n := EmptyName{Gap: gapAt(owner)}
		found, _ := alias.Notes(s.Zone, owner)
		for _, f := range found {
			n.hosts = append(n.hosts, []byte(f.Host()))
		}
		x.aliases = append(x.aliases, n)
	}
	for _, r := range p.Rules() {
		if hosts := r.PoolHosts(); hosts != nil {
			x.pools = append(x.pools, EmptyName{Gap: gapAt(r.Owner), Pool: slices.Concat(r.Owner, s.Apex()), hosts: hosts})
		}
	}
}

// EmptyNames lists the empty names, sorted. A policy that is not known to have had a record is not among them.
func (a *Alarms) EmptyNames(w *world.World, ledger *cached.Ledger) (list []EmptyName) {
	a.mu.Lock()
	defer a.mu.Unlock()
	mayHaveAddress := func(host []byte) bool { return !w.LacksAddress(host) }
	gaps := map[cached.Gap]bool{}
	for x := range a.suspects.Each(w.Zones, (*suspects).add) {
		list = append(list, x.aliases...)
		list = append(list, where(x.pools, func(n EmptyName) bool { return !slices.ContainsFunc(n.hosts, mayHaveAddress) })...)
		for _, g := range x.gaps {
			gaps[g] = true
		}
	}
	for _, n := range list {
		gaps[n.Gap] = true
	}
	losses := ledger.Losses(gaps)
	for i, n := range list {
		list[i].loss = losses[n.Gap]
		delete(losses, n.Gap)
	}
	for g, loss := range losses {
		list = append(list, EmptyName{Gap: g, loss: loss})
	}
	slices.SortFunc(list, func(a, b EmptyName) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type)) })
	return list
}

// String returns the name for a sentence.
func (n EmptyName) String() string { return short(n.Name) }

// asFailed is like name.asFailed, so that a type that was dead before does not seem to recover.
func (n EmptyName) asFailed() []string {
	types := slices.Sorted(slices.Values(n.loss.Types))
	switch {
	case n.Pool != nil:
		types = []wire.Type{wire.TypeCNAME}
	case len(types) == 0:
		types = []wire.Type{n.Type}
	}
	return lists.Map(types, func(t wire.Type) string { return n.String() + " " + wire.TypeString(t) })
}

// Inventory is the state of the sites and zones, for the metrics. Its lists are truncated, with
// problems first.
type Inventory struct {
	// SitesDown counts the sites that the status reports as down, other than by a drill.
	SitesDown int
	Sites     []SiteCount
	Nodes     NodeStates
	// Recovering is like SiteCount.Recovering, for the nodes in Nodes.Down.
	Recovering int
	// Zones lists the zones that are steered or cannot be served.
	Zones []ZoneCount
	// Incidents is never empty, because a healthy server has the kind none.
	Incidents map[IncidentClass]int
}

// NodeCount counts nodes. A node is live if at least one name may be answered with it.
type NodeCount struct{ Live, All int }

func (c *NodeCount) add(live bool) {
	c.All++
	if live {
		c.Live++
	}
}

// SiteCount is the state of one site.
type SiteCount struct {
	NodeCount
	ID     string
	Health control.Health
	// Recovering counts the nodes that are down, but pass their probes again.
	Recovering int
	// Answers estimates the steered address answers that pointed to the site since startup.
	Answers float64
	key     siteKey
}

// ZoneCount is the state of one zone. Level is that of its worst name.
type ZoneCount struct {
	NodeCount
	Name  string
	Level control.Level
}

// Inventory returns the incidents, and the state of the sites and of up to limit zones. The caller must not modify it.
func (a *Alarms) Inventory(in *Input, limit int) Inventory {
	if out, ok := a.RecentInventory(in.World, in.Meter, in.Now); ok {
		return out
	}
	if last := a.inventory.Load(); last.stillHolds(in) {
		renewed := *last
		renewed.at = in.Now
		a.inventory.Store(&renewed)
		return renewed.withTotals(in.Meter)
	}
	s := a.routine.startSurvey(*in)
	last := &takenInventory{Inventory: inventory(s, limit), world: weak.Make(in.World), at: in.Now, names: len(s.names)}
	last.Incidents = countIncidents(incidents(s))
	last.steady = len(s.targets) == 0 && len(s.drains.list) == 0 && len(in.Empty) == 0
	a.inventory.Store(last)
	return last.withTotals(in.Meter)
}

// RecentInventory returns the last Inventory if it may be reused, which spares the caller the cost of an Input.
func (a *Alarms) RecentInventory(w *world.World, m *Meter, now time.Time) (Inventory, bool) {
	last := a.inventory.Load()
	if last == nil || last.names <= fewNames || now.Sub(last.at) > inventoryReused {
		return Inventory{}, false
	}
	if last.names <= manyNames && last.world.Value() != w {
		return Inventory{}, false
	}
	return last.withTotals(m), true
}

// takenInventory is an Inventory with the facts that decide on its reuse.
type takenInventory struct {
	Inventory
	world weak.Pointer[world.World]
	at    time.Time
	names int
	// steady is set if no node or name is in a state that changes with time alone.
	steady bool
}

// stillHolds reports whether a survey of all names would find nothing new. Steady names change only with the World,
// so it looks for the incidents of the server alone.
func (t *takenInventory) stillHolds(in *Input) bool {
	if t == nil || t.names <= fewNames || !t.steady || t.world.Value() != in.World {
		return false
	}
	bare := *in
	bare.World = &world.World{Zones: world.NewTable(), Verdicts: in.World.Verdicts}
	return maps.Equal(t.Incidents, countIncidents(new(Routine).FindIncidents(bare)))
}

func (t *takenInventory) withTotals(m *Meter) Inventory {
	out := t.Inventory
	out.Sites = slices.Clone(out.Sites)
	m.addTotals(out.Sites)
	return out
}

// IncidentClass is what the metrics tell about an incident. Cause is the kind of the incident that explains it, or else its own.
type IncidentClass struct {
	Kind, Cause string
	Level       control.Level
}

func countIncidents(list []control.Incident) map[IncidentClass]int {
	kindOf := map[string]string{}
	for _, x := range list {
		kindOf[x.ID] = x.Kind
	}
	counts := map[IncidentClass]int{}
	for _, x := range list {
		class := IncidentClass{Kind: x.Kind, Cause: cmp.Or(kindOf[x.Cause], x.Kind), Level: x.Level}
		counts[class]++
	}
	return counts
}

func inventory(s *survey, limit int) (out Inventory) {
	out.Nodes = nodeStates(s)
	out.Recovering = countRecovering(s.failedAtLiveSites())
	out.SitesDown = len(where(s.sites, func(x *site) bool { return x.down() && !s.drilled(x) }))
	for _, x := range first(where(s.sites, func(x *site) bool { return x.ID != "" }), maxSites) {
		c := SiteCount{ID: x.ID, Health: x.Health, Recovering: countRecovering(x.nodes), key: x.key}
		for _, n := range x.nodes {
			c.add(n.Live)
		}
		out.Sites = append(out.Sites, c)
	}
	zones := map[string]*ZoneCount{}
	for _, name := range s.unavailable {
		zones[name] = &ZoneCount{Name: name, Level: control.LevelCritical}
	}
	for _, n := range s.names {
		if zones[n.zone] == nil { // the worst name comes first
			zones[n.zone] = &ZoneCount{Name: n.zone, Level: n.Level}
		}
	}
	live := map[string]bool{}
	for _, n := range s.nodes {
		clear(live)
		for _, of := range n.names {
			live[of.zone] = false
		}
		for _, of := range n.liveFor {
			live[of.zone] = true
		}
		for zone, is := range live {
			zones[zone].add(is)
		}
	}
	for _, z := range first(slices.SortedFunc(maps.Values(zones), func(a, b *ZoneCount) int {
		if a.Level != b.Level {
			return control.WorstFirst(a.Level, b.Level)
		}
		return cmp.Compare(a.Name, b.Name)
	}), limit) {
		out.Zones = append(out.Zones, *z)
	}
	return out
}

func countRecovering(nodes []*node) int {
	return len(where(nodes, func(n *node) bool { return n.down() && n.recovering() }))
}

// maxFailedNodes limits NodeStates.Failed.
const maxFailedNodes = 100

// NodeStates counts the probed nodes so that alerts can tell a failure from maintenance, and report a
// lost site once.
type NodeStates struct {
	Up, Down uint64
	// SiteDown counts the nodes of sites that are down, and Planned those that are drained or in a drill.
	SiteDown, Planned uint64
	// Failed names the first of the nodes in Down and SiteDown.
	Failed []FailedNode
}

// FailedNode names a node and its site, which may be "".
type FailedNode struct{ Node, Site string }

func nodeStates(s *survey) (out NodeStates) {
	for _, n := range s.nodes {
		switch {
		case n.Health == control.HealthDrained, n.down() && s.drilled(n.site):
			out.Planned++
		case n.Health == control.HealthUp:
			out.Up++
		case n.down() && n.site.down():
			out.SiteDown++
		case n.down():
			out.Down++
		}
		x := FailedNode{n.Name, n.site.ID}
		if n.down() && !s.drilled(n.site) && len(out.Failed) < maxFailedNodes && !slices.Contains(out.Failed, x) {
			out.Failed = append(out.Failed, x)
		}
	}
	return out
}

// replyLasts exceeds the longest pause between two routine surveys.
const replyLasts = 30 * time.Second

var errNoReply = errors.New("no recent reply")

// Routine makes the repeated surveys that decide who is notified. They must not wait for a secondary, so each uses
// the replies to the queries of earlier ones.
type Routine struct {
	mu      sync.Mutex
	replies map[secondaryQuery]datedReply
}

type secondaryQuery struct {
	server netip.AddrPort
	client netip.Addr
	name   string
	qtype  wire.Type
}

type datedReply struct {
	cached.Reply
	at time.Time
}

// FindIncidents is like Incidents, but queries secondaries only while a site is down, because only then can a reply make
// an incident critical. It never queries the members of fleet.servers, which report by themselves.
func (r *Routine) FindIncidents(in Input) []control.Incident { return incidents(r.startSurvey(in)) }

func (r *Routine) startSurvey(in Input) *survey {
	direct := in
	s := newSurvey(&in)
	siteIsDown := s.failedSites() != nil
	isOutsider := func(server netip.AddrPort) bool {
		return slices.ContainsFunc(in.Peers.Peers, func(p control.Peer) bool { return p.Name == "" && p.Address == server.String() })
	}
	in.Secondaries = func(apex []byte) []netip.AddrPort {
		if !siteIsDown {
			return nil
		}
		return where(direct.Secondaries(apex), isOutsider)
	}
	in.Ask = func(_ context.Context, server netip.AddrPort, client netip.Addr, name string, t wire.Type) (cached.Reply, error) {
		q := secondaryQuery{server, client, name, t}
		reply, err := r.recallReply(q)
		go r.renewReply(&direct, q)
		return reply, err
	}
	return s
}

func (r *Routine) recallReply(q secondaryQuery) (cached.Reply, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.replies, func(_ secondaryQuery, x datedReply) bool { return time.Since(x.at) > replyLasts })
	last, known := r.replies[q]
	if !known {
		return cached.Reply{}, errNoReply
	}
	return last.Reply, nil
}

func (r *Routine) renewReply(in *Input, q secondaryQuery) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	reply, err := in.Ask(ctx, q.server, q.client, q.name, q.qtype)
	if err != nil {
		return // one lost packet must not lower the level
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replies == nil {
		r.replies = map[secondaryQuery]datedReply{}
	}
	r.replies[q] = datedReply{reply, time.Now()}
}
