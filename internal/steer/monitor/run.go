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
	probing.Go(func() { m.schedule.Run(ctx) })
	probing.Go(func() { m.commands.Run(ctx) })
	probing.Go(func() { m.anchorSchedule.Run(ctx) })
	defer probing.Wait()
	m.mu.Lock()
	m.swept = time.Now()
	m.mu.Unlock()
	tick := time.Tick(sweep)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			m.sweep()
		case <-m.dirty:
			m.stats.publications.Add(1)
			m.o.Changed()
			if !due.Sleep(ctx, quiet) {
				return
			}
		}
	}
}

// sweep runs periodically to expire stale verdicts, publish agent weights and recheck isolation.
func (m *Monitor) sweep() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, before := time.Now(), m.swept
	m.swept = now
	m.publishShares()
	m.expireKept(now)
	m.reviewTrials(now)
	// A long gap means that the process was paused and could not have received results.
	if now.Sub(before) > 2*sweep {
		m.resumed = now
	}
	for _, t := range m.targets {
		if t != nil {
			m.age(t, before, now)
			m.record(t, now)
			if t.closed && !m.closed(t) {
				m.scheduleOf(t).Soon(t.task)
			}
		}
	}
	if since, _ := m.isolation.Since(); len(m.waiting) > 0 || !since.IsZero() {
		m.ask(now)
		m.resolve(now)
	}
}

// age applies the timeouts that have expired for a target since the last sweep. Sweeps can be far
// apart, because ticks are dropped while publishing.
func (m *Monitor) age(t *target, before, now time.Time) {
	next, turned := health.Expire(t.judged, t.rule, now)
	if (turned || next.Stale) && now.Sub(m.resumed) <= t.rule.Lifetime() || turned && m.expiryDeferred(t, now) {
		next, turned = t.judged, false
	}
	joined := !t.joining.IsZero() && !t.joining.After(now)
	calm := t.judged.Troubled(before) && !t.judged.Troubled(now)
	was := t.judged.Verdict()
	t.judged = next
	if turned {
		m.turned(t, was, "no recent result; last result: "+t.last.Reason)
	}
	if joined {
		t.joining = time.Time{}
	}
	if turned || joined || calm {
		m.change()
	}
}

// AwaitFirstResults waits, up to the given duration, for every target's first result, and returns how many are
// still missing. Targets added afterwards may be left out of answers until their first verdict.
func (m *Monitor) AwaitFirstResults(ctx context.Context, most time.Duration) (late int) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.unseen > 0 && ctx.Err() == nil { // more zones may be bound while we wait
		first := m.first
		m.mu.Unlock()
		select {
		case <-first:
		case <-ctx.Done():
		}
		m.mu.Lock()
	}
	m.serving, m.keptAgents = true, nil
	return m.unseen
}
