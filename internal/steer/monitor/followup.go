package monitor

import (
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// Rare turns must not make verdicts slow. So a probe that fails is repeated until there is a verdict, and the machine's
// other targets need only one probe each to share it. A target that is out goes back to its turns.

// followUp is what a machine's probes have shown across its targets.
type followUp struct {
	// examined is the one target that is probed in every interval until it is found flaky or steady, or nil.
	examined *target
	// anyReply is the last right reply for any target.
	// anyConnection is the last connection. They show sooner than a target's own turns that a node that is out has died.
	anyReply, anyConnection sighting
	// recalledTo is when the last probe that recall has planned starts.
	recalledTo time.Time
}

// needsQuickProbes reports whether a target is probed in every interval, instead of waiting for its turn.
func (t *target) needsQuickProbes() bool {
	if t.last.Local {
		return !t.last.NoRoute && !t.last.Refused // the cause may be brief, and the verdict would expire before the next turn
	}
	awaited := !t.turn.probed || !t.waitOver || t.turn.asked
	busy := t.outHere() && t.symptoms.strained
	undecided := t.failsItself() && t.judged.Fails < t.rule.Fall && !busy && !t.neverPassed()
	return awaited || undecided || t == t.seat.machine.examined
}

// failsItself reports whether the target's last own probe has failed, and counted.
func (t *target) failsItself() bool { return !t.seat.failingAt.IsZero() && t.fallback == nil }

// siblings yields the targets that are likely to share a target's fault. Among many names, probeGroups.share finds the
// faults of the whole machine, so they are only the name's other addresses.
func (t *target) siblings(yield func(*target) bool) {
	mc := t.seat.machine
	for other := range mc.targets {
		related := !mc.manyNames || other.seat.name == t.seat.name
		if other != t && related && !yield(other) {
			return
		}
	}
}

// adoptFailures is called before a result of a target's own probe is judged. A target that fails would also have
// failed the probes that its siblings have failed since it last passed.
func (t *target) adoptFailures(r *probe.Result, began time.Time) {
	mc := t.seat.machine
	if !mc.takesTurns() || r.OK || r.Local || t.seat.passedAt.IsZero() {
		return
	}
	for other := range t.siblings {
		// Probes that overlap can fail for one short cause, so the sibling's last one counts only if it came earlier.
		earlier := other.judged.Fails
		if began.Sub(other.lastBegan) < t.rule.Every/2 {
			earlier--
		}
		if other.failsItself() && other.seat.failingAt.After(t.seat.passedAt) {
			t.judged.Fails = max(t.judged.Fails, min(earlier, t.rule.Fall-1))
		}
	}
}

// countFleetsProbes is called before a success is judged. Between two successes, a target that takes turns has missed
// probes that the fleet has made instead. They count too, so that a recovery takes as long as without turns.
// They do not count against flakiness, because any of them may have failed.
func (t *target) countFleetsProbes(began time.Time) {
	s := &t.seat
	every := t.rule.Every
	intervals := max(1, int(began.Sub(s.countedTo).Round(every)/every))
	s.countedTo = s.countedTo.Add(time.Duration(intervals) * every)
	if farAhead := s.countedTo.Sub(began) > health.MaxSharers*every; farAhead || t.judged.Successes == 0 {
		s.countedTo = began
	}
	if !s.machine.takesTurns() || t.judged.Successes == 0 {
		return
	}
	t.judged.Successes += min(intervals, health.MaxSharers+1) - 1
}

// countFleetsFailures is like countFleetsProbes for a target of a machine that has stopped replying. Otherwise it would
// count as flaky, and so as better than dead, for minutes.
func (t *target) countFleetsFailures(r *probe.Result, began time.Time) {
	mc := t.seat.machine
	failsNow := !r.OK && !r.Local
	failedBefore := t.judged.Dead() && t.judged.Fails > 0 && !t.lastBegan.IsZero()
	if !mc.takesTurns() || !failsNow || !failedBefore {
		return
	}
	if mayShed := r.MayBeLoad() && mc.anyReply.misses < health.FlakyPatience; mayShed {
		return
	}
	missed := int(began.Sub(t.lastBegan)/t.rule.Every) - 1
	for range min(missed, health.Turns*health.MaxSharers) {
		t.judged.Fails++
		t.judgeFlaky(false, r.Reason)
	}
}

// follow draws the consequences of a result of a target's own probe, which the target has judged.
func (ms *machines) follow(t *target, r *probe.Result, began, now time.Time) {
	mc := t.seat.machine
	if mc == nil {
		return
	}
	mc.arrangeIfChanged()
	t.seat.startedAt = began
	if !r.Local {
		changed := t.seat.note(r.OK, began)
		mc.anyReply.note(r.OK, now)
		mc.anyConnection.note(r.OK || r.Connected, now)
		if mc.takesTurns() && t.fallback == nil {
			ms.examine(t, r, now)
			ms.informSiblings(t, r, changed, began, now)
		}
	}
	ms.schedule.Park(t.task, mc.takesTurns() && !t.needsQuickProbes())
}

// note records a result, and reports whether it differs from the previous one.
func (s *seat) note(ok bool, began time.Time) (changed bool) {
	changed = ok != s.failingAt.IsZero()
	if ok {
		s.passedAt = began
		s.failingAt = time.Time{}
	} else if changed {
		s.failingAt = began
	}
	return changed
}

// examine finds out whether a machine is flaky, with the probes of only one target. The siblings that fail meanwhile
// share what that target finds.
func (ms *machines) examine(t *target, r *probe.Result, now time.Time) {
	mc := t.seat.machine
	if mc.examined == nil && !r.OK && !t.judged.Dead() && !t.flaky.own.Flaky() {
		mc.examined = t
	}
	if mc.examined != t {
		return
	}
	found := t.flaky.own
	if found.Failed == 0 || found.Flaky() || t.judged.Dead() {
		mc.examined = nil
	}
	if scattered := !r.OK && found.Failed > t.judged.Fails; !scattered {
		return
	}
	for other := range t.siblings {
		switch {
		case !other.isSound():
		case other.flaky.own.Failed == 0:
			ms.start(other, now)
		case other.flaky.own.Failed < found.Failed:
			other.flaky.own = found
			other.symptoms.strained = t.symptoms.strained
			ms.probeGroups.recorder.record(other, now)
		}
	}
}

// informSiblings lets the machine's other targets fail and return together with t. changed is from seat.note.
func (ms *machines) informSiblings(t *target, r *probe.Result, changed bool, began, now time.Time) {
	mc := t.seat.machine
	if r.OK && t.symptoms.strained { // the others need not wait for a lucky turn to show that they serve too
		for other := range t.siblings {
			other.symptoms.strained = other.symptoms.strained || (other.failsItself() && other.last.MayBeLoad())
		}
	}
	nextProbeDecides := t.judged.Fails == t.rule.Fall-1 && !t.judged.Dead()
	justChanged := t.judged.Since.Equal(now)
	switch {
	case !r.OK && (nextProbeDecides || justChanged):
		ms.callWitnesses(t, began, now)
	case r.OK && t.outHere() && changed && !t.symptoms.strained:
		// Each one that passes calls the next two, so even many names are soon back, and a lucky probe costs little.
		stillFailing := func(other *target) bool {
			return other.failsItself() && !other.last.OK && other.seat.startedAt.Before(began)
		}
		ms.recall(mc.longestWaiting(stillFailing), now)
		ms.recall(mc.longestWaiting(stillFailing), now)
	case r.OK && (t.outHere() || justChanged):
		ms.lendSuccess(t, r, began, now)
	}
}

// recall probes a target out of turn. Many names take that at no more than twice the rate of their turns. t may be nil.
func (ms *machines) recall(t *target, now time.Time) {
	if t == nil {
		return
	}
	mc := t.seat.machine
	mc.arrangeIfChanged()
	if mc.manyNames {
		mc.recalledTo = due.Later(now, mc.recalledTo.Add(mc.gap()/2))
	}
	ms.start(t, due.Later(now, mc.recalledTo))
}

// callWitnesses probes the siblings at the time of the probe that decides on t, or now if that is over.
func (ms *machines) callWitnesses(t *target, began, now time.Time) {
	at := now
	if !t.judged.Dead() {
		at = began.Add(t.rule.Every)
	}
	for other := range t.siblings {
		if !other.judged.Dead() && other.seat.startedAt.Before(t.seat.failingAt) {
			other.seat.startedAt = now
			ms.schedule.Rouse(other.task, at)
		}
	}
}

// lendSuccess counts a success for the machine's targets that are on their way back too.
func (ms *machines) lendSuccess(from *target, r *probe.Result, began, now time.Time) {
	for t := range from.seat.machine.targets {
		if t.isReturning() && !t.turn.asked && began.Sub(t.seat.countedTo) > t.rule.Every/2 {
			ms.probeGroups.lendOwnCheck(t, t.borrowed(*r), began, now)
		}
	}
}

// followPeers probes a target out of turn if a peer has just reached another verdict than this server's last probe suggests.
func (ms *machines) followPeers(t *target, was health.Count, now time.Time) {
	is := t.poll.tally.Servers
	if !t.seat.machine.takesTurns() {
		return
	}
	failsThere := is.Down > was.Down && t.last.OK && t.turn.probeGroup.streak == 0
	worksThere := is.Up > was.Up && !t.last.OK && t.failsItself()
	// If a peer's verdict on many names changes at once, the whole machine is concerned, and the turns show that.
	backlog := t.seat.machine.recalledTo.Sub(now)
	if (failsThere || worksThere) && backlog < t.rule.Every {
		ms.recall(t, now)
	}
}
