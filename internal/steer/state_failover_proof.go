package steer

import (
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
	"geodns/internal/steer/failoversync"
)

// This file decides what the latest probes prove about a failover's steps. Verdicts alone are not enough
// for a move: when all steps fail or recover at one instant, their verdicts still change one by one.

const (
	// peersEvery is how often a failover that waits looks again. Proof from the fleet's peers comes with
	// time, and not with a result.
	peersEvery = time.Second
	// activeEvery is how often it looks while it waits for the active step's next probe.
	activeEvery = 100 * time.Millisecond
)

// ProbeResults gives access to the latest individual probe results. If it is nil, all probes are
// assumed to pass.
type ProbeResults struct {
	// Last returns the start time and outcome of a slot's last finished probe. The time is zero if
	// none has finished.
	Last func(slot uint32) (began time.Time, outcome health.Outcome)
	// PassingSince, if not nil, returns when a slot's probes began to pass again, or zero unless that
	// was recently.
	PassingSince func(slot uint32) time.Time
	// LastPassed, if not nil, returns the start of a slot's last probe that passed, or zero.
	LastPassed func(slot uint32) time.Time
	// Isolated, if not nil, reports whether this server is cut off, so that remote nodes fail their probes
	// although they may work.
	Isolated func() bool
	// Wait is how long to wait for the first probe results.
	Wait time.Duration
	// Starting is set before the server answers queries, when only the first results are available.
	Starting bool
}

// probes reports whether individual results are available.
func (in *Inputs) probes() bool { return in.Probes != nil && in.Slots != nil }

// needsProof reports whether leaving the active step has to wait for probes. A drain is an order, and a
// server that is starting does not know what its probes found before.
func (fo failover) needsProof(x *failoverMemory, active int) bool {
	starting := fo.in.Probes != nil && fo.in.Probes.Starting
	return active >= 0 && !starting && !fo.drainedOut(x, active)
}

// drainedOut reports whether a drain, and not a failure, has taken the active step out.
func (fo failover) drainedOut(x *failoverMemory, active int) bool {
	s := &fo.steps[active]
	return fo.drains(s) > x.drainsWhileUp && fo.healthyButDrained(s)
}

// drains returns the number of a step's records that are drained.
func (fo failover) drains(s *step) (n int) {
	fo.eachOf(s, func(x *member) {
		if fo.eligible(fo.in, x, Normal) == Drained {
			n++
		}
	})
	return n
}

// proveMove returns the step that replaces an active step that is not up, in a failover that each server
// decides alone. Until there is proof, it returns the active step, and again is when to look again.
func (fo failover) proveMove(x *failoverMemory, active int, p pass, at time.Time) (step int, again time.Time) {
	if !fo.in.probes() || !fo.needsProof(x, active) {
		return fo.firstHopeful(p), at.Add(peersEvery)
	}
	o := failoversync.Inputs{Steps: fo.stepHealths(active, p, x.DownSince), Waited: at.Sub(x.DownSince) >= fo.in.Probes.Wait}
	fo.noteRival(x, active, o.Steps, x.DownSince)
	step = fo.stepNamed(o.First())
	if isolated := fo.in.Probes.Isolated; step < 0 && isolated != nil && isolated() {
		// No proof can come, and a step that may work is better than a dead one.
		return fo.firstHopeful(p), at.Add(peersEvery)
	}
	if step < 0 {
		return active, at.Add(peersEvery)
	}
	if !x.rivalSince.IsZero() && fo.recovering(&fo.steps[active], p.stage, x.rivalSince) {
		return active, at.Add(activeEvery)
	}
	return step, again
}

