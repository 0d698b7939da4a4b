package overview

import (
	"slices"

	"geodns/internal/server/control"
)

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
