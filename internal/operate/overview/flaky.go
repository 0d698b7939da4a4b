package overview

import (
	"slices"

	"geodns/internal/control"
	"geodns/internal/health"
)

// isDead reports whether a target that is down has stopped passing any probes. It stays marked as flaky for longer.
func isDead(t *control.Target) bool { return t.Verdict == "down" && t.Fails >= health.FlakyPatience }

// findFlakyNodes reports the nodes that fail many of their probes, unless they are drained.
func findFlakyNodes(s *survey) []finding {
	nodes := where(s.nodes, func(n *node) bool { return n.flaky != nil && !s.drilled(n.site) })
	if len(nodes) == 0 {
		return nil
	}
	oldest := slices.MinFunc(nodes, func(a, b *node) int { return a.flaky.Flaky.Since.Compare(b.flaky.Flaky.Since) })
	f := newFinding(kindFlaky, oldest.flaky.Flaky.Since, distinct(nodes)...)
	f.Failed = failedNodes(nodes)
	f.outvoted = allAre(nodes, func(n *node) bool { return n.flaky.Flaky.Outvoted && !n.flaky.Flaky.Avoided })
	f.describe = func(x *control.Incident) { describeFlakyNodes(s, x, nodes, oldest) }
	return []finding{f}
}

func describeFlakyNodes(s *survey, x *control.Incident, nodes []*node, oldest *node) {
	x.Headline = clause(nodes, "fails many of its", "fail many of their") + " probes."
	x.Detail = sentence(oldest.Name + " is " + oldest.flaky.Flaky.String())
	repair := todo("Repair "+join(nodes)+".", "Look for overload, restarts or packet loss.")
	unprotected := where(nodes, func(n *node) bool { return !n.flaky.Flaky.Avoided && !n.flaky.Flaky.Outvoted })
	switch {
	case len(unprotected) > 0:
		repair.Long += " To leave such nodes out, add flaky=out to the check " + unprotected[0].flaky.Check + "."
		x.Advice = []control.Advice{
			users("Probably.", "Requests may fail as often as probes do, unless the fault is on this server's path."),
			done("It still sends users there.", "It leaves a node out only after several failures in a row."),
			repair,
		}
	case slices.ContainsFunc(nodes, func(n *node) bool { return n.flaky.Flaky.Avoided }):
		x.Advice = []control.Advice{
			users("Only where no other node can take them.", "Cached answers may also still lead there."),
			done("It sends users to steady nodes.", "A flaky node stays if a name has no other, or if its site needs it for floor=."),
			repair,
		}
		if staying := stayingText(nodes, s.unsteadyHosts); staying != "" {
			x.Advice = []control.Advice{users("Possibly.", "Some clients are still sent there."), done(movedSome, staying), repair}
		}
	default:
		x.Headline = fromHere + x.Headline
		x.Advice = []control.Advice{
			users("Possibly.", "Clients on this server's network path may see the failures too."),
			done("It still sends users there.", "No majority of sites sees the failures."),
			todo("Check the path from this server.", "Look for packet loss."),
		}
	}
}