// delaySplit keeps both families on the active step while no step is whole, until all verdicts have had time to change.
// In an outage of all steps, each seems for a moment to have lost a different family. was is the previous value of
// x.splitAt, and the delay ends at once unless mayWait is set. The result is when the delay ends, or zero.
func (fo failover) delaySplit(x *failoverMemory, was time.Time, mayWait bool, at time.Time) (again time.Time) {
	p, _ := fo.bestPass()
	if !p.stage.within(BelowFloor, Reached) || !fo.in.probes() {
		return again
	}
	// selectStep decides whether to pin a step that is not up.
	active := &fo.steps[fo.stepNamed(x.Step)]
	up := fo.stepEligible(active, p)
	if up && !fo.splits(active, p) {
		return again // a family that works nowhere also returns step by step, and that needs a delay of its own
	}
	var delay time.Duration
	if mayWait {
		delay = fo.settlingTime()
	}
	x.splitAt = due.First(was, at.Add(delay))
	if up && at.Before(x.splitAt) {
		x.pinned = true
		return x.splitAt
	}
	return again
}

// settlingTime returns how long the quickest check that has a target down needs to detect a failure, or 0 if no target
// is down. By then, that check has found the rest of the outage, so a slower check must not prolong the wait.
func (fo failover) settlingTime() (least time.Duration) {
	fo.EachTarget(func(local uint32) {
		if fo.in.stateAt(local, Normal) != health.Down {
			return
		}
		if d := fo.in.Checks[fo.in.Targets[local].Check].FailureSpan(); least == 0 || d < least {
			least = d
		}
	})
	return least
}

// splits reports whether a step that is up in a pass has lost a family that still works on some step. A family that
// works nowhere is left to empty=.
func (fo failover) splits(s *step, p pass) bool {
	weakest := Reached
	if !fo.in.tries(fo.Rule, ofSteps, pass{stage: Reached}) {
		weakest = PartlyLive
	}
	for f := range Family(families) {
		other := bothFamilies &^ f.set()
		lost := fo.expectsFamily(s, f) && !fo.stepEligible(s, pass{stage: p.stage, without: other})
		if lost && fo.firstIn(pass{stage: weakest, without: other}) >= 0 {
			return true
		}
	}
	return false
}

// firstHopeful returns the first step that is up in a pass or is joining, or -1. Queries skip a step that is
// joining, but a failover that passed it over might never return to it.
func (fo failover) firstHopeful(p pass) int {
	for i := range fo.steps {
		if fo.mayMoveTo(i, p) || fo.joining(&fo.steps[i], p) {
			return i
		}
	}
	return -1
}

// joining reports whether a step that is not up in a pass has a record that awaits its first verdict.
func (fo failover) joining(s *step, p pass) bool {
	return fo.stepHealth(s, p, false, time.Time{}) == failoversync.Stale // at the zero time, no probe result is stale
}

// noteRival updates x.rivalSince. since is when the active step went down, or zero if no proof is needed.
func (fo failover) noteRival(x *failoverMemory, active int, steps []failoversync.Step, since time.Time) {
	if since.IsZero() || !fo.in.probes() || fo.in.Probes.PassingSince == nil {
		x.rivalSince = time.Time{}
		return
	}
	var recovered time.Time // the latest time at which a probe of another working step began to pass again
	proven := false         // one of those steps could take over now
	for i, s := range steps {
		if i == active || s.Health == failoversync.Down || s.Health == failoversync.Idle {
			continue
		}
		proven = proven || s.Health == failoversync.Up
		fo.in.eachProbed(fo.Rule, &fo.steps[i], func(m *member) {
			for _, local := range m.targets {
				recovered = due.Later(recovered, fo.in.Probes.PassingSince(fo.in.Slots[local]))
			}
		})
	}
	// Keep the first time, so that a standby that loses a probe now and then cannot put the move off for ever.
	if recovered.IsZero() || (proven && x.rivalSince.IsZero()) {
		x.rivalSince = recovered
	}
}

