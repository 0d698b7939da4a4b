package monitor

import (
	"time"

	"geodns/internal/health"
)

// This file is the vote on a target with role=writable. A ballot is up for a writable database, and down
// for one that is read-only or dead. Roles change between two probes, so a plain vote would let older
// ballots overrule a newer reply.

// loan is the peers' verdict on a writer that this server cannot reach.
type loan struct {
	// since is when the peers first reported it writable, and confirmed when they last did. Both are zero
	// if there is no loan.
	since, confirmed time.Time
}

// voteOnWriter returns the state that answers use.
func (t *target) voteOnWriter(own health.State, tally health.Tally, now time.Time) health.State {
	if noReply := t.judged.Dead() || t.judged.Stale || t.cannotProbe(); noReply {
		if t.poll.loan.renew(tally, t.rule.Lifetime(), now) {
			return health.Up
		}
		return own
	}
	t.poll.loan = loan{}
	// Once the peers have had time to see the promotion, their dissent means that they cannot reach the writer.
	if own == health.Up && now.Sub(t.judged.Since) > t.ballotAge() {
		return health.Vote(own, tally)
	}
	return own
}

// renew reports whether the peers' word makes the database count as writable. A tie does, so that it
// never moves the name. If they fall silent, the loan lasts for the given time.
func (l *loan) renew(tally health.Tally, lasts time.Duration, now time.Time) bool {
	if health.Vote(health.Down, tally) == health.Up || tally.Tied(health.Down) {
		if l.since.IsZero() {
			l.since = now
		}
		l.confirmed = now
		return true
	}
	silent := tally.Servers.Total() == 0
	// A shorter loan may rest on the last report of servers that vanished together with the database.
	established := l.confirmed.Sub(l.since) > health.ReportAge
	if silent && established && now.Sub(l.confirmed) <= lasts {
		return true
	}
	*l = loan{}
	return false
}
