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

// busyNodes reports the names whose failures have cascaded. Their serving nodes are in no other incident.
func busyNodes(s *survey) []control.Incident {
	names := where(s.names, func(n *name) bool { return n.census.Spread })
	if len(names) == 0 {
		return nil
	}
	nodes := where(s.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.serving, func(of *name) bool { return of.census.Spread })
	})
	// Nodes that are up again still count as failed, because they take turns at failing, and that is no news.
	failed := where(nodes, func(n *node) bool { return n.troubled })
	x := control.Incident{
		Kind: kindBusy, Subjects: distinct(nodes), Failed: failedNodes(failed),
		Headline: "The nodes of " + join(names) + " seem too busy.",
		Detail:   "Most of them failed their probes, but still gave right replies, late or now and then.",
	}
	var ends time.Time
	signLasts := false
	for _, n := range names {
		cascade := n.inputs.Cascade(n.rule)
		x.Since = due.First(x.Since, cascade.Since)
		ends = due.Later(ends, cascade.Until)
		signLasts = signLasts || cascade.Until.IsZero()
	}
	fix := todo("Check the nodes' load, and add capacity.", "Also look for a slow database, packet loss, or a rate limit on the probes.")
	affected := users("Probably.", "Requests may be slow, or fail.")
	switch {
	case !slices.ContainsFunc(nodes, func(n *node) bool { return n.struggles }):
		x.Headline = "The nodes of " + join(names) + " seemed too busy, and pass their probes again."
		fix.Short = "Find the cause before the next peak."
		affected = users("Probably not now.", "These nodes passed their last probes. Some users may get a distant site.")
	case slices.ContainsFunc(names, func(n *name) bool { return !n.census.Stage.IsLive() }):
		x.Level = control.LevelCritical
		x.Hides = []string{kindNameDown, kindNodesDown}
	}
	did := done("Spread the users over all nodes that still serve.", "Removing busy nodes would overload the others.")
	if !slices.ContainsFunc(names, func(n *name) bool { return !n.rule.FailsOver() }) {
		did.Short = "Spread the users over the nodes of one failover choice."
	}
	switch {
	case signLasts:
		did.Long += " This goes on for at least " + plain.Span(steer.CascadeLasts) + " after a node is steady again."
	case ends.After(s.Now):
		did.Long += " This goes on until at least " + s.deadline(ends) + "."
	}
	x.Advice = []control.Advice{affected, did, fix}
	return []control.Incident{x}
}
