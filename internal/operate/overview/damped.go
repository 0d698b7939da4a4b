package overview

import (
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
)

// missingProbes returns how many more good probes nodes need, if only this server's damping keeps all of them down. Otherwise it is 0.
func missingProbes(nodes []*node) (missing int) {
	for _, n := range nodes {
		switch t := n.failure; {
		case !t.OK || t.Own != "":
			return 0
		case t.Damped:
			missing = max(missing, t.Rise-t.Successes)
		}
	}
	return missing
}

// dampingNote returns a space and a sentence for the headline if nodes only wait for their damping to end, or else "".
func dampingNote(nodes []*node) string {
	if missingProbes(nodes) == 0 {
		return ""
	}
	return " The probes pass again, but the recovery is damped."
}

// waitFor returns the remedy for targets that pass their probes again.
func waitFor(targets []*control.Target) control.Advice {
	missing := 1
	for _, t := range targets {
		missing = max(missing, t.Rise-t.Successes)
	}
	return todo("Wait.", "The probes pass again. The recovery needs "+plain.Count(missing, "more good probe")+".")
}

// adviseOnResponding corrects the remedy for nodes that are down although all of them respond.
func adviseOnResponding(fix control.Advice, nodes []*node) control.Advice {
	if missing := missingProbes(nodes); missing > 0 {
		return todo("Wait.", "After repeated failures, the recovery needs "+plain.Count(missing, "more good probe")+".")
	}
	if failures := lists.Map(nodes, func(n *node) *control.Target { return n.failure }); allAre(failures, isRecovering) {
		return waitFor(failures)
	}
	// A command, such as a failback, may help users sooner than a new certificate.
	if expiryNote(nodes) != "" && len(fix.Commands) == 0 {
		return renew(nodes)
	}
	if !slices.ContainsFunc(nodes, func(n *node) bool { return !n.failure.OK || n.failure.Own == "" }) {
		// Votes do not say why a server reports down.
		fix.Long = sentences("If the repair is done, the recovery may be damped on the other servers: see their status.", fix.Long)
	}
	return fix
}
