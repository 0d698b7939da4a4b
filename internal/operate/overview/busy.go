package overview

import (
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/steer"
)

// busyReason describes a node that has failed its probes, but stays in the answers during a cascade.
const busyReason = "seems too busy, but still serves"

// findBusyNodes reports the names whose failures have cascaded. Their serving nodes are in no other incident.
func findBusyNodes(s *survey) []finding {
	names := where(s.names, func(n *name) bool { return n.census.Spread })
	if len(names) == 0 {
		return nil
	}
	nodes := where(s.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.serving, func(of *name) bool { return of.census.Spread })
	})
	f := newFinding(kindBusy, time.Time{}, distinct(nodes)...)
	// Nodes that are up again still count as failed, because they take turns at failing, and that is no news.
	f.Failed = failedNodes(where(nodes, func(n *node) bool { return n.troubled }))
	for _, n := range names {
		f.Since = due.First(f.Since, n.inputs.Cascade(n.rule).Since)
	}
	struggle := slices.ContainsFunc(nodes, func(n *node) bool { return n.struggles })
	if struggle && slices.ContainsFunc(names, func(n *name) bool { return !n.census.Stage.IsLive() }) {
		f.effect = unserved
		f.Hides = []string{kindNameDown, kindNodesDown}
	}
	f.describe = func(x *control.Incident) { describeBusyNodes(s, x, names, struggle) }
	return []finding{f}
}

func describeBusyNodes(s *survey, x *control.Incident, names []*name, struggle bool) {
	x.Headline = "The nodes of " + join(names) + " seem too busy."
	x.Detail = "Most of them failed their probes, but still gave right replies, late or now and then."
	var ends time.Time
	signLasts := false
	for _, n := range names {
		cascade := n.inputs.Cascade(n.rule)
		ends = due.Later(ends, cascade.Until)
		signLasts = signLasts || cascade.Until.IsZero()
	}
	fix := todo("Check the nodes' load, and add capacity.", "Also look for a slow database, packet loss, or a rate limit on the probes.")
	affected := users("Probably.", "Requests may be slow, or fail.")
	if !struggle {
		x.Headline = "The nodes of " + join(names) + " seemed too busy, and pass their probes again."
		fix.Short = "Find the cause before the next peak."
		affected = users("Probably not now.", "These nodes passed their last probes. Some users may get a distant site.")
	}
	did := done("Spread the users over all nodes that still serve.", "Removing busy nodes would overload the others.")
	if !slices.ContainsFunc(names, func(n *name) bool { return !n.rule.FailsOver() }) {
		did.Short = "Spread the users over the nodes of one failover choice."
	}
	switch {
	case signLasts:
		did.Long += " This goes on for at least " + plain.Span(steer.CascadeLasts) + " after a node is steady again."
	case ends.After(s.Now):
		did.Long += " This goes on until at least " + s.clock.deadline(ends) + "."
	}
	x.Advice = []control.Advice{affected, did, fix}
}
