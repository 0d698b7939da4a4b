package monitor

import (
	"context"

	"geodns/internal/health/probe"
)

// Held is a connection that stays open between probes.
type Held interface{ Close() }

// attempt probes a target once.
func (m *Monitor) attempt(ctx context.Context, t *target) probe.Result {
	if t.host != nil {
		return t.host.probe(ctx, m.o.Prober, t.key, t.checkToRun())
	}
	if !t.check.Hold {
		return m.o.Probe(ctx, t.key, t.checkToRun())
	}
	return m.attemptAndHold(ctx, t)
}

// attemptAndHold keeps the connection open from a successful probe until the next probe finishes. If the
// connection drops, the target is probed back to back until it is confirmed up or down.
func (m *Monitor) attemptAndHold(ctx context.Context, t *target) probe.Result {
	held, r := m.o.Hold(ctx, t.key, t.checkToRun(), func(string) { m.schedules.connectionDropped(t) })
	m.mu.Lock()
	old := t.held
	t.held = held
	gone := t.gone
	m.mu.Unlock()
	if old != nil {
		old.Close()
	}
	if gone { // the target was removed during the probe
		m.closeHeld(t)
	}
	return r
}

// closeHeld closes the connection of a removed target.
func (m *Monitor) closeHeld(t *target) {
	m.mu.Lock()
	held := t.held
	t.held = nil
	t.gone = true
	m.mu.Unlock()
	if held != nil {
		held.Close()
	}
}