// stepHealths returns the health of each failover step in a pass. since is when the active step went down,
// or zero if no proof is needed, as when no step is active.
func (fo failover) stepHealths(active int, p pass, since time.Time) []failoversync.Step {
	// A step that still works in part is left only for one that is proven to be whole.
	whole := p.floors && !since.IsZero() && fo.stepEligible(&fo.steps[active], pass{stage: PartlyLive})
	steps := make([]failoversync.Step, len(fo.steps))
	for i := range fo.steps {
		steps[i] = failoversync.Step{Name: fo.steps[i].name, Health: fo.stepHealth(&fo.steps[i], p, whole, since)}
		// A shared failover leaves its active step only if that is down.
		if stays := i == active && fo.Shared(); !stays && fo.skips(i, p) {
			steps[i].Health = failoversync.Down
		}
	}
	return steps
}

// stepHealth returns the health of a failover step. If whole is set, it is up only if provenWhole.
func (fo failover) stepHealth(s *step, p pass, whole bool, since time.Time) failoversync.StepHealth {
	up := fo.stepEligible(s, p)
	var seen [failoversync.Up + 1]bool // the states that the step's records are in
	fo.in.eachProbed(fo.Rule, s, func(x *member) {
		switch w := fo.eligible(fo.in, x, p.stage); {
		case w == Eligible && up && p.counts(x):
			seen[fo.in.recordHealth(x, p.stage, since)] = true
		case w == Awaited:
			seen[failoversync.Stale] = true // the monitor limits this wait, which can be longer than ProbeResults.Wait
		case w == Uncertain:
			seen[failoversync.Unprobed] = true
		case w == Down && fo.needsWriter != nil && fo.in.answers(x):
			seen[failoversync.Idle] = true
		}
	})
	if whole && seen[failoversync.Up] {
		seen[failoversync.Up] = fo.provenWhole(s, since)
	}
	// The step is as good as its most promising record.
	for _, h := range [...]failoversync.StepHealth{failoversync.Up, failoversync.Stale, failoversync.Unprobed, failoversync.Failing, failoversync.Idle} {
		if seen[h] {
			return h
		}
	}
	return failoversync.Down
}

// provenWhole reports whether a step meets its floor in each address family, counting only the records
// that have passed a probe since the given time.
func (fo failover) provenWhole(s *step, since time.Time) bool {
	if s.parts != nil {
		return fo.partsSuffice(s, true, func(part *step) bool { return fo.stepIsWhole(part) && fo.provenWhole(part, since) })
	}
	for f := range fo.family {
		fam := &fo.family[f]
		members := s.members(fam, Family(f))
		missing := min(1, len(members)) // a node needs its one record, and a site its floor
		if s.site != NoSite && len(members) > 0 {
			missing = fam.bySite[s.site].floor
		}
		for _, i := range members {
			if x := &fam.members[i]; fo.eligible(fo.in, x, Normal) == Awaited || fo.passes(fo.in, x, since) {
				missing--
			}
		}
		if missing > 0 {
			return false
		}
	}
	return true
}

// passes reports whether a record is live and has passed its latest probes, which began at or after the given time.
// A host needs such an address in each of its families.
func (r *Rule) passes(in *Inputs, x *member, since time.Time) bool {
	if r.eligible(in, x, Normal) != Eligible {
		return false
	}
	if list := x.addresses(); list != nil {
		var has, passed familySet
		for i := range list {
			has |= familiesOf(list[i].addr)
			if r.passes(in, &list[i], since) {
				passed |= familiesOf(list[i].addr)
			}
		}
		return passed == has
	}
	return in.recordHealth(x, Normal, since) == failoversync.Up
}

// failing reports whether a step that is up in a pass has failed its latest probes.
func (fo failover) failing(s *step, p pass) bool {
	// The results may be of any age, but the zero time would turn off the test.
	anyAge := time.Unix(0, 0)
	return fo.stepHealth(s, p, false, anyAge) == failoversync.Failing
}

