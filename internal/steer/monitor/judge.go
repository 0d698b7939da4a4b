package monitor

import (
	"log/slog"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// judge turns probe results, or the lack of them, into this server's own verdict on a target. Its state
// is in the targets. The caller must call recorder.record afterwards.
//
// Invariant: it marks a remote target dead only if isolationGuard agrees. A wrong role marks a target down
// without the guard, because the target has responded.
type judge struct {
	log       *slog.Logger
	dirty     due.Signal
	schedules schedules
	pauses    *pauseDetector
	agents    *agents
	recorder  *recorder
	isolation *isolationGuard

	comparisons *comparisons
	passes      passes
}

// apply updates a target with a result of the check that decides.
func (j *judge) apply(t *target, r probe.Result, began, now time.Time) {
	j.passes.lend(t)
	t.noteReply(&r)
	if t.ignoresDrill(&r) {
		return
	}
	j.comparisons.failIfInferior(t, &r)
	t.last, t.lastAt = r, now
	wrongRole := t.check.Role != steertxt.RoleAny && r.Role != steertxt.RoleAny && r.Role != t.check.Role
	responded := r.OK || wrongRole
	j.followDrill(t, &r, responded, now)
	j.updateRefusal(t, &r)
	if r.Refused || (r.OK && t.awaitsComparison(now)) {
		return
	}
	if t.failsExcused() && !responded && !r.Simulated {
		j.excuse(t)
		return
	}
	// The failure is, or may be, on our side, so it doesn't count against the target.
	if r.Local || (!responded && j.isolation.explainsEarlier(t, began)) {
		j.abandonAsk(t)
		return
	}

	firstResult := t.lastBegan.IsZero()
	t.lastBegan = began
	if didPass := t.outcome == health.Passed; firstResult || r.OK != didPass {
		t.turnedAt = began
	}
	t.outcome = outcomeOf(r.OK, wrongRole)
	t.evidence.note(t.outcome, began)
	if r.OK {
		t.countFleetsProbes(began)
	}
	t.noteExpiry(&r, began, now)
	if responded || !j.isolation.cutsOff(t) {
		t.judgeFlaky(responded, r.Reason)
		t.noteSymptoms(&r, now)
	}
	j.answerAsk(t, responded, began)
	switch {
	case t.key.Near: // a node at this site proves nothing about isolation
	case responded:
		j.isolation.noteReply(t, began, now)
	case firstResult && t.judged.Dead(): // it was already down before a restart
		j.isolation.noteSuspect(t, began, j.pauses.resumed, now)
	}
	j.agents.apply(t, &r)
	t.catchUp(responded)
	switch wasWrong := t.settleDoubt(r.OK, began); {
	case wrongRole:
		next, changed := health.Demote(t.judged, t.rule, now)
		j.settle(t, next, changed, now)
	case wasWrong:
		t.flaky.own = t.flaky.own.Excused()
		j.settle(t, health.Acquit(t.judged, now), true, now)
	default:
		j.takeResult(t, r.OK, began, now)
	}
	j.schedules.retry(t, responded)
}

func outcomeOf(ok, wrongRole bool) health.Outcome {
	switch {
	case wrongRole:
		return health.OtherRole
	case ok:
		return health.Passed
	}
	return health.Failed
}

// answerAsk publishes a result for which a caller of Monitor.Ask waits. The request ends when a probe that
// began after it gets a response, or fails for a target that is already dead.
func (j *judge) answerAsk(t *target, responded bool, began time.Time) {
	if t.askedAt.IsZero() {
		return
	}
	conclusive := responded || t.judged.Dead()
	if conclusive && !began.Before(t.askedAt) {
		t.askedAt = time.Time{}
	}
	j.dirty.Wake()
}

// abandonAsk ends a request of Monitor.Ask for a target that this machine cannot probe.
func (j *judge) abandonAsk(t *target) {
	if !t.askedAt.IsZero() && (t.cannotProbe() || t.refused != "") {
		t.askedAt = time.Time{}
		j.dirty.Wake()
	}
}

// updateRefusal updates whether a target may be probed, since this machine's addresses can change at
// any time. An unprobed target is unknown, and counts as live unless the peers find it down.
func (j *judge) updateRefusal(t *target, r *probe.Result) {
	wasRefused := t.refused != ""
	if r.Refused == wasRefused {
		return
	}
	t.refused = ""
	if r.Refused {
		t.refused = r.Reason
		j.log.Warn("node is not probed and is assumed to be up: to probe it, add its address to probe-allow", "event", "node-not-probed",
			"address", t.key.Node(), "check", t.name, "zone", t.zone, "reason", r.Reason)
		j.settle(t, health.Target{}, false, t.lastAt)
	}
	j.dirty.Wake()
}

// takeResult applies a probe result, but defers marking the target down if this server may be
// isolated, or if the failure needs confirmation.
func (j *judge) takeResult(t *target, ok bool, began, now time.Time) {
	next, changed := health.Judge(t.judged, ok, t.rule, now)
	goesDown := changed && next.Dead()
	unconfirmed := goesDown && t.needsConfirmation(next.Fails)
	// The guard has let the first failure count, and is asked again only for the last one.
	retried := unconfirmed && next.Fails > 1 && t.deferredSince.IsZero()
	if goesDown && !retried && j.isolation.defers(t, began, now) {
		return
	}
	if unconfirmed {
		t.judged = health.Withhold(t.judged, now)
		j.isolation.clearPending(t)
		j.schedules.confirm(t, now)
		j.dirty.Wake()
		return
	}
	j.settle(t, next, changed, now)
}

// settle stores a target's new state, which replaces any deferred verdict.
func (j *judge) settle(t *target, next health.Target, changed bool, now time.Time) {
	j.isolation.clearPending(t)
	j.recorder.settle(t, next, changed, now)
}

// age applies the timeouts that have expired for a target since the last sweep. Sweeps can be far
// apart, because ticks are dropped while publishing.
func (j *judge) age(t *target, before, now time.Time) {
	if t.refused != "" {
		j.abandonAsk(t) // no result will do that
	}
	next, changed := health.Expire(t.judged, t.rule, now)
	expires := changed || next.Stale
	// A process that was paused received no results, so their absence proves nothing yet.
	justResumed := now.Sub(j.pauses.resumed) <= t.rule.Lifetime()
	if (expires && justResumed) || (changed && j.isolation.defersExpiry(t, now)) {
		next = t.judged
		changed = false
	}
	joinTimedOut := !t.joining.IsZero() && !t.joining.After(now)
	calmedDown := t.judged.Troubled(before) && !t.judged.Troubled(now)
	was := t.judged.Verdict()
	t.judged = next
	if changed {
		j.recorder.logTurn(t, was, "no recent result; last result: "+t.last.Reason)
	}
	if joinTimedOut {
		t.joining = time.Time{}
	}
	if changed || joinTimedOut || calmedDown {
		j.dirty.Wake()
	}
}
