package steer

import (
	"slices"
	"strings"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer/decision"
)

// ProbeResults gives access to the latest individual probe results. If it is nil, all probes are
// assumed to pass.
type ProbeResults struct {
	// Last returns the start time and outcome of a slot's last finished probe. The time is zero if
	// none has finished.
	Last func(slot uint32) (began time.Time, outcome health.Outcome)
	// Wait is how long to wait for the first probe results.
	Wait time.Duration
	// Starting is set before the server answers queries, when only the first results are available.
	Starting bool
}

// decide switches a shared failover to another step based on local health data, if this server is
// allowed to. It returns when to re-evaluate even if no verdict changes.
func (fo failover) decide(x *failoverMemory, at time.Time) (again time.Time) {
	old := fo.stepNamed(x.Step)
	x.Observe(old >= 0 && (x.Role && fo.stepUp(&fo.steps[old], false) || !x.Role && fo.firstUp(old) == old), at)
	e := decision.Evaluation{At: at, Default: fo.steps[max(fo.firstAt(-1, AsIfLive), 0)].name}
	if old >= 0 {
		e.Drained = fo.healthyButDrained(&fo.steps[old])
		e.Recovering = !x.DownSince.IsZero() && fo.recovering(&fo.steps[old], x.adopted)
	}
	if fo.in.Probes != nil {
		e.Wait = fo.in.Probes.Wait
	}
	since := x.DownSince
	if old < 0 || e.Drained || fo.in.Probes != nil && fo.in.Probes.Starting {
		since = time.Time{} // accept a standby that is up without probing it again
	}
	o := decision.Inputs{Steps: fo.stepHealths(since), Link: x.Link, LeadSelf: fo.Spec.LeadSelf, Writer: x.Role}
	next := x.Decide(x.decision(), &o, e, decision.Decision.Next)
	// While all steps are down, and until the active one returns, empty= decides the answer on every server.
	x.Follows, x.pinned, x.waits = !o.Leads(), next.Keeps && fo.firstUp(-1) >= 0, next.Waits
	if next.Step != x.Step {
		fo.rank(x, next.Decision)
		fo.move(&x.FailoverState, next.Step, at)
	} else if x.By == ByForce && !next.Forced {
		x.By = ByCommand
	}
	return next.Again
}

// stepHealths returns the health of each failover step. It ignores floor= if no step satisfies it.
func (fo failover) stepHealths(since time.Time) []decision.Step {
	steps := make([]decision.Step, len(fo.steps))
	for _, floors := range [...]bool{fo.needsWriter == nil, false} {
		for i := range fo.steps {
			steps[i] = decision.Step{Name: fo.steps[i].name, Health: fo.stepHealth(&fo.steps[i], floors, since)}
		}
		if slices.ContainsFunc(steps, func(s decision.Step) bool { return s.Health != decision.Down }) {
			break
		}
	}
	return steps
}

// eachProbed is like Rule.eachOf, but replaces a host that is not drained by its addresses.
func (in *Inputs) eachProbed(r *Rule, s *step, f func(*member)) {
	r.eachOf(s, func(x *member) {
		if x.addresses() == nil || x.drained || x.commanded(in.Drained) {
			f(x)
			return
		}
		for i := range x.alias.addresses {
			f(&x.alias.addresses[i])
		}
	})
}

// recovering reports whether a failover step has a record whose down state may be stale, because
// its probes are passing again or have not run since the given time.
func (fo failover) recovering(s *step, since time.Time) (some bool) {
	fo.in.eachProbed(fo.Rule, s, func(x *member) {
		if some || fo.in.Probes == nil || fo.eligible(fo.in, x, Normal) != Down {
			return
		}
		for targets := range slices.Chunk(x.targets, len(x.targets)/int(x.checks)) { // one chunk per check
			left := 0
			for _, local := range targets {
				began, outcome := fo.in.Probes.Last(fo.in.Slots[local])
				if fo.in.Verdicts.State(fo.in.Slots[local]) != health.Down || outcome == health.Passed || !began.After(since) {
					left++
				}
			}
			if left < int(x.need) {
				return
			}
		}
		some = true
	})
	return some
}

