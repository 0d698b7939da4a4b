package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// recovery finds the nodes and names that only wait for rise= or damping to end, as after a rolling deploy. A vote does
// not say why it is "down", so a server that only waits for more good probes says so with a report.
type recovery struct {
	*topology
	awaited map[string]bool // caches awaitedHere
}

// maxReturning limits the addresses that one server reports as recovering.
const maxReturning = 50

// returnKey identifies the report that a server only waits for more good probes of an address or host.
func returnKey(address string) string { return reportKey("recovering "+address, nil) }

// awaitedHere returns the addresses and hosts that this server's own probes hold down, although they pass.
func (rc *recovery) awaitedHere() map[string]bool {
	if rc.awaited != nil {
		return rc.awaited
	}
	rc.awaited = map[string]bool{}
	ofBroken := map[*control.Target]bool{} // they say nothing about their nodes
	for _, t := range failuresOf(where(rc.names, (*name).isBroken)) {
		ofBroken[t] = true
	}
	heldDown := where(slices.Collect(maps.Values(rc.targets)), func(t *control.Target) bool {
		return cmp.Or(t.Own, t.Verdict) == "down" && !t.FromPeers
	})
	for _, t := range where(heldDown, passes) {
		rc.awaited[t.Address] = true
	}
	for _, t := range where(heldDown, func(t *control.Target) bool { return !passes(t) && !ofBroken[t] }) {
		delete(rc.awaited, t.Address)
	}
	return rc.awaited
}

// passes reports whether a target passed its last probe, and is likely to pass the next ones.
func passes(t *control.Target) bool { return t.OK && t.Flaky == nil }

// onlyAwaited reports whether all servers that vote "down" only wait for more good probes.
func (rc *recovery) onlyAwaited(v control.Vote) bool {
	var against []string
	for _, at := range v.Sites {
		against = append(against, at.Down...)
	}
	reports := rc.Reports[returnKey(v.Address)]
	return len(against) > 0 && !slices.ContainsFunc(against, func(server string) bool {
		if server == rc.Server {
			return !rc.awaitedHere()[v.Address]
		}
		_, waits := reports[server]
		return !waits
	})
}

// returns reports whether a target that is down will come up by itself, as far as this server can tell.
func (rc *recovery) returns(t *control.Target) bool {
	all := cmp.Or(rc.Status.Fleet, &control.Fleet{}).Disputes
	votes := where(all, func(v control.Vote) bool { return v.Address == t.Address })
	switch {
	case !t.FromPeers && !passes(t):
		return false
	case len(votes) > 0:
		return len(where(votes, rc.onlyAwaited)) == len(votes)
	case t.FromPeers:
		return len(rc.Reports[returnKey(t.Address)]) > 0
	}
	return t.Own == "" // otherwise the dispute is not listed
}

// returning reports whether nodes that are down will all come up by themselves, and no user lacks them until then.
func (rc *recovery) returning(nodes []*node) bool {
	missed := len(namesOf(nodes, (*node).deadNames)) > 0 || usedBy(nodes, (*name).needsIPv4)
	return len(nodes) > 0 && !missed && !slices.ContainsFunc(nodes, rc.staysDown)
}

func (rc *recovery) noteReturning(f *finding, nodes []*node) {
	f.nodesReturn = rc.returning(nodes)
	f.Recovering = f.nodesReturn
}

func (rc *recovery) staysDown(n *node) bool { return !allAre(n.failures, rc.returns) }

// usersOfRecovery is the effect on users of nodes that are returning.
func usersOfRecovery() control.Advice {
	return users("Probably not.", "Those who are still sent there reach nodes that pass their probes.")
}

func waitForPeers() control.Advice {
	return todo("Wait.", "The other name servers only wait for more good probes.")
}

// describeRecovery rewords an incident about nodes that are returning. claim is the headline's first sentence.
func describeRecovery(x *control.Incident, b briefing, claim string, nodes []*node) {
	x.Until = time.Time{} // old answers lead to working nodes
	if !slices.ContainsFunc(nodes, func(n *node) bool { return n.Standing != control.StandingReturning }) {
		claim = clause(nodes, "is", "are") + " returning."
		if x.Kind == kindSiteDown {
			claim = nodes[0].site.Name + " is returning."
		}
	}
	x.Headline = claim + cmp.Or(dampingNote(nodes), " The probes pass again, and the recovery is in progress.")
	b.Users = usersOfRecovery()
	if back := where(nodes, func(n *node) bool { return n.restarted }); len(back) > 0 {
		b.Done = done("Added "+join(back)+" to the answers again.", "After a restart, a node first serves beside those that replaced it.")
	}
	b.Todo = waitForPeers()
	if own := where(nodes, (*node).recovering); len(own) > 0 {
		b.Todo = waitFor(lists.Map(own, func(n *node) *control.Target { return n.failure }))
	}
	b.Todo.Long = sentences("There is nothing to repair.", b.Todo.Long)
	x.Advice = b.list()
}
