package monitor

import (
	"math"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// Another success changes only the times and counters of a target that is up and calm. So such targets borrow their successes
// together, as a bundle, and the sweep skips them. The work of an idle server then follows its nodes, and not their names.
// Any other result dissolves the bundle first, so each name judges every failure itself.
//
// Invariant: code calls target.refresh before it reads those times and counters, and target.unbundle before it changes a target.

// bundle is calm targets of one probe group that need their next result at the same time.
type bundle struct {
	roster
	dueAt time.Time
	// successes counts the borrowed results. At limit, some target needs to judge one itself.
	successes, limit int
	last             probe.Result
	began, at        time.Time // of last
	sweptAt          time.Time
}

// roster is a set of targets. A target is in one roster at most, and turn.place is its index there.
type roster struct{ targets []*target }

func (r *roster) add(t *target) {
	t.turn.place = len(r.targets)
	r.targets = append(r.targets, t)
}

// remove moves the last target to the free place, so a loop that removes targets must run backwards.
func (r *roster) remove(t *target) {
	last := len(r.targets) - 1
	r.targets[last].turn.place = t.turn.place
	r.targets[t.turn.place] = r.targets[last]
	r.targets = slices.Delete(r.targets, last, last+1)
}

// isCalm reports whether neither a borrowed success nor the passing of time can change what the target's state means.
func (t *target) isCalm(now time.Time) bool {
	e, p := &t.evidence, &t.poll
	passes := t.last.OK && t.outcome == health.Passed && (e.failedAt.IsZero() || e.passingSince.After(e.failedAt))
	isUp := t.judged.State == health.Up && !t.judged.Troubled(now) && t.flaky.own.Failed == 0 && !t.isFlaky()
	isSuspect := t.turn.blamed || t.turn.probation > 0 || (t.seat.machine != nil && t.seat.machine.examined == t)
	isAwaited := !t.waitOver || !t.joining.IsZero() || t.turn.asked || !t.askedAt.IsZero()
	isSpecial := t.fallback != nil || t.isDrilled() || t.portClosed || t.missed > 0 || !t.deferredSince.IsZero()
	voteRests := !p.overruled && p.calmAt.IsZero() && p.heldUntil.IsZero() && p.doubtedAt.IsZero()
	return passes && isUp && voteRests && !isSuspect && !isAwaited && !isSpecial && t.successIsPlain()
}

// successIsPlain reports whether every success counts as such for the target, whatever it says and the other nodes do.
func (t *target) successIsPlain() bool {
	mayBeInferior := t.standing.grade.Fault() != "" || t.standing.tour != nil || t.check.ComparesTLSA()
	readsReply := t.check.Role != steertxt.RoleAny || t.check.Type.ReportsState()
	return !mayBeInferior && !readsReply && !t.check.Hold
}

// bundleIfCalm is called for a target that the sweep has just visited.
func (t *target) bundleIfCalm(now time.Time) {
	ro := t.turn.probeGroup
	if !ro.isLarge() || !t.isCalm(now) || t.isOverdue(t.lastAt, now) {
		return
	}
	b := ro.findBundle(t.turn.dueAt)
	if b == nil {
		b = &bundle{dueAt: t.turn.dueAt, limit: math.MaxInt, sweptAt: now}
		ro.bundles = append(ro.bundles, b)
	}
	if left, ok := t.flaky.own.SuccessesToSettle(t.flakyRule()); ok {
		b.limit = min(b.limit, b.successes+left)
	}
	ro.single.remove(t)
	b.add(t)
	t.turn.bundle = b
	t.turn.counted = b.successes
}

// isOverdue reports whether a result is so old that the target's verdict will soon expire.
func (t *target) isOverdue(result, now time.Time) bool { return now.Sub(result) > 2*t.rule.Every }

func (ro *probeGroup) findBundle(dueAt time.Time) *bundle {
	for _, b := range ro.bundles {
		if b.dueAt.Equal(dueAt) {
			return b
		}
	}
	return nil
}

// refresh gives a target what its bundle has gathered.
func (t *target) refresh() {
	if t.turn.bundle == nil {
		return
	}
	b := t.turn.bundle
	if n := b.successes - t.turn.counted; n > 0 {
		t.turn.counted = b.successes
		t.turn.dueAt = b.dueAt
		t.last = t.borrowed(b.last)
		t.lastAt = b.at
		t.lastBegan = b.began
		t.judged.Seen = due.Later(t.judged.Seen, b.at)
		t.judged.Successes += n
		t.flaky.own = t.flaky.own.WithSuccesses(n, t.flakyRule())
		t.symptoms = symptoms{rightReply: sighting{at: b.at}}
		t.evidence.passedAt = b.began
		t.seat.countedTo = b.began
	}
	t.evidence.workedAt = due.Later(t.lastAt, b.sweptAt)
	if t.seat.machine.takesTurns() && t.turn.probed { // as in machines.review
		t.judged.Seen = due.Later(t.judged.Seen, b.sweptAt)
	}
}

// unbundle lets a target judge its results itself, until a sweep finds it calm again.
func (t *target) unbundle() {
	b, ro := t.turn.bundle, t.turn.probeGroup
	if b == nil {
		return
	}
	t.refresh()
	b.remove(t)
	ro.single.add(t)
	t.turn.bundle = nil
	if len(b.targets) == 0 {
		ro.bundles = slices.DeleteFunc(ro.bundles, func(other *bundle) bool { return other == b })
	}
}

// dissolve unbundles the targets of the matching bundles.
func (ro *probeGroup) dissolve(matches func(*bundle) bool) {
	for _, b := range slices.Backward(ro.bundles) {
		if !matches(b) {
			continue
		}
		for _, t := range slices.Backward(b.targets) {
			t.unbundle()
		}
	}
}

// lendToBundles lends a result to the bundles that are due. It dissolves those whose targets must judge the result themselves.
func (ro *probeGroup) lendToBundles(r *probe.Result, began, now time.Time) {
	ro.dissolve(func(b *bundle) bool { return !now.Before(b.dueAt) && (!r.OK || b.successes+1 >= b.limit) })
	for _, b := range ro.bundles {
		if !now.Before(b.dueAt) {
			b.dueAt = b.targets[0].nextLoan(now)
			b.successes++
			b.last = *r
			b.began = began
			b.at = now
		}
	}
}

// reviewBundles is called before each sweep of the single targets.
func (rs *probeGroups) reviewBundles(now time.Time) {
	for _, ro := range rs.byKey {
		ro.dissolve(func(b *bundle) bool {
			first := b.targets[0]
			first.refresh()
			// Bundles fall into step by chance. The sweep then moves the targets of the smaller one to the larger.
			absorbs := func(other *bundle) bool {
				return other != b && other.dueAt.Equal(b.dueAt) && len(other.targets) >= len(b.targets)
			}
			return first.isOverdue(first.lastAt, now) || slices.ContainsFunc(ro.bundles, absorbs)
		})
		for _, b := range ro.bundles {
			b.sweptAt = now
		}
	}
}
