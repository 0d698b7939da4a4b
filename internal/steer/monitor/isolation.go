package monitor

import (
	"context"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
)

const (
	// anchorEvery is the interval between routine probes of an anchor.
	anchorEvery = 5 * time.Second
	// anchorTimeout is the timeout of a connectivity check. It bounds how long unresponsive anchors
	// can delay marking a node down.
	anchorTimeout = time.Second
	// askGap is the minimum interval between early anchor probes; see probeAnchorsEarly.
	askGap = 50 * time.Millisecond
	// maxAnchorProbes limits the anchor probes in flight. They never queue behind target probes.
	maxAnchorProbes = 32
)

// Anchor is a highly available remote host used to check this server's connectivity.
type Anchor struct {
	Name  string // display name
	Probe func(context.Context) probe.Result
}

// watch is the probe state of an anchor.
type watch struct {
	name   string
	task   *probe.Task
	began  time.Time // start of the last finished probe
	last   probe.Result
	at     time.Time // when that probe's result arrived
	warned bool      // a local failure has been logged
}

// SetAnchors replaces the anchors and restarts isolation detection.
func (m *Monitor) SetAnchors(list []Anchor) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.anchors {
		m.anchorSchedule.Remove(w.task)
	}
	m.watchAnchors(list)
	m.resolve(time.Now())
}

// SetSite sets this server's site (see Options.Site). It applies to programs bound from now on.
func (m *Monitor) SetSite(site string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.site = site
}

func (m *Monitor) watchAnchors(list []Anchor) {
	m.isolation, m.anchors = health.NewIsolation(len(list)), nil
	for i, a := range list {
		w := &watch{name: a.Name}
		w.task = &probe.Task{
			Every: anchorEvery, Timeout: anchorTimeout, Probe: a.Probe,
			Report: func(r probe.Result, began time.Time) { m.reportAnchor(i, w, r, began) },
		}
		m.anchors = append(m.anchors, w)
		m.anchorSchedule.Add(w.task)
	}
}

func (m *Monitor) reportAnchor(i int, w *watch, r probe.Result, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i >= len(m.anchors) || m.anchors[i] != w {
		return // the anchor has been replaced
	}
	now := time.Now()
	fell := w.last.OK && !r.OK
	w.began, w.last, w.at = began, r, now
	if fell {
		m.confirmLoss(now)
	}
	cannotProbe := r.Local && !r.Silent // a timeout during a stall does not make the anchor unusable
	if cannotProbe && !w.warned {
		w.warned = true
		m.o.Log.Warn("cannot run a connectivity check (anchors) from this machine",
			"event", "anchor-unusable", "anchor", w.name, "reason", r.Reason)
	}
	if m.isolation.RecordAnchor(i, r.OK, cannotProbe, began, now) {
		m.endIsolation("anchor "+w.name, now)
	}
	m.resolve(now)
}

// answered records a reply from a remote target as evidence that this server is not isolated.
func (m *Monitor) answered(t *target, began, now time.Time) {
	if len(m.anchors) == 0 || m.vicinity.holds(t.addr) {
		return
	}
	if m.isolation.Answered(began, now) {
		m.endIsolation(t.key.Node(), now)
	}
	m.resolve(now)
}

// probeAnchorsEarly starts the connectivity checks in parallel with a probe that could mark t down,
// so that the decision need not wait for them. m.mu must be held.
func (m *Monitor) probeAnchorsEarly(t *target) {
	if len(m.anchors) == 0 {
		return
	}
	now, j := time.Now(), &t.judged
	if !t.key.Near && t.deferredSince.IsZero() && !j.Dead() && j.Fails > 0 && j.Fails+1 >= t.rule.Fall && now.Sub(m.asked) >= askGap {
		m.asked = now
		m.ask(now)
	}
}

// ask probes every anchor whose last finished probe started before since.
func (m *Monitor) ask(since time.Time) {
	for _, w := range m.anchors {
		if w.began.Before(since) {
			m.anchorSchedule.Soon(w.task)
		}
	}
}

// rule decides whether a remote target may be marked down, or whether its failures could be caused
// by this server being isolated.
func (m *Monitor) rule(t *target, began, now time.Time) health.IsolationDecision {
	was, _ := m.isolation.Since()
	ruling := m.isolation.Rule(began, now)
	if since, until := m.isolation.Since(); was.IsZero() && !since.IsZero() {
		m.expired = false
		m.o.Log.Warn("this server is isolated: all connectivity checks (anchors) failed and no node outside its site is responding; "+
			"remote nodes will not be marked down", "event", "isolation-started",
			"first", t.key.Node(), "until", until.UTC().Format(time.RFC3339),
			"remedy", "check this server's network; run geodns status to list the deferred health changes")
	}
	return ruling
}

