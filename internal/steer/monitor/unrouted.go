package monitor

import (
	"time"

	"geodns/internal/health"
)

// A server without IPv4 or without IPv6 can never probe the nodes' addresses of that family. It takes the peers'
// verdict instead, or it would keep answering with dead nodes.

// needsPeers reports whether this machine has no route to a target that its peers have a verdict on.
// A writer has a rule of its own: see voteOnWriter.
func (t *target) needsPeers(tally health.Tally) bool {
	return t.last.NoRoute && t.cannotProbe() && !t.rule.Writer && tally.Servers.Total() > 0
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
