package steer

import (
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
	"geodns/internal/steer/failoversync"
)

// decide switches a shared failover to another step based on local health data, if this server is
// allowed to. It returns when to re-evaluate even if no verdict changes.
func (fo failover) decide(x *failoverMemory, at time.Time) (again time.Time) {
	old := fo.stepNamed(x.Step) // -1 if no step is active yet
	p, _ := fo.bestPass()
	x.Observe(old >= 0 && fo.stepEligible(&fo.steps[old], p), at)
	e := failoversync.Evaluation{At: at, Default: fo.steps[fo.firstUndrained()].name}
	if fo.in.Probes != nil {
		e.Wait = fo.in.Probes.Wait
	}
	e.Drained = old >= 0 && fo.drainedOut(x, old)
	since := x.DownSince
	if !fo.needsProof(x, old) {
		since = time.Time{} // accept a standby that is up without probing it again
	}
	steps := fo.stepHealths(old, p, since)
	fo.noteRival(x, old, steps, since)
	o := failoversync.Inputs{Steps: steps, Link: x.Link, LeadSelf: fo.Spec.LeadSelf, Writer: x.Role}
	if old >= 0 { // the first choice needs no majority, so that the first server of a new fleet can make it
		o.Hearing = fo.in.Hearing
		isOut := !x.DownSince.IsZero()
		o.DrainedEarlier = isOut && !fo.in.OrdersDrain && fo.healthyButDrained(&fo.steps[old])
	}
	// The probes that failed while this server was cut off prove nothing. A secondary may have been so whenever it did not lead.
	isReconnected := x.Outnumbered && !o.IsOutnumbered()
	beginsToReplacePrimary := x.Follows && o.Leads() && o.Hearing.ReplacesPrimary(x.Link)
	if isReconnected || beginsToReplacePrimary {
		x.adopted = at
	}
	x.Outnumbered = o.IsOutnumbered()
	if old >= 0 {
		// The active step gets another probe after it was adopted, and after a rival recovered.
		e.Recovering = fo.recovering(&fo.steps[old], p.stage, due.Later(x.adopted, x.rivalSince))
		if o.Hearing.ReplacesPrimary(x.Link) && !x.Role && !fo.in.OrdersDrain {
			e.Recovering = e.Recovering || fo.recoversBehindDrain(&fo.steps[old], x.adopted)
		}
	}
	next := x.Decide(x.decision(), &o, e, failoversync.Decision.Next)
	x.Follows = !o.Leads()
	// A step that is kept although it is down is pinned, so that queries do not move to a step that is up. If none is
	// up, it is not pinned, and empty= decides the answer on every server.
	x.pinned = next.Keeps && fo.firstUp() >= 0
	x.waits = next.Waits
	if next.Step != x.Step {
		fo.rank(x, next.Decision)
		fo.move(&x.FailoverState, next.Step, at)
	} else if x.By == ByForce && !next.Forced {
		x.By = ByCommand // the forced step has come up, so automatic failover resumes
	}
	if next.Waits {
		return due.First(next.Again, at.Add(peersEvery))
	}
	return next.Again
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
	names, _, unknown := fo.writers()
	s.Writers = strings.Join(names, ",")
	switch {
	case len(names) == 1:
		s.Alarm = time.Time{}
	case !s.Alarm.IsZero():
		// The alarm keeps the time at which it began.
	case len(names) > 1 || !unknown:
		s.Alarm = at
	case s.Step == "":
		// Some verdicts are missing, and there has never been a writer to lose.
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
