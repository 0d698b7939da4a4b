package overview

import (
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// longestRecovery outlasts all damping. Nodes that are still down after it have failed again and again.
const longestRecovery = health.DampingWindow + 5*time.Minute

// getsWorkingNodes reports whether the clients of a dead name get only nodes that pass their probes.
func (rc *recovery) getsWorkingNodes(n *name) bool {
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
	// After a long outage, names return one by one. The last ones seem broken, and must not page again.
	if n.isBroken() && n.awaitsTurn {
		return true
	}
	return rc.getsWorkingNodes(n) && (n.followsOthers || !rc.keepsFailing(n))
}

// keepsFailing reports whether no node of a dead name has been up for longer than a recovery takes.
func (rc *recovery) keepsFailing(n *name) bool {
	var lastUp time.Time
	for _, t := range n.failures {
		lastUp = due.Later(lastUp, t.Since)
	}
	return rc.Now.Sub(lastUp) > longestRecovery
}

func (rc *recovery) allOnlyWait(names []*name) bool {
	return len(names) > 0 && !slices.ContainsFunc(names, func(n *name) bool { return !rc.onlyWaits(n) })
}

// noteWaiting records whether the dead names of a finding only wait. A node that still fails keeps its message.
func (rc *recovery) noteWaiting(f *finding, names []*name) {
	if !rc.allOnlyWait(names) {
		return
	}
	f.answeredNodesPass = true
	stillFails := func(n *node) bool { return !slices.ContainsFunc(n.failures, rc.works) }
	f.Recovering = !slices.ContainsFunc(names, func(n *name) bool { return slices.ContainsFunc(n.failed, stillFails) })
}