func (fo failover) healthyButDrained(s *step) (some bool) {
	fo.eachOf(s, func(x *member) {
		some = some || fo.eligible(fo.in, x, Normal) == Drained && (fo.in.Slots == nil || fo.live(fo.in, x) == Eligible)
	})
	return some
}

// stepHealth returns the health of a failover step. since is when the active step went down.
func (fo failover) stepHealth(s *step, floors bool, since time.Time) decision.StepHealth {
	up := fo.stepUp(s, floors)
	var seen [decision.Up + 1]bool
	fo.in.eachProbed(fo.Rule, s, func(x *member) {
		switch w := fo.eligible(fo.in, x, Normal); {
		case w == Eligible && up:
			seen[fo.in.recordHealth(x, since)] = true
		case w == Awaited, w == Uncertain:
			seen[decision.Unprobed] = true
		case w == Down && fo.needsWriter != nil && fo.in.answers(x):
			seen[decision.Idle] = true
		}
	})
	for _, h := range [...]decision.StepHealth{decision.Up, decision.Stale, decision.Unprobed, decision.Failing, decision.Idle} {
		if seen[h] {
			return h
		}
	}
	return decision.Down
}

// recordHealth returns the health of a live record, based on its probes since the given time.
func (in *Inputs) recordHealth(x *member, since time.Time) decision.StepHealth {
	if in.Probes == nil || in.Slots == nil {
		return decision.Up
	}
	h := decision.Up
	for _, local := range x.targets {
		slot := in.Slots[local]
		if in.Verdicts.State(slot) == health.Down {
			continue // the member is up without this target
		}
		switch began, outcome := in.Probes.Last(slot); {
		case began.IsZero():
			return decision.Unprobed
		case began.Before(since):
			h = decision.Stale
		case outcome == health.Failed && !since.IsZero() && h == decision.Up:
			h = decision.Failing
		}
	}
	return h
}

// answers reports whether all of a member's targets respond, regardless of their verdicts. The
// member may have another role or have just recovered.
func (in *Inputs) answers(x *member) bool {
	return in.Probes == nil || in.Slots == nil || !slices.ContainsFunc(x.targets, func(local uint32) bool {
		_, outcome := in.Probes.Last(in.Slots[local])
		return outcome == health.Failed
	})
}

// Waits reports whether the next probe results may change the active step. If so, the caller should
// probe the rule's targets at once and then re-evaluate it, even if no verdict changes.
func (x *RuleState) Waits() bool { return x != nil && x.waits }

// alarm records the writable steps, and raises the writer alarm unless there is exactly one. It
// returns when to look again if a first probe result is still awaited.
func (fo failover) alarm(s *FailoverState, at time.Time) (again time.Time) {
	if fo.in.Slots == nil {
		return again // nothing is probed
	}
	names, _, _, unknown := fo.writers()
	s.Writers = strings.Join(names, ",")
	switch {
	case len(names) == 1:
		s.Alarm = time.Time{}
	case !s.Alarm.IsZero():
	case len(names) > 1 || !unknown:
		s.Alarm = at
	case s.Step == "":
	case fo.awaitsProbe():
		return at.Add(time.Second) // a probe that fails on this machine changes no verdict
	default:
		s.Alarm = at
	}
	return again
}

// awaitsProbe reports whether the first probe of a target without a verdict is still in progress.
func (fo failover) awaitsProbe() (some bool) {
	fo.EachTarget(func(local uint32) {
		if s := fo.in.Verdicts.State(fo.in.Slots[local]); fo.in.Probes != nil && s != health.Up && s != health.Down {
			began, _ := fo.in.Probes.Last(fo.in.Slots[local])
			some = some || began.IsZero()
		}
	})
	return some
}
