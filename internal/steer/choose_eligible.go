package steer

import (
	"geodns/internal/health"
)

// Eligibility describes whether a record may be returned and, if not, why.
type Eligibility uint8

// Values of Eligibility. Of a host's addresses in one family, the lowest value counts.
const (
	Eligible  Eligibility = iota
	Awaited               // newly added and awaiting its first health check
	Uncertain             // health is unknown, but the check requires the node to be confirmed up
	Drained
	Down
	wasNotLive // not among the last live members (empty=hold)
	noAddress  // the host has no address of the family
)

func (w Eligibility) String() string {
	return [...]string{
		"", "waiting for its first health check", "not known to be up", "drained", "down", "not among the last live records", "",
	}[w]
}

// counts reports whether a member counts towards its site's floor. New members count even before
// their first verdict, so adding one cannot take the site down.
func (w Eligibility) counts() bool { return w <= Awaited }

// eligible determines whether a record may be returned at the given fallback stage.
func (r *Rule) eligible(in *Inputs, x *member, stage Stage) Eligibility {
	if stage < AsIfUndrained && (x.drained || (in.Drained != nil && x.commanded(in.Drained))) {
		return Drained
	}
	if list := x.addresses(); list != nil {
		w, _ := judgeHost(list, stage, func(a *member) Eligibility { return r.eligible(in, a, stage) })
		return w
	}
	if in.Slots != nil && stage < AsIfUndrained && in.Verdicts.Drains() && in.drainedByAgent(x) {
		return Drained
	}
	if stage >= Held && r.neverHadWriter(in) && in.Slots != nil && r.liveAt(in, x, Normal) == Down {
		// Never send clients to a read-only node unless it was the last writer.
		return Down
	}
	if stage >= Held || in.Slots == nil {
		return Eligible
	}
	return r.liveAt(in, x, stage)
}

// commanded reports whether a drain command applies to the member, given LiveProgram.Drained.
func (x *member) commanded(drained []uint64) bool {
	return bit(drained, x.own) || bit(drained, x.unit) || bit(drained, x.siteUnit)
}

// untroubled reports whether all members are known to be live and undrained.
func (r *Rule) untroubled(in *Inputs, may troubles) bool {
	undrained := !may.drained && in.Drained == nil
	unprobed := !may.probed || in.Slots == nil
	// Quiet verdicts may still be unknown, which is not enough for a writer.
	quietSuffices := r.needsWriter == nil
	return undrained && (unprobed || (quietSuffices && in.Verdicts.Quiet()))
}

// live returns a member's eligibility based on health alone. A host needs the families that it needs at hostStage.
func (r *Rule) live(in *Inputs, x *member, hostStage Stage) Eligibility {
	if list := x.addresses(); list != nil {
		w, _ := judgeHost(list, hostStage, func(a *member) Eligibility { return r.liveAt(in, a, Normal) })
		return w
	}
	return r.liveAt(in, x, Normal)
}

// liveAt is like live for a stage before Held, and a member without addresses. Each of its quorums
// needs enough live targets.
func (r *Rule) liveAt(in *Inputs, x *member, stage Stage) Eligibility {
	var uncertain, awaited bool
	for q := range x.quorums() {
		targets, need := x.quorum(q, stage)
		var sure, maybe, joining int // targets that are up, without a verdict, and new
		for i, local := range targets {
			switch s := in.stateAt(local, stage); {
			case s == health.Up:
				sure++
			case s == health.Unknown:
				maybe++
			case s == health.Joining && x.tied && i > 0:
				maybe++ // this is another address of the member's node, and a new one must not take the node down
			case s == health.Joining:
				joining++
			}
		}
		mustBeSure := q < len(r.needsWriter) && r.needsWriter[q]
		switch {
		case sure >= need:
			// This quorum is met.
		case sure+maybe+joining < need:
			return Down
		case mustBeSure:
			uncertain = true // a later quorum may still show that the member is down
		case sure+maybe < need:
			awaited = true // the quorum depends on new targets
		}
	}
	switch {
	case uncertain:
		return Uncertain
	case awaited:
		return Awaited
	}
	return Eligible
}

