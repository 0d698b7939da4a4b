package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"geodns/internal/control"
	"geodns/internal/health"
	"geodns/internal/steer"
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

// longestRecovery outlasts all damping. Nodes that are still down after it have failed again and again.
const longestRecovery = health.DampingWindow + 5*time.Minute

// broken returns the nodes that are down and will not return by themselves, unless a drill simulates that.
func (rc *recovery) broken() []*node {
	return where(rc.nodes, func(n *node) bool { return n.down() && !n.recovering() && !rc.drilled(n.site) })
}

// brokenBesides is like broken, but leaves out the failed nodes of names.
func (rc *recovery) brokenBesides(names []*name) []*node {
	failed := setOf(failedNodesOf(names))
	return where(rc.broken(), func(n *node) bool { return !failed[n] })
}

// awaitedHere returns the addresses and hosts that this server's own probes hold down, although they pass.
func (rc *recovery) awaitedHere() map[string]bool {
	if rc.awaited != nil {
		return rc.awaited
	}
	rc.awaited = map[string]bool{}
	ofBroken := setOf(failuresOf(where(rc.names, (*name).isBroken))) // they say nothing about their nodes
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

// onlyAwaited reports whether all servers that vote "down" only wait for more good probes.
func (rc *recovery) onlyAwaited(v control.Vote) bool {
	against := gather(v.Sites, func(at control.SiteVote) []string { return at.Down })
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
	votes := where(fleetOf(rc.Status).Disputes, func(v control.Vote) bool { return v.Address == t.Address })
	switch {
	case !passes(t):
		return false
	case len(votes) > 0:
		return allAre(votes, rc.onlyAwaited)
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

// getsWorkingNodes reports whether the clients of a dead name get only nodes that pass their probes.
func (rc *recovery) getsWorkingNodes(n *name) bool {
	n = cmp.Or(n.probedTwin, n)
	stage := n.census.Stage
	if stage < steer.PartlyLive || stage > steer.AsIfLive || n.census.Stranded != nil {
		return false
	}
	if stage != steer.Reached { // no node has passed several probes in a row
		return n.recovering()
	}
	return allAre(n.awaited(), rc.works)
}

// works reports whether a target that is down passes this server's probes. A server whose probes fail pages by itself.
func (rc *recovery) works(t *control.Target) bool {
	if t.FromPeers {
		return rc.returns(t)
	}
	if t.Flaky != nil {
		return false // a good probe says little about the next
	}
	if t.Expired || t.Inferior {
		return false // it responds, but clients get an error
	}
	justFailed := t.Fails > 0 && t.Fails < t.Fall // a live node would still count as up
	return t.OK || justFailed
}

// onlyWaits reports whether a dead name is likely to need nothing but more probes.
func (rc *recovery) onlyWaits(n *name) bool {
	n = cmp.Or(n.probedTwin, n)
	// After a long outage, names return one by one. The last ones seem broken, and must not page again.
	if n.isBroken() && n.awaitsTurn {
		return true
	}
	return rc.getsWorkingNodes(n) && (n.followsOthers || !rc.keepsFailing(n))
}

// keepsFailing reports whether no node of a dead name has been up for longer than a recovery takes.
func (rc *recovery) keepsFailing(n *name) bool {
	return !slices.ContainsFunc(n.failures, func(t *control.Target) bool { return rc.Now.Sub(t.Since) <= longestRecovery })
}

func (rc *recovery) allOnlyWait(names []*name) bool { return allAre(names, rc.onlyWaits) }

// noteWaiting records whether the dead names of a finding only wait. A node that still fails keeps its message.
func (rc *recovery) noteWaiting(f *finding, names []*name) {
	if !rc.allOnlyWait(names) {
		return
	}
	f.answeredNodesPass = true
	stillFails := func(n *node) bool { return !slices.ContainsFunc(n.failures, rc.works) }
	f.Recovering = !slices.ContainsFunc(names, func(n *name) bool { return slices.ContainsFunc(n.failed, stillFails) })
}

// noteWaitingSite is noteWaiting for a lost site, whose dead names may wait for its own nodes or for those of another site.
func (rc *recovery) noteWaitingSite(f *finding, m *impact) {
	rc.noteWaiting(f, m.dead)
	switch {
	case !f.answeredNodesPass, f.Recovering:
	case !slices.ContainsFunc(m.nodes, rc.staysDown):
		f.Recovering = true
	case rc.harmsOtherUsers(m):
		f.answeredNodesPass = false
	}
}

// harmsOtherUsers reports whether a lost site would be critical without its dead names too. Members that still send
// users there do not count, because they lag for a moment in each deploy.
func (rc *recovery) harmsOtherUsers(m *impact) bool {
	isChecked := setOf(distinct(slices.Concat(m.dead, where(rc.names, func(n *name) bool { return n.probed }))))
	lacksCheck := func(name string) bool { return !isChecked[name] }
	return m.unsteeredZone != "" || m.lacksHosts() || slices.ContainsFunc(m.unchecked, lacksCheck)
}

// passes reports whether a target passed its last probe, and is likely to pass the next ones.
func passes(t *control.Target) bool { return t.OK && t.Flaky == nil }

// isRecovering reports whether a target that is down only waits for more good probes. A flaky one may never get them.
func isRecovering(t *control.Target) bool { return t.OK && t.Own == "" && t.Flaky == nil }

func (n *node) recovering() bool { return n.failure != nil && isRecovering(n.failure) }

// recovering reports whether the clients of a dead name get only nodes that pass their probes again.
func (n *name) recovering() bool { return allAre(n.awaited(), isRecovering) }

// awaited returns the failed targets of the nodes that the clients of a dead name get.
func (n *name) awaited() []*control.Target {
	n = cmp.Or(n.probedTwin, n)
	if n.isBorrowed() { // the servers that probe it answer with the recovering nodes, and page if those fail
		return prefer(n.failures, isRecovering)
	}
	if n.census.Stage == steer.Reached && !allAre(n.failures, isRecovering) {
		return n.reached
	}
	return n.failures
}

// failingFirst returns a copy of names or nodes with the recovering ones last. A text has room only for the first.
func failingFirst[T interface{ recovering() bool }](list []T) []T {
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return trueFirst(!a.recovering(), !b.recovering()) })
}
