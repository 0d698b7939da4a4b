package monitor

import (
	"context"
	"fmt"
	"time"

	"geodns/internal/health/probe"
)

// This file has the callbacks that the schedules run for each probe. They take Monitor.mu and pass
// the result to the owners.

// setTask gives a new target the task that probes it for a zone.
func (m *Monitor) setTask(t *target, zone string) {
	t.task = &probe.Task{
		Every: t.rule.Every, Timeout: t.rule.Timeout,
		Prepare: func(ctx context.Context) { m.prepare(ctx, t) },
		Probe: func(ctx context.Context) probe.Result {
			m.stats.inFlight.Add(1)
			defer m.stats.inFlight.Add(-1)
			return m.attempt(ctx, t)
		},
		Report: func(r probe.Result, began time.Time) { m.report(t, r, began) },
		Zone:   zone,
	}
	if t.key.host() != "" {
		t.host = &hostProbe{}
	}
	t.task.Late = m.lateReporter(t, &t.check)
	if !m.o.Allowlisted(t.key.Addr) {
		t.task.Addr = t.key.Addr // the schedule limits the rate of probes to this address
	}
}

// prepare is called before a probe's timeout begins, because a busy server can wait long for the lock.
func (m *Monitor) prepare(ctx context.Context, t *target) {
	if t.host != nil {
		t.host.resolve(ctx, m.o.Hosts, t.key.host())
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t.portClosed = m.portClosed(t)
	m.isolation.probeAnchorsEarly(t)
	m.comparisons.chooseTLSAHost(t)
	t.standing.triesMail = t.takeMailTurn(time.Now())
}

// portClosed reports whether a target is a port of this server that is not open. Its failures don't
// count, because the port is open whenever queries are answered.
func (m *Monitor) portClosed(t *target) bool {
	return m.o.Closed(t.addr, &t.check)
}

// report receives a result of a target's own check.
func (m *Monitor) report(t *target, r probe.Result, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.targets.has(t) {
		return
	}
	now := time.Now()
	t.unbundle()
	defer m.recorder.record(t, now)
	if t.fallback != nil {
		t.noteThrottling(&r, now) // a 429 does not prove that an edit works
	} else if t.excuseThrottling(&r, now) {
		return
	}
	failed := !r.OK && !r.Refused
	if failed && (t.portClosed || m.portClosed(t)) { // closed when the probe began, or closed now
		return
	}
	if harmless := r.NoRoute && t.leftToPeers(); !harmless {
		m.stats.probed(t.check.Type, &r, now.Sub(began))
	}
	if !r.OK && !r.Local && t.check.PortOverridden() {
		r.Reason = fmt.Sprintf("port %d (check-port=): %s", t.check.Port, r.Reason)
	}
	if t.host != nil {
		t.addr = t.host.last
	}
	t.noteMail(m.o.Log, r.Mail, now)
	if previousDecides := t.fallback != nil && t.fallback.task != nil; r.OK || !previousDecides {
		t.standing.noteResult(&r)
	}
	if !m.trials.excuse(t, &r) {
		t.countFleetsFailures(&r, began)
		t.adoptFailures(&r, began)
		m.judge.apply(t, r, began, now)
	}
	m.probeGroups.share(t, r, began, now)
	m.machines.follow(t, &r, began, now)
}

// newFallbackTask returns the task that probes a target on trial with its previous check.
func (m *Monitor) newFallbackTask(t *target, f *fallback) *probe.Task {
	f.key.Unlisted = t.key.Unlisted // a saved key lacks it, and the permission may have changed with the edit
	task := &probe.Task{
		Every: f.check.Every, Timeout: f.check.Timeout, Zone: t.task.Zone, Addr: t.task.Addr,
		Probe:  func(ctx context.Context) probe.Result { return m.o.Probe(ctx, f.key, &f.check) },
		Report: func(r probe.Result, began time.Time) { m.reportFallback(t, f, r, began) },
		Late:   m.lateReporter(t, &f.check),
	}
	if name := t.key.host(); name != "" {
		var host hostProbe
		task.Prepare = func(ctx context.Context) { host.resolve(ctx, m.o.Hosts, name) }
		task.Probe = func(ctx context.Context) probe.Result { return host.probe(ctx, m.o.Prober, f.key, &f.check) }
	}
	return task
}

// reportFallback receives a result of a target's previous check.
func (m *Monitor) reportFallback(t *target, f *fallback, r probe.Result, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if t.fallback != f {
		return // the trial ended during the probe
	}
	if !r.OK && m.o.Closed(t.addr, &f.check) {
		return // see portClosed
	}
	m.stats.probed(f.check.Type, &r, now.Sub(began))
	if t.excuseThrottling(&r, now) {
		return
	}
	t.standing.noteResult(&r)
	r.Reason = "check before the edit: " + r.Reason
	m.judge.apply(t, r, began, now)
	m.recorder.record(t, now)
	m.probeGroups.shareFallback(t, r, began, now)
}

// reportAnchor receives a result of a connectivity check.
func (m *Monitor) reportAnchor(w *watch, r probe.Result, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isolation.applyAnchor(w, r, began)
}
