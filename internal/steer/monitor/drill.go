package monitor

import (
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// A drill replaces probes with simulated failures. They move clients like real ones, but say nothing about the node.
// So they are neither voted on nor saved, and the node's first real reply undoes them.

// undrilled is what real probes had shown of a target when a drill reached it.
type undrilled struct {
	judged   health.Target
	flaky    health.Flakiness
	symptoms symptoms
}

// isDrilled reports whether the target's verdict rests on simulated failures.
func (t *target) isDrilled() bool { return t.undrilled != nil }

// followDrill is called before a result is judged.
func (j *judge) followDrill(t *target, r *probe.Result, responded bool, now time.Time) {
	was := t.undrilled
	if r.Simulated && was == nil {
		t.undrilled = &undrilled{t.judged, t.flaky.own, t.symptoms}
	}
	if r.Simulated || was == nil {
		return
	}
	couldNeverProbe := (r.Local && was.judged.State == health.Unknown) || t.awaitsPass(&was.judged)
	switch {
	case responded, couldNeverProbe:
		t.undrilled = nil
		t.flaky.own = was.flaky
		t.symptoms = was.symptoms
		j.settle(t, was.judged, t.judged.Verdict() != was.judged.Verdict(), now)
	case !r.Local:
		t.undrilled = nil // it has really failed meanwhile, and recovers as usual
	}
}

// ProbeDrilled probes the targets of a drill that has ended, because clients may need them at once.
// Many names at one node keep to their turns, and borrow the first results.
func (m *Monitor) ProbeDrilled() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.targets.all {
		needsOwnProbe := !t.turn.probeGroup.isLarge() || t.turn.blamed
		if t.isDrilled() && t.task != nil && needsOwnProbe {
			m.schedules.probeSoon(t)
		}
	}
}
