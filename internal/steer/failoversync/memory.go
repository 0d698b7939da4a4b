package failoversync

import (
	"slices"
	"time"
)

const (
	// returnGrace is how long the active step has to recover after all steps were down.
	returnGrace = 10 * time.Second
	// recheck is the polling interval for an active step with a stale verdict.
	recheck = 100 * time.Millisecond
)

// Memory is what a server remembers between the evaluations of one failover. It is comparable.
type Memory struct {
	// DownSince is when the active step stopped being up, or zero while it is up.
	DownSince time.Time
	// AllDown is set if all steps were down, and RecoveredAt is when the first of them recovered.
	AllDown     bool
	RecoveredAt time.Time
}

// Observe records whether the active step is up. Call it before collecting the health of the steps,
// because probe results from before DownSince count as stale.
func (m *Memory) Observe(up bool, at time.Time) {
	if up {
		m.DownSince = time.Time{}
	} else if m.DownSince.IsZero() {
		m.DownSince = at
	}
}

// Evaluation holds what Decide needs besides the health of the steps.
type Evaluation struct {
	At time.Time
	// Wait is how long to wait for the first probe results.
	Wait time.Duration
	// Recovering is set if the active step's down verdict may be stale, and Drained if the step is
	// healthy but drained.
	Recovering, Drained bool
	// Default is the step that answers point to if none has been chosen and all are down.
	Default string
}

// Outcome is the result of Decide.
type Outcome struct {
	Decision
	// Keeps is set if the previous step is to be answered although this server sees it as down.
	Keeps bool
	// Waits is set if the next probe results may change the decision.
	Waits bool
	// Again is when to decide again even if nothing changes, or zero.
	Again time.Time
}

// Decide re-evaluates d. It fills in o.Waited and o.Returning, and applies next, which is Decision.Next
// except in tests of the model itself.
func (m *Memory) Decide(d Decision, o *Inputs, e Evaluation, next func(Decision, *Inputs) Decision) (out Outcome) {
	notUp := !m.DownSince.IsZero()
	leads := o.Leads()
	active := slices.IndexFunc(o.Steps, func(s Step) bool { return s.Name == d.Step })
	// Don't leave an active step whose down verdict may be about to change.
	stale := active >= 0 && notUp && leads && e.Recovering
	if stale {
		o.Steps[active].Health = Stale
		out.wake(e.At.Add(recheck))
	}
	o.Waited = true
	if o.has(Unprobed) {
		if until := m.DownSince.Add(e.Wait); e.At.Before(until) {
			o.Waited = false
			out.wake(until)
		}
	}
	allDown := o.Gone()
	o.Returning = m.returning(o, allDown, e.At)
	if o.Returning {
		out.wake(m.RecoveredAt.Add(returnGrace))
	}
	m.AllDown = allDown && !e.Drained // a drained step is not down, so there is no recovery to wait for
	mayNotMove := !leads || stale
	out.Keeps = notUp && mayNotMove && !o.Returning

	out.Decision = next(d, o)
	needsDefault := out.Step == "" && allDown && !o.Writer
	if needsDefault && leads {
		out.Decision = out.Move(e.Default, o.Link)
	}
	if out.Step != d.Step && !allDown {
		m.DownSince = time.Time{} // it described the previous step
	}
	unsettled := o.has(Stale) || o.has(Failing) || o.has(Unprobed)
	out.Waits = !m.DownSince.IsZero() && leads && unsettled
	return out
}

// returning updates RecoveredAt, and reports whether the active step still has time to return.
func (m *Memory) returning(o *Inputs, allDown bool, at time.Time) bool {
	// A standby with occasional probe failures must not restart the wait.
	if !slices.ContainsFunc(o.Steps, func(s Step) bool { return s.Health != Down }) {
		m.RecoveredAt = time.Time{}
	} else if m.AllDown && !allDown && m.RecoveredAt.IsZero() {
		m.RecoveredAt = at
	}
	over := !at.Before(m.RecoveredAt.Add(returnGrace))
	// If that standby is failing just now, its next good probe must find the wait over, and not begin another.
	if over && !allDown {
		m.RecoveredAt = time.Time{}
	}
	return !over
}

func (o *Inputs) has(h StepHealth) bool {
	return slices.ContainsFunc(o.Steps, func(s Step) bool { return s.Health == h })
}

func (o *Outcome) wake(at time.Time) {
	if o.Again.IsZero() || at.Before(o.Again) {
		o.Again = at
	}
}
