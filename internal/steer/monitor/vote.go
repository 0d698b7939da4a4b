package monitor

import (
	"slices"
	"time"

	"geodns/internal/health"
)

// poll is a target's part in the fleet's vote.
type poll struct {
	id       health.TargetID // zero if the target is never voted on
	tally    health.Tally
	disputed time.Time // see Target.Disputed
}

// voted returns the state that answers use.
func (t *target) voted() health.State { return health.Vote(t.judged.State, t.tally) }

// Disputes returns up to limit targets on which the servers disagree, oldest dispute first, and their
// total number.
func (m *Monitor) Disputes(limit int) (list []Target, total int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []*target
	for _, t := range m.targets {
		if t != nil && !t.disputed.IsZero() {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b *target) int { return a.disputed.Compare(b.disputed) })
	for _, t := range all[:min(limit, len(all))] {
		list = append(list, m.snapshot(t, time.Now()))
	}
	return list, len(all)
}