// stateAt returns the state that a target has at a stage before Held.
func (in *Inputs) stateAt(local uint32, stage Stage) health.State {
	slot := in.Slots[local]
	if in.excuses(slot, stage) {
		return health.Up
	}
	avoided := health.Flaky
	if stage == Receiving {
		avoided = health.Deferring
	}
	if stage <= Steady && in.Verdicts.Has(avoided, slot) {
		return health.Down
	}
	return in.Verdicts.State(slot)
}

// excuses reports whether a target has a mark that makes it count as up at a stage before Held.
func (in *Inputs) excuses(slot uint32, stage Stage) bool {
	v := in.Verdicts
	switch {
	case stage == Serving:
		return v.Has(health.Serving, slot)
	case stage == Passing:
		onlyWaits := v.Has(health.Serving, slot) && v.Reached(slot) && !v.Flaky(slot)
		return onlyWaits || v.Has(health.Restarted, slot)
	case stage == Restarted:
		return v.Has(health.Restarted, slot)
	case stage < Reached:
		return false
	}
	// From Reached on, each stage also accepts what the better ones do.
	repliesLate := stage >= Late && v.Has(health.Busy, slot)
	onlyAccepts := stage > Late && v.Has(health.Accepting, slot)
	// Resolvers would keep another node's error page for longer than a restart takes.
	mayRestart := stage > Late && v.Has(health.JustStopped, slot)
	return v.Reached(slot) || repliesLate || onlyAccepts || mayRestart
}

// drainedByAgent reports whether agent drains leave any of a record's checks with fewer targets
// than it needs.
func (in *Inputs) drainedByAgent(x *member) bool {
	for q := range int(x.checks) {
		targets, need := x.quorum(q, Normal)
		left := 0
		for _, local := range targets {
			if !in.Verdicts.Drained(in.Slots[local]) {
				left++
			}
		}
		if left < need {
			return true
		}
	}
	return false
}

// unsteady reports whether the lower TTL in ttl= applies: see health.Verdicts.Troubled.
func (r *Rule) unsteady(in *Inputs) bool {
	if r.Spec.TTLHigh == 0 || in.Slots == nil || in.Verdicts.Calm() {
		return false
	}
	for f := range r.family {
		for i := range r.family[f].members {
			if in.troubled(&r.family[f].members[i]) {
				return true
			}
		}
	}
	for i := range r.hosts {
		if in.troubled(&r.hosts[i].member) {
			return true
		}
	}
	return false
}

func (in *Inputs) troubled(x *member) bool {
	for i := range x.addresses() {
		if in.troubled(&x.alias.addresses[i]) {
			return true
		}
	}
	for _, local := range x.targets {
		if in.Verdicts.Troubled(in.Slots[local]) {
			return true
		}
	}
	return false
}

// A flaky node works for some of its clients, so it is left out only while better nodes can take them. The
// Chooser first tries the stage Steady, at which flaky targets count as down. If that gives nothing, they are
// live like any other.

// avoidsFlaky reports whether the stage Steady can apply. A name has only one writer, flaky or not.
func (in *Inputs) avoidsFlaky(r *Rule) bool {
	return in.Slots != nil && in.Verdicts.Any(health.Flaky) && r.needsWriter == nil
}

// stageAt returns the stage at which a pass judges a site. A site keeps its flaky nodes if it needs them for its
// floor, unless it has no steady one.
func (r *Rule) stageAt(in *Inputs, s SiteID, p pass) Stage {
	if p.stage != Steady || !r.hasFloor() || r.up(in, s, V4, Steady, nil) {
		return p.stage
	}
	if r.anyAt(s, func(x *member) bool { return r.eligible(in, x, Steady) == Eligible }) {
		return Normal
	}
	return Steady
}

// Flaky reports whether the member is live, but answers avoid it where they can.
func (x *Member) Flaky() bool {
	return x.in.avoidsFlaky(x.rule) && x.At(Normal) == Eligible && x.At(Steady) != Eligible
}
