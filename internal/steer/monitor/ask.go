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
// none has finished. A target that is not probed, or can't be probed from here, always passes. One that
// the fleet has voted down for long enough always fails. One that is down from here always passes while
// the vote is tied, because the fault may be in the path, and a shared failover does not move back.
func (m *Monitor) LastProbe(slot uint32) (began time.Time, outcome health.Outcome) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.targets[slot]
	if t == nil || t.task == nil || t.refused != "" || t.cannotProbe() {
		return time.Now(), health.Passed
	}
	if t.judged.State == health.Down && t.tally.Tied(health.Down) {
		return time.Now(), health.Passed
	}
	if now := time.Now(); !t.provenAt.IsZero() && now.After(t.provenAt) {
		return now, health.Failed
	}
	if t.last.Local && t.judged.State == health.Down {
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
