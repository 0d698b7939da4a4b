package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"
	"weak"

	"geodns/internal/control"
	"geodns/internal/steer/snapshot"
)

// With more than fewNames steered names, an Inventory is reused for inventoryReused, unless the Snapshot changes.
// With more than manyNames, it is reused even then.
const (
	fewNames        = 300
	manyNames       = 20_000
	inventoryReused = time.Minute
)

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
	if out, ok := a.RecentInventory(in.Snapshot, in.Meter, in.Now); ok {
		return out
	}
	if last := a.inventory.Load(); last.stillHolds(in) {
		renewed := *last
		renewed.at = in.Now
		a.inventory.Store(&renewed)
		return renewed.withTotals(in.Meter)
	}
	s := a.routine.startSurvey(*in)
	last := &takenInventory{Inventory: inventory(s, limit), snapshot: weak.Make(in.Snapshot), at: in.Now, names: len(s.names)}
	last.Incidents = countIncidents(incidents(s))
	last.steady = len(s.targets) == 0 && len(s.drains.list) == 0 && len(in.Empty) == 0
	a.inventory.Store(last)
	return last.withTotals(in.Meter)
}

// RecentInventory returns the last Inventory if it may be reused, which spares the caller the cost of an Input.
func (a *Alarms) RecentInventory(snap *snapshot.Snapshot, m *Meter, now time.Time) (Inventory, bool) {
	last := a.inventory.Load()
	if last == nil || last.names <= fewNames || now.Sub(last.at) > inventoryReused {
		return Inventory{}, false
	}
	if last.names <= manyNames && last.snapshot.Value() != snap {
		return Inventory{}, false
	}
	return last.withTotals(m), true
}

// takenInventory is an Inventory with the facts that decide on its reuse.
type takenInventory struct {
	Inventory
	snapshot weak.Pointer[snapshot.Snapshot]
	at       time.Time
	names    int
	// steady is set if no node or name is in a state that changes with time alone.
	steady bool
}

// stillHolds reports whether a survey of all names would find nothing new. Steady names change only with the Snapshot,
// so it looks for the incidents of the server alone.
func (t *takenInventory) stillHolds(in *Input) bool {
	if t == nil || t.names <= fewNames || !t.steady || t.snapshot.Value() != in.Snapshot {
		return false
	}
	bare := *in
	bare.Snapshot = &snapshot.Snapshot{Zones: snapshot.NewTable(), Verdicts: in.Snapshot.Verdicts}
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