// recordHealth returns the health of a record that is eligible at a stage, based on its probes since the
// given time. If that is zero, any result will do.
func (in *Inputs) recordHealth(x *member, stage Stage, since time.Time) failoversync.StepHealth {
	if !in.probes() {
		return failoversync.Up
	}
	h := failoversync.Up
	for q := range x.quorums() {
		targets, need := x.quorum(q, stage)
		var count [failoversync.Up + 1]int
		for _, local := range targets {
			count[in.targetHealth(local, stage, since)]++
		}
		switch {
		case count[failoversync.Up] >= need:
			// This quorum is met. Otherwise, Unprobed takes precedence over Stale, and Stale over Failing.
		case count[failoversync.Unprobed] > 0:
			return failoversync.Unprobed
		case count[failoversync.Stale] > 0:
			h = failoversync.Stale
		case h == failoversync.Up:
			h = failoversync.Failing
		}
	}
	return h
}

func (in *Inputs) targetHealth(local uint32, stage Stage, since time.Time) failoversync.StepHealth {
	if in.stateAt(local, stage) == health.Down {
		return failoversync.Down
	}
	switch began, outcome := in.Probes.Last(in.Slots[local]); {
	case began.IsZero():
		return failoversync.Unprobed
	case began.Before(since):
		return failoversync.Stale
	case outcome == health.Failed && !since.IsZero():
		return failoversync.Failing
	}
	return failoversync.Up
}

// recovering reports whether a failover step has a record whose down state at a stage may be stale,
// because its probes are passing again or have not run since the given time.
func (fo failover) recovering(s *step, stage Stage, since time.Time) (some bool) {
	fo.in.eachProbed(fo.Rule, s, func(x *member) {
		if !some && fo.in.probes() && fo.eligible(fo.in, x, stage) == Down {
			some = fo.mayRecover(x, stage, since)
		}
	})
	return some
}

// recoversBehindDrain is like recovering, for the records that are drained.
func (fo failover) recoversBehindDrain(s *step, since time.Time) (some bool) {
	examine := func(x *member) { some = some || fo.mayRecover(x, PartlyLive, since) }
	fo.eachOf(s, func(x *member) {
		switch {
		case !fo.in.probes() || fo.eligible(fo.in, x, Normal) != Drained:
		case x.addresses() != nil:
			x.eachAddress(examine)
		default:
			examine(x)
		}
	})
	return some
}

// mayRecover reports whether a record would meet all its quorums if the targets with a stale down state were up.
func (fo failover) mayRecover(x *member, stage Stage, since time.Time) bool {
	for q := range x.quorums() {
		targets, need := x.quorum(q, stage)
		hopeful := 0
		for _, local := range targets {
			began, outcome := fo.in.Probes.Last(fo.in.Slots[local])
			flaky := stage == Steady && fo.in.Verdicts.Flaky(fo.in.Slots[local]) // its good probes prove nothing
			// On a tie the fault may be in the path, and a shared failover does not move back.
			tied := outcome == health.Tied && fo.Shared()
			passing := outcome == health.Passed || tied || !began.After(since)
			if fo.in.stateAt(local, stage) != health.Down || (passing && !flaky) {
				hopeful++
			}
		}
		if hopeful < need {
			return false
		}
	}
	return true
}

// eachProbed is like Rule.eachOf, but replaces a host that is not drained by its addresses.
func (in *Inputs) eachProbed(r *Rule, s *step, f func(*member)) {
	r.eachOf(s, func(x *member) {
		if x.addresses() == nil || x.drained || x.commanded(in.Drained) {
			f(x)
			return
		}
		x.eachAddress(f)
	})
}

func (fo failover) healthyButDrained(s *step) (some bool) {
	fo.eachOf(s, func(x *member) {
		if !some && fo.eligible(fo.in, x, Normal) == Drained {
			some = fo.in.Slots == nil || fo.live(fo.in, x, PartlyLive) == Eligible
		}
	})
	return some
}

// answers reports whether all of a member's targets respond, regardless of their verdicts. The
// member may have another role or have just recovered.
func (in *Inputs) answers(x *member) bool {
	return !in.probes() || !slices.ContainsFunc(x.targets, func(local uint32) bool {
		_, outcome := in.Probes.Last(in.Slots[local])
		return outcome == health.Failed
	})
}
