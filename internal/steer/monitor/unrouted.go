package monitor

import (
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
)

// A server without IPv4 or without IPv6 can never probe the nodes' addresses of that family. And a zone can arrive
// before the settings that its probes need. Such a server takes the peers' verdict, or it would answer with dead nodes.

// isBlind reports whether this server lacks the route, the permission or the settings to probe a target, or has never
// reached it. Once that changes, the peers' verdict still stands in until its own is ready.
func (t *target) isBlind() bool {
	lacksMeans := t.refused != "" || t.last.NoRoute || t.last.Unconfigured || t.failsExcused()
	return (lacksMeans || t.poll.borrowed) && t.judged.State == health.Unknown
}

// beginListening lets a target that may not be probed follow the vote. m.mu must be held.
func (m *Monitor) beginListening(t *target, arrival steer.Arrival, now time.Time) {
	// Peers may probe such an address for a zone that steers to it, and their results are only for that zone.
	refusedForThisZone := m.o.Allowed(t.key.Addr, true) == ""
	if refusedForThisZone || t.rule.Writer || !m.election.votesOn(t) {
		return
	}
	m.election.enrol(t)
	t.waitOver = true // perhaps no server may probe it, so startup does not wait
	m.startup.holdBack(t, arrival, now)
	m.recorder.record(t, now)
}

// needsPeers reports whether this server cannot probe a target that its peers have a verdict on.
// A writer has a rule of its own: see voteOnWriter.
func (t *target) needsPeers(tally health.Tally) bool {
	return t.isBlind() && !t.rule.Writer && tally.Servers.Total() > 0
}

// leftToPeers is needsPeers for the last vote.
func (t *target) leftToPeers() bool { return t.needsPeers(t.poll.tally) }

// awaitsPeers reports whether this machine has no route to a target that the peers may not have probed yet.
func (t *target) awaitsPeers(now time.Time) bool {
	return t.last.NoRoute && !t.rule.Writer && !t.leftToPeers() && now.Before(t.poll.dueAt)
}

// peersOutcome returns what the peers' probes count as.
func (t *target) peersOutcome() health.Outcome {
	switch {
	case t.poll.tally.Tied(health.Unknown):
		return health.Tied
	case t.voted() == health.Up:
		return health.Passed
	case t.evidence.reached:
		return health.Outvoted
	}
	return health.Failed
}