// withhold records a failure that would mark a target down, but keeps the current verdict.
func (m *Monitor) withhold(t *target, began time.Time, ruling health.IsolationDecision, now time.Time) {
	before := t.judged.Troubled(now)
	t.judged = health.Withhold(t.judged, now)
	if t.deferredSince.IsZero() {
		t.deferredSince = began
	}
	m.waiting[t] = true
	met := false
	if ruling == health.Pending {
		m.ask(t.deferredSince)
	} else {
		met = m.endWait(t)
	}
	if met || before != t.judged.Troubled(now) {
		m.change()
	}
}

// suspect is a failed probe whose cause is not known yet.
type suspect struct {
	*target
	began time.Time
}

// noteSuspect checks for isolation when a target that was down before a restart fails again. After
// a long isolation all remote targets are down, so no verdict change would start the check.
func (m *Monitor) noteSuspect(t *target, began, now time.Time) {
	if m.suspect.target == nil && t.judged.Seen.Before(m.resumed) {
		m.suspect = suspect{t, began}
		m.ask(began)
		m.resolve(now)
	}
}

// expiryDeferred reports whether a target without recent results keeps its verdict because this server is,
// or may be, isolated.
func (m *Monitor) expiryDeferred(t *target, now time.Time) bool {
	if t.key.Near {
		return false
	}
	expired := t.judged.Seen.Add(t.rule.Lifetime())
	ruling := m.rule(t, expired, now)
	if ruling == health.Pending {
		m.ask(expired)
	}
	return ruling != health.Counts
}

func (m *Monitor) clearPending(t *target) {
	t.deferredSince = time.Time{}
	delete(m.waiting, t)
}

// resolve re-evaluates deferred health changes. It marks targets down once isolation is ruled out
// or has lasted too long.
func (m *Monitor) resolve(now time.Time) {
	if s := m.suspect; s.target != nil && m.rule(s.target, s.began, now) != health.Pending {
		m.suspect.target = nil
	}
	fell := 0
	for t := range m.waiting {
		switch m.rule(t, t.deferredSince, now) {
		case health.Counts:
			fell++
			m.settle(t, health.Fall(t.judged, now), true, now)
		case health.Pending:
			m.ask(t.deferredSince)
		case health.Withheld:
			if m.endWait(t) {
				m.change()
			}
		}
		m.record(t, now)
	}
	if since, _ := m.isolation.Since(); fell > 0 && !since.IsZero() && !m.expired {
		m.expired = true
		m.o.Log.Warn("this server is still cut off from the network and has stopped waiting: "+
			"marking the nodes that it cannot reach as down, although they may be healthy", "event", "isolation-hold-expired",
			"down", fell, "since", since.UTC().Format(time.RFC3339), "remedy", "check this server's network")
	}
}

// endIsolation resets the failure counts of remote targets, so that failures during isolation don't
// count towards marking them down.
func (m *Monitor) endIsolation(by string, now time.Time) {
	m.o.Log.Warn("this server is no longer isolated", "event", "isolation-ended", "answered", by, "held", len(m.waiting))
	clear(m.waiting)
	if m.o.Reconnected != nil {
		m.o.Reconnected()
	}
	for _, t := range m.targets {
		if t != nil && !t.key.Near {
			before := t.judged.Troubled(now)
			t.judged, t.deferredSince = health.ResetFailures(t.judged), time.Time{}
			t.flaky.own = t.flaky.own.Excused()
			m.record(t, now)
			if before != t.judged.Troubled(now) {
				m.change()
			}
		}
	}
}

// Isolation describes this server's connectivity.
type Isolation struct {
	Anchors []AnchorState
	// Since is when isolation was detected, and Until is when deferred health changes take effect.
	// Both are zero if the server is not isolated.
	Since, Until time.Time
	// Held counts the targets that would be down if the server were not isolated.
	Held int
}

// AnchorState is an anchor's most recent probe result.
type AnchorState struct {
	Name string
	Last probe.Result
	At   time.Time // when the probe finished, or zero if none has
}

// Isolation returns this server's current connectivity.
func (m *Monitor) Isolation() (i Isolation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.anchors {
		i.Anchors = append(i.Anchors, AnchorState{w.name, w.last, w.at})
	}
	if i.Since, i.Until = m.isolation.Since(); !i.Since.IsZero() {
		i.Held = len(m.waiting)
	}
	return i
}

// SiteDeclared reports whether any bound program declares this server's site.
func (m *Monitor) SiteDeclared() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.vicinity) > 0
}
