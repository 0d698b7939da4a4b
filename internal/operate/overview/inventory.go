package overview

import (
	"cmp"
	"maps"
	"slices"
	"weak"

	"geodns/internal/control"
	"geodns/internal/steer/world"
)

// Inventory is the state of the sites and zones, for the metrics. Its lists are truncated, with
// problems first.
type Inventory struct {
	// SitesDown counts the sites that the status reports as down, other than by a drill.
	SitesDown int
	Sites     []SiteCount
	Nodes     NodeStates
	// Zones lists the zones that are steered or cannot be served.
	Zones []ZoneCount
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

// Inventory returns the state of the sites, and of up to limit zones. The caller must not modify Zones.
func (a *Alarms) Inventory(in *Input, limit int) Inventory {
	a.mu.Lock()
	defer a.mu.Unlock()
	if in.Now.After(a.reuseTill) && a.counted.Value() != in.World {
		s := newSurvey(in)
		a.inventory, a.counted = inventory(s, limit), weak.Pointer[world.World]{}
		if len(s.names) > fewNames {
			a.counted = weak.Make(in.World)
		}
		if len(s.names) > manyNames {
			a.reuseTill = in.Now.Add(inventoryReused)
		}
	}
	out := a.inventory
	out.Sites = slices.Clone(out.Sites)
	in.Meter.addTotals(out.Sites)
	return out
}

func inventory(s *survey, limit int) (out Inventory) {
	out.Nodes = nodeStates(s)
	out.SitesDown = len(where(s.sites, func(x *site) bool { return x.down() && !s.drilled(x) }))
	for _, x := range first(where(s.sites, func(x *site) bool { return x.ID != "" }), maxSites) {
		c := SiteCount{ID: x.ID, Health: x.Health, key: x.key}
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
