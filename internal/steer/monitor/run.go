package monitor

import (
	"context"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
)

// Run probes targets and publishes their verdicts until ctx is cancelled.
func (m *Monitor) Run(ctx context.Context) {
	m.resumeTrials()
	var probing sync.WaitGroup
	probing.Go(func() { m.followSnapshot(ctx) })
	probing.Go(func() { m.schedules.network.Run(ctx) })
	probing.Go(func() { m.schedules.commands.Run(ctx) })
	probing.Go(func() { m.isolation.anchors.schedule.Run(ctx) })
	probing.Go(func() { m.machines.loop.Run(ctx, m.takeTurns) })
	defer probing.Wait()
	m.mu.Lock()
	m.pauses.swept = time.Now()
	m.mu.Unlock()
	tick := time.Tick(sweep)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			m.sweep()
			m.comparisons.stale.Wake()
		case <-m.dirty:
			m.stats.publications.Add(1)
			m.o.Changed()
			if !due.Sleep(ctx, quiet) { // changes in the meantime are published together
				return
			}
		}
	}
}

// resumeTrials begins the trials of checks that were edited while the server was stopped, or that were
// on trial when it stopped. It also finds the passes that the saved verdicts stand for.
func (m *Monitor) resumeTrials() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.passes.noteSaved(m.kept.verdicts, m.targets, time.Now())
	edits := m.trials.editsSince(m.kept)
	for _, e := range edits {
		// A node that is down stays down under its new check, as it does after target.inherit.
		if m.kept.verdicts[e.from.key.stored()].State == health.Down {
			e.target.endpointPassed = true
		}
	}
	m.trials.begin(edits)
	m.kept.trials = nil
	for t := range m.targets.all {
		m.passes.note(t, time.Now())
		m.trials.admit(t)
	}
	for t := range m.trials.members {
		// A target on trial finds the verdict that was saved for its previous check.
		if _, fresh := m.kept.recall(t, time.Now()); fresh {
			m.startup.endWait(t)
		}
		m.recorder.record(t, time.Now())
	}
}

// sweep runs periodically to expire stale verdicts, publish agent weights and recheck isolation.
func (m *Monitor) sweep() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	before := m.pauses.noteSweep(now)
	m.agents.publishShares()
	m.kept.expire(now)
	m.passes.expire(now)
	if m.trials.review(now) {
		m.dirty.Wake() // has the trial saved, although no verdict has changed
	}
	m.probeGroups.reviewBundles(now)
	m.machines.review(now)
	for t := range m.targets.all {
		if t.turn.bundle != nil {
			continue
		}
		m.machines.reseat(t)
		m.passes.note(t, now)
		m.judge.age(t, before, now)
		m.comparisons.hurryVerdict(t, now)
		m.recorder.record(t, now)
		if t.portClosed && !m.portClosed(t) { // the port has opened since the last probe
			m.schedules.of(&t.check).Soon(t.task)
		}
		if !m.probeGroups.neverBundles {
			t.bundleIfCalm(now)
		}
	}
	m.isolation.recheck(now)
}

// pauseDetector notices when this process was stopped or paused, and so could not have received results.
type pauseDetector struct {
	swept   time.Time // time of the last sweep
	resumed time.Time // when this process last resumed after a pause or a restart
}

// noteSweep records a sweep and returns the time of the previous one. A long gap means a pause.
func (p *pauseDetector) noteSweep(now time.Time) (before time.Time) {
	before = p.swept
	p.swept = now
	if now.Sub(before) > 2*sweep {
		p.resumed = now
	}
	return before
}
