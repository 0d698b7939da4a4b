package monitor

import (
	"context"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/steer"
)

// joinGrace is how long to wait for a new target's first verdict, in addition to its timeout.
const joinGrace = time.Second

// startup owns the wait for each target's first verdict. While the server starts, the whole server
// waits. Afterwards only a target that joins a name does, by staying out of its answers. So does a target
// whose first probes fail: see needsConfirmation.
//
// Invariant: missing is the number of targets that have a task and whose waitOver is false.
type startup struct {
	serving  bool          // startup is over, so new targets may start in state health.Joining
	missing  int           // probed targets without a verdict yet
	complete chan struct{} // closed and replaced when missing reaches zero during startup
}

func newStartup() *startup { return &startup{complete: make(chan struct{})} }

// beginWait starts waiting for a new target's first verdict. recalled is true if a stale saved verdict
// stands in until then.
func (s *startup) beginWait(t *target, recalled bool, arrival steer.Arrival, now time.Time) {
	s.missing++
	if recalled {
		return
	}
	t.judged.Served = arrival == steer.Served
	s.holdBack(t, arrival, now)
}

// holdBack keeps a target that joins a name out of its answers, for as long as a first verdict takes.
func (s *startup) holdBack(t *target, arrival steer.Arrival, now time.Time) {
	if s.serving && arrival == steer.Joins {
		t.joining = now.Add(t.rule.Timeout + joinGrace)
	}
}

// needsConfirmation reports whether fails is too few to mark a target down. That can only be so at its first
// verdict, for which health.Judge takes one failure. A failover would then leave a healthy node, perhaps permanently.
// A name returns to its writer anyway, and the first choice of one must not wait for a dead replica.
func (t *target) needsConfirmation(fails int) bool { return fails < t.rule.Fall && !t.rule.Writer }

// endWait stops waiting for a target's first verdict and reports whether the target was in state
// health.Joining.
func (s *startup) endWait(t *target) (joined bool) {
	joined = !t.joining.IsZero()
	t.joining = time.Time{}
	if !t.waitOver {
		t.waitOver = true
		s.countDown()
	}
	return joined
}

// cancelWait stops waiting for a removed target.
func (s *startup) cancelWait(t *target) {
	if t.task != nil && !t.waitOver {
		s.countDown()
	}
}

// spareTurns deals with the names of a large probe group that were down before the start. Each would wait minutes for its
// own turn. If all were down, the machine was to blame, so they may borrow results. Otherwise the start does not wait for them.
func (s *startup) spareTurns(ro *probeGroup) {
	unprobed := lists.Filter(slices.Collect(maps.Keys(ro.targets)), func(t *target) bool { return !t.turn.probed })
	if len(unprobed) <= fewNames {
		return
	}
	blamed := lists.Filter(unprobed, func(t *target) bool { return t.turn.blamed })
	for _, t := range blamed {
		if len(blamed) == len(unprobed) {
			t.turn.blamed = false
		} else {
			s.endWait(t)
		}
	}
}

func (s *startup) countDown() {
	s.missing--
	if s.missing == 0 && !s.serving {
		close(s.complete)
		s.complete = make(chan struct{})
	}
}

// AwaitFirstResults waits, up to the given duration, for every target's first verdict, and returns how many
// count as live for lack of one. Targets added afterwards may be left out of answers until their first verdict.
func (m *Monitor) AwaitFirstResults(ctx context.Context, most time.Duration) (late int) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ro := range m.probeGroups.byKey {
		m.startup.spareTurns(ro)
	}
	for m.startup.missing > 0 && ctx.Err() == nil { // more zones may be bound while we wait
		complete := m.startup.complete
		m.mu.Unlock()
		select {
		case <-complete:
		case <-ctx.Done():
		}
		m.mu.Lock()
	}
	m.startup.serving = true
	m.kept.endUpgrade()
	late = m.startup.missing
	for t := range m.targets.all {
		if !t.waitOver && !t.joining.IsZero() {
			late--
		}
	}
	return late
}
