package monitor

import (
	"time"

	"geodns/internal/health"
)

// Ask probes the given targets immediately. Until a newly started probe gets a reply or confirms
// that the target is down, every result triggers Options.Changed, even if health is unchanged.
func (m *Monitor) Ask(slots []uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for _, slot := range slots {
		if t := m.targets.bySlot[slot]; t != nil && t.task != nil {
			t.unbundle()
			t.askedAt = now
			m.probeGroups.ask(t)
			m.schedules.probeSoon(t)
		} else if t.watched() {
			t.askedAt = now // the next sweep answers
		}
	}
}

// LastProbe returns the start time and outcome of a slot's last finished probe. The time is zero if
// none has finished. A target that is not probed, or can't be probed from here, always passes. In a
// fleet, the peers' probes can stand in for this server's.
func (m *Monitor) LastProbe(slot uint32) (began time.Time, outcome health.Outcome) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.targets.bySlot[slot]
	now := time.Now()
	if !t.watched() {
		return now, health.Passed
	}
	t.refresh()
	return t.lastProbe(now)
}

// lastProbe implements Monitor.LastProbe for a target that is watched.
func (t *target) lastProbe(now time.Time) (began time.Time, outcome health.Outcome) {
	passes := t.outcome == health.Passed && !t.last.Local
	writerOnLoan := !t.poll.loan.since.IsZero()
	deadHereUpForPeer := t.judged.Dead() && !passes && t.poll.tally.Servers.Up > 0
	provenDownByPeers := !t.poll.provenAt.IsZero() && now.After(t.poll.provenAt)
	// Reports don't say when the peers probed, so assume the earliest possible start.
	peersBegan := now.Add(-t.ballotAge())
	switch {
	case writerOnLoan && !passes: // this server cannot reach the writer, so the peers' last confirmation counts
		return t.poll.loan.confirmed.Add(-t.ballotAge()), health.Passed
	case t.leftToPeers():
		return peersBegan, t.peersOutcome()
	case t.cannotProbe():
		return now, health.Passed

	// The target fails from here, but a peer reaches it. The vote decides what the peers' probes count as.
	case deadHereUpForPeer && t.voted() == health.Up:
		return peersBegan, health.Passed
	case deadHereUpForPeer && t.poll.tally.Tied(health.Down):
		return peersBegan, health.Tied
	case deadHereUpForPeer && t.evidence.reached:
		return peersBegan, health.Outvoted

	// The target is up from here, but the fleet has voted it down for long enough: see proofTime.
	case provenDownByPeers && passes:
		return t.lastBegan, health.Outvoted
	case provenDownByPeers:
		return now, health.Failed

	case (t.last.Expired || t.last.Inferior) && t.evidence.reached:
		return t.lastBegan, health.Expired
	case t.last.Local && t.judged.State == health.Down:
		return t.lastAt, health.Failed // no probe can change the verdict, so the caller must not wait
	}
	return t.lastBegan, t.outcome
}
