package monitor

import (
	"context"
	"time"

	"geodns/internal/health/probe"
)

// Held is a connection that stays open between probes.
type Held interface{ Close() }

// attempt probes a target once. For checks that hold their connection, the connection stays open
// from a successful probe until the next probe finishes. If the connection drops, the target is
// probed back to back until it is confirmed up or down.
func (m *Monitor) attempt(ctx context.Context, t *target) probe.Result {
	if t.host != nil {
		return t.host.probe(ctx, m.o.Prober, t.key, &t.check)
	}
	if !t.check.Hold {
		return m.o.Probe(ctx, t.key, &t.check)
	}
	held, r := m.o.Hold(ctx, t.key, &t.check, func(string) { m.died(t) })
	m.mu.Lock()
	old := t.held
	t.held = held
	gone := t.gone
	m.mu.Unlock()
	if old != nil {
		old.Close()
	}
	if gone {
		m.closeHeld(t)
	}
	return r
}

// died schedules an immediate probe when a held connection drops. It runs on the goroutine that
// watches all connections, so it must not block.
func (m *Monitor) died(t *target) {
	// Don't increase the probe rate for a server that closes every connection.
	now := time.Now().UnixNano()
	if now-t.lastDrop.Swap(now) < int64(t.check.Every) {
		return
	}
	t.confirm.Store(int32(t.check.Fall))
	m.scheduleOf(t).Soon(t.task)
}

// confirmed schedules an immediate retry after a failed probe while t.confirm has retries left. A
// success cancels the remaining retries.
func (m *Monitor) confirmed(t *target, ok bool) {
	if left := t.confirm.Load(); left > 0 {
		if ok {
			t.confirm.Store(0)
			return
		}
		t.confirm.Store(left - 1)
		if left > 1 {
			m.probeSoon(t)
		}
	}
}

// closeHeld closes the connection of a removed target.
func (m *Monitor) closeHeld(t *target) {
	m.mu.Lock()
	held := t.held
	t.held, t.gone = nil, true
	m.mu.Unlock()
	if held != nil {
		held.Close()
	}
}
