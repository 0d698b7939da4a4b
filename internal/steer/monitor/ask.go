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
		if t := m.targets[slot]; t != nil && t.task != nil {
			t.wanted = now
			m.probeSoon(t)
		}
	}
}

// LastProbe returns the start time and outcome of a slot's last finished probe. The time is zero if
// none has finished. A target that is not probed, or can't be probed from here, always passes. In a
// fleet, the peers' probes can stand in for this server's.
func (m *Monitor) LastProbe(slot uint32) (began time.Time, outcome health.Outcome) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, now := m.targets[slot], time.Now()
	if t == nil || t.task == nil || t.refused != "" {
		return now, health.Passed
	}
	passes := t.outcome == health.Passed && !t.last.Local
	failsOnlyHere := t.judged.Dead() && !passes && t.tally.Servers.Up > 0
	provenDown := !t.provenAt.IsZero() && now.After(t.provenAt)
	switch {
	case !t.loan.since.IsZero() && !passes:
		return t.loan.confirmed.Add(-t.ballotAge()), health.Passed
	case t.cannotProbe():
		return now, health.Passed
	case failsOnlyHere && t.voted() == health.Up:
		return now.Add(-t.ballotAge()), health.Passed
	case failsOnlyHere && t.tally.Tied(health.Down):
		return now.Add(-t.ballotAge()), health.Tied
	case failsOnlyHere && t.evidence.reached:
		return now.Add(-t.ballotAge()), health.Outvoted
	case provenDown && passes:
		return t.heard, health.Outvoted
	case provenDown:
		return now, health.Failed
	case t.last.Local && t.judged.State == health.Down:
		return t.lastAt, health.Failed // no probe can change the verdict, so the caller must not wait
	}
	return t.heard, t.outcome
}

// cannotProbe reports whether a target's health is unknown because this machine cannot probe it (no IPv6,
// for example).
func (t *target) cannotProbe() bool { return t.last.Local && t.judged.State == health.Unknown }

func outcomeOf(ok, demoted bool) health.Outcome {
	switch {
	case demoted:
		return health.OtherRole
	case ok:
		return health.Passed
	}
	return health.Failed
}
