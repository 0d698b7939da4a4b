package monitor

import (
	"log/slog"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// isolationGuard keeps remote targets from going down while this server is, or may be, cut off from them.
// health.Isolation has the rules. The guard collects the evidence for them, and holds the deferred verdicts.
//
// Invariant: a target is in waiting exactly while its deferredSince is set. A target at this server's
// site never is.
type isolationGuard struct {
	log         *slog.Logger
	dirty       due.Signal
	reconnected func() // see Options.Reconnected
	schedules   schedules
	targets     *targetSet
	vicinity    vicinity
	startup     *startup
	recorder    *recorder

	anchors  *anchorSet
	detector *health.Isolation
	waiting  map[*target]bool // targets with a deferred down verdict
	suspect  suspect          // see noteSuspect
	expired  bool             // isolation has lasted longer than health.HoldFor, and that has been logged
}

// suspect is a failed probe whose cause is not known yet.
type suspect struct {
	target *target // nil if there is none
	began  time.Time
}

// setAnchors replaces the anchors and restarts isolation detection.
func (g *isolationGuard) setAnchors(list []Anchor) {
	g.detector = health.NewIsolation(len(list))
	g.anchors.replace(list)
	g.resolve(time.Now())
}

func (g *isolationGuard) isolated() bool {
	since, _ := g.detector.Since()
	return !since.IsZero()
}

// cutsOff reports whether this server is isolated from a target now.
func (g *isolationGuard) cutsOff(t *target) bool { return !t.key.Near && g.isolated() }

// explainsEarlier reports whether a failed probe began before the end of an isolation that is over now.
func (g *isolationGuard) explainsEarlier(t *target, began time.Time) bool {
	return !t.key.Near && g.detector.Outdated(began)
}

// applyAnchor records the result of a connectivity check.
func (g *isolationGuard) applyAnchor(w *watch, r probe.Result, began time.Time) {
	if !g.anchors.has(w) {
		return
	}
	now := time.Now()
	firstFailure := w.last.OK && !r.OK
	w.began = began
	w.last = r
	w.at = now
	if firstFailure {
		g.confirmLoss(now)
	}
	cannotProbe := r.Local && !r.Silent // a timeout during a stall does not make the anchor unusable
	if cannotProbe && !w.warned {
		w.warned = true
		g.log.Warn("cannot run a connectivity check (anchors) from this machine",
			"event", "anchor-unusable", "anchor", w.name, "reason", r.Reason)
	}
	if ended := g.detector.RecordAnchor(w.index, r.OK, cannotProbe, began, now); ended {
		g.endIsolation("anchor "+w.name, now)
	}
	g.resolve(now)
}

// noteReply records a reply from a remote target as evidence that this server is not isolated.
func (g *isolationGuard) noteReply(t *target, began, now time.Time) {
	if g.anchors.empty() || g.vicinity.holds(t.addr) {
		return
	}
	if ended := g.detector.Answered(began, now); ended {
		g.endIsolation(t.key.Node(), now)
	}
	g.resolve(now)
}

// noteSuspect checks for isolation when a target that was down before a restart fails again. After
// a long isolation all remote targets are down, so no verdict change would start the check.
func (g *isolationGuard) noteSuspect(t *target, began, resumed, now time.Time) {
	if g.suspect.target == nil && t.judged.Seen.Before(resumed) {
		g.suspect = suspect{t, began}
		g.anchors.refresh(began)
		g.resolve(now)
	}
}

// probeAnchorsEarly starts the connectivity checks in parallel with a probe that could mark t down,
// so that the decision need not wait for them.
func (g *isolationGuard) probeAnchorsEarly(t *target) {
	if g.anchors.empty() || t.key.Near {
		return
	}
	downOrDeferred := t.judged.Dead() || !t.deferredSince.IsZero()
	oneFailureFromDown := t.judged.Fails > 0 && t.judged.Fails+1 >= t.rule.Fall
	if oneFailureFromDown && !downOrDeferred {
		g.anchors.probeEarly(time.Now())
	}
}

// decide determines whether a remote target may be marked down, or whether its failures could be caused
// by this server being isolated. It is also where an isolation is detected.
func (g *isolationGuard) decide(t *target, began, now time.Time) health.IsolationDecision {
	wasIsolated := g.isolated()
	decision := g.detector.Rule(began, now)
	if !wasIsolated && g.isolated() {
		g.expired = false
		_, until := g.detector.Since()
		g.log.Warn("this server is isolated: all connectivity checks (anchors) failed and no node outside its site is responding; "+
			"remote nodes will not be marked down", "event", "isolation-started",
			"first", t.key.Node(), "until", until.UTC().Format(time.RFC3339),
			"remedy", "check this server's network; run geodns status to list the deferred health changes")
	}
	return decision
}

// defers is called for a failure that would mark a target down, and reports whether the target must keep
// its verdict instead. If so, the failure has been counted.
func (g *isolationGuard) defers(t *target, began, now time.Time) bool {
	if t.key.Near {
		return false
	}
	if !t.deferredSince.IsZero() {
		began = t.deferredSince // evidence counts from the first such failure
	}
	decision := g.decide(t, began, now)
	if decision == health.Counts {
		return false
	}
	g.withhold(t, began, decision, now)
	return true
}

// withhold records a failure that would mark a target down, but keeps the current verdict.
func (g *isolationGuard) withhold(t *target, began time.Time, decision health.IsolationDecision, now time.Time) {
	wasTroubled := t.judged.Troubled(now)
	t.judged = health.Withhold(t.judged, now)
	t.deferredSince = began
	g.waiting[t] = true
	joined := false
	if decision == health.Pending {
		g.anchors.refresh(began)
	} else {
		joined = g.startup.endWait(t) // no verdict will come while the server is isolated
	}
	if joined || wasTroubled != t.judged.Troubled(now) {
		g.dirty.Wake()
	}
}

// defersExpiry reports whether a target without recent results keeps its verdict because this server is,
// or may be, isolated.
func (g *isolationGuard) defersExpiry(t *target, now time.Time) bool {
	if t.key.Near {
		return false
	}
	expiredAt := t.judged.Seen.Add(t.rule.Lifetime())
	decision := g.decide(t, expiredAt, now)
	if decision == health.Pending {
		g.anchors.refresh(expiredAt)
	}
	return decision != health.Counts
}

// clearPending drops a target's deferred verdict, if it has one.
func (g *isolationGuard) clearPending(t *target) {
	t.deferredSince = time.Time{}
	delete(g.waiting, t)
}

// recheck probes the anchors again while anything depends on them. It is called once per sweep.
func (g *isolationGuard) recheck(now time.Time) {
	if len(g.waiting) > 0 || g.isolated() {
		g.anchors.refresh(now)
		g.resolve(now)
	}
}

// resolve re-evaluates deferred health changes. It marks targets down once isolation is ruled out
// or has lasted too long.
func (g *isolationGuard) resolve(now time.Time) {
	if s := g.suspect; s.target != nil && g.decide(s.target, s.began, now) != health.Pending {
		g.suspect.target = nil // the cause of its failure is known now
	}
	markedDown := 0
	for t := range g.waiting {
		switch g.decide(t, t.deferredSince, now) {
		case health.Counts:
			g.clearPending(t)
			if t.needsConfirmation(t.judged.Fails) {
				g.schedules.confirm(t, now)
				g.dirty.Wake()
				break
			}
			markedDown++
			g.recorder.settle(t, health.Fall(t.judged, now), true, now)
		case health.Pending:
			g.anchors.refresh(t.deferredSince)
		case health.Withheld: // no verdict will come while the server is isolated
			if joined := g.startup.endWait(t); joined {
				g.dirty.Wake()
			}
		}
		g.recorder.record(t, now)
	}
	// An isolated server marks targets down only after health.HoldFor.
	if markedDown > 0 && g.isolated() && !g.expired {
		g.expired = true
		since, _ := g.detector.Since()
		g.log.Warn("this server is still cut off from the network and has stopped waiting: "+
			"marking the nodes that it cannot reach as down, although they may be healthy", "event", "isolation-hold-expired",
			"down", markedDown, "since", since.UTC().Format(time.RFC3339), "remedy", "check this server's network")
	}
}

// endIsolation resets the failure counts of remote targets, so that failures during isolation don't
// count towards marking them down. by names the host that responded.
func (g *isolationGuard) endIsolation(by string, now time.Time) {
	g.log.Warn("this server is no longer isolated", "event", "isolation-ended", "answered", by, "held", len(g.waiting))
	clear(g.waiting)
	if g.reconnected != nil {
		g.reconnected()
	}
	for t := range g.targets.all {
		if t.key.Near {
			continue
		}
		t.unbundle()
		wasTroubled := t.judged.Troubled(now)
		t.judged = health.ResetFailures(t.judged)
		t.deferredSince = time.Time{}
		t.flaky.own = t.flaky.own.Excused()
		g.recorder.record(t, now)
		if wasTroubled != t.judged.Troubled(now) {
			g.dirty.Wake()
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

func (g *isolationGuard) snapshot() Isolation {
	i := Isolation{Anchors: g.anchors.states()}
	i.Since, i.Until = g.detector.Since()
	if g.isolated() {
		i.Held = len(g.waiting)
	}
	return i
}

// Isolation returns this server's current connectivity.
func (m *Monitor) Isolation() Isolation {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isolation.snapshot()
}

// SetAnchors replaces the anchors and restarts isolation detection.
func (m *Monitor) SetAnchors(list []Anchor) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isolation.setAnchors(list)
}
