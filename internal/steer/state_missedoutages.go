package steer

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
)

// failback=DURATION and ramp= delay the return to a site that was down. A server that was stopped or
// cut off with the site has not seen that outage, and learns of it from another server.

func (r *Rule) delaysFailback() bool {
	return r.FailsOver() && !r.Shared() && r.Spec.Failback.Mode == steertxt.FailbackAfter
}

func (r *Rule) timed() bool { return r.delaysFailback() || r.ramped() }

// MayMiss reports whether an absence of this length can hide an outage that starts a failback delay
// or a ramp.
func (p *Program) MayMiss(absence time.Duration) bool {
	return slices.ContainsFunc(p.Rules(), (*Rule).timed) && (len(p.Checks) == 0 || slices.ContainsFunc(p.Checks, func(c Check) bool {
		return absence >= HealthRule(&c.Check).ShortestOutage()
	}))
}

// Timers returns the state of the zone's failback delays and ramps.
func (lp *LiveProgram) Timers() (list []SavedRule) {
	for i, state := range lp.States.All {
		if m, some := state.memory(); some && lp.Rule(i).timed() {
			list = append(list, m)
		}
	}
	return list
}

// CaughtUp merges another server's Timers and returns the new states by rule number. It only ever
// delays a return, so a server that has missed the outage too changes nothing.
func (lp *LiveProgram) CaughtUp(timers []SavedRule, at time.Time) map[int]*RuleState {
	var theirs []*RuleState
	for i := range timers {
		theirs = append(theirs, timers[i].state())
	}
	next := map[int]*RuleState{}
	for i, other := range lp.Inherit(theirs) {
		if r := lp.Rule(i); other != nil && r.timed() && lp.States.At(i) != nil {
			x := *lp.States.At(i)
			r.delayFailback(&x, other, at)
			delayRamps(&x, other, at)
			next[i] = &x
		}
	}
	return next
}

// delayFailback adopts another server's active step and timers, unless its step is an earlier one.
func (r *Rule) delayFailback(x, other *RuleState, at time.Time) {
	step := r.stepOf(&other.failoverMemory)
	own := r.stepNamed(x.Step)
	nothingToDelay := step < max(1, own) // the other server is on the first step, or on an earlier one
	commandWins := x.By == ByForce || (x.By == ByCommand && x.Since.After(other.Since))
	if nothingToDelay || commandWins || !r.delaysFailback() {
		return
	}
	up := map[string]time.Time{} // a step that is still down for the other server starts its timer afresh
	for name, since := range other.up {
		up[name] = due.Later(x.up[name], due.First(since, at))
	}
	x.up = up
	x.Back = time.Time{}
	if step != own {
		reason := cmp.Or(other.Reason, "a preferred choice was down")
		x.Step = r.steps[step].name
		x.Since = due.First(other.Since, at)
		x.By = ""
		x.Reason = reason + ", as reported by another name server"
	}
}

// delayRamps adopts the ramps that another server began later, or has yet to begin.
func delayRamps(x, other *RuleState, at time.Time) {
	x.away = maps.Clone(x.away)
	for name, c := range other.away {
		switch own, ok := x.away[name]; {
		case !ok || own.away:
		case c.away:
			x.away[name] = c
		case c.since.After(own.since):
			x.away[name] = rampState{since: due.First(c.since, at)}
		}
	}
}
