package monitor

import (
	"math/rand/v2"
	"slices"
	"time"
)

// witnesses is the number of remote nodes that are probed out of turn when the last anchor fails.
const witnesses = 8

// AnchorsLost reports whether the anchors and all remote nodes have stopped responding.
func (m *Monitor) AnchorsLost() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isolation.Lost(time.Now())
}

// confirmLoss follows up an anchor's first failure, so that AnchorsLost need not wait for routine probes.
func (m *Monitor) confirmLoss(now time.Time) {
	m.ask(now)
	if slices.ContainsFunc(m.anchors, func(w *watch) bool { return w.last.OK }) {
		return
	}
	left := witnesses
	for _, slot := range rand.Perm(len(m.targets)) {
		if t := m.targets[slot]; left > 0 && t != nil && t.last.OK && !t.key.Near && !m.vicinity.holds(t.addr) {
			m.probeSoon(t)
			left--
		}
	}
}
