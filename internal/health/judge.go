package health

import "time"

// Rule holds the thresholds and timing used to derive a health state from probe results.
type Rule struct {
	// Fall is the number of consecutive failures that mark a target down, and Rise is the number of
	// successes that mark it up. Both are at least 1.
	Fall, Rise int
	// Every is the interval between probes. Timeout limits each probe.
	Every, Timeout time.Duration
	// Writer is set for role=writable. Such a target is never damped: the name does not leave a writer
	// that works, so damping could only hide a promotion.
	Writer bool
}

const (
	// DampingWindow is how long flap damping applies after a state change.
	DampingWindow = 10 * time.Minute
	// maxDamping limits flap damping to four doublings, or 16 times Rise.
	maxDamping = 4
)

// Target is the health state of one target. The zero Target has never been probed.
type Target struct {
	State State
	// Fails and Successes count consecutive results.
	Fails, Successes int
	// Damping is the flap penalty: recovery takes Rule.Rise << Damping consecutive successes.
	Damping int
	// Since is when the state began, LastTransition is the last change between up and down, and Seen is the
	// time of the last result. Zero means never.
	Since, LastTransition, Seen time.Time
	// Stale is true if no recent probe result confirms the state.
	Stale bool
	// Served is true if the target had clients before it was first probed, so one failure is not
	// enough to mark it down. It is ignored once the target has been marked up or down.
	Served bool
	// Demoted is true if the target responds reliably and is down only because it doesn't have the
	// required role.
	Demoted bool
}

// Verdict returns the state for display. A healthy target in the wrong role is "ineligible".
func (t *Target) Verdict() string {
	if t.Demoted {
		return "ineligible"
	}
	return t.State.String()
}

// Dead reports whether the target is down because it failed, and not because of its role.
func (t *Target) Dead() bool { return t.State == Down && !t.Demoted }

// Judge applies one result and returns the updated target. changed reports whether the verdict
// changed.
//
// The first result decides the state of a new target, so a healthy node is served without waiting
// for Rise probes and a dead one is excluded immediately. However, a target that already has
// clients needs Fall failures to go down.
func Judge(t Target, ok bool, r Rule, at time.Time) (next Target, changed bool) {
	t = t.count(ok, at)
	switch {
	case ok && t.Demoted:
		return t.switchRole(Up, at), true
	case t.unjudged() && (ok || !t.Served || t.Fails >= r.Fall):
		return t.take(StateOf(ok), at), true
	case ok && t.State != Up && t.Successes >= t.SuccessesNeeded(r, at):
		return t.turn(Up, at), true
	case !ok && !t.Dead() && t.Fails >= r.Fall:
		return t.turn(Down, at), true
	}
	return t, false
}

// Demote marks a target down because it responded in the wrong database role. Role changes take
// effect immediately in both directions, since flap damping is only meant for unreliable targets.
func Demote(t Target, r Rule, at time.Time) (next Target, changed bool) {
	changed = !t.Demoted
	t = t.count(true, at)
	switch {
	case t.Demoted: // the verdict stays
	case t.unjudged():
		t = t.take(Down, at)
	case t.State != Down:
		t = t.switchRole(Down, at)
	case r.Writer, t.Successes >= t.SuccessesNeeded(r, at): // a standby may be promoted as soon as it is back
		t = t.turn(Down, at)
	default:
		return t, false // it was dead, and has not responded often enough to count as recovered
	}
	t.Demoted = true
	t.Successes = 0
	return t, changed
}

// Withhold counts a failure like Judge, but leaves the state unchanged.
func Withhold(t Target, at time.Time) Target { return t.count(false, at) }

// Fall marks a target down after Withhold has deferred the change.
func Fall(t Target, at time.Time) Target {
	if t.unjudged() {
		return t.take(Down, at)
	}
	return t.turn(Down, at)
}

// Acquit counts a success, and marks a target up without damping, because its failures were this server's own.
func Acquit(t Target, at time.Time) Target {
	t = t.count(true, at).take(Up, at)
	t.LastTransition = at
	t.Damping = 0
	return t
}

// ResetFailures resets the failure count of a target that is not dead, so that it needs Fall new
// failures to go down.
func ResetFailures(t Target) Target {
	if !t.Dead() && t.Fails > 0 {
		t.Fails = 0
		t.Served = true
	}
	return t
}

// count records a result without changing the state.
func (t Target) count(ok bool, at time.Time) Target {
	t.Seen = at
	t.Stale = false
	if ok {
		t.Successes++
		t.Fails = 0
	} else {
		t.Fails++
		t.Successes = 0
	}
	return t
}

// unjudged reports whether the target has never been up or down.
func (t *Target) unjudged() bool {
	return t.State == Unknown && t.LastTransition.IsZero() && t.Since.IsZero()
}

// StateOf returns Up if ok is true, and otherwise Down.
func StateOf(ok bool) State {
	if ok {
		return Up
	}
	return Down
}

func (t Target) take(s State, at time.Time) Target {
	t.State = s
	t.Since = at
	t.Demoted = false
	return t
}

// turn switches between up and down. Each change within the damping window doubles the successes
// needed to recover. A full window without changes resets the damping.
func (t Target) turn(s State, at time.Time) Target {
	if !t.LastTransition.IsZero() && at.Sub(t.LastTransition) < DampingWindow {
		t.Damping = min(t.Damping+1, maxDamping)
	} else {
		t.Damping = 0
	}
	t.LastTransition = at
	return t.take(s, at)
}

// switchRole switches between up and down after a role change, without adding damping.
func (t Target) switchRole(s State, at time.Time) Target {
	if at.Sub(t.LastTransition) >= DampingWindow {
		t.Damping = 0
	}
	t.LastTransition = at
	return t.take(s, at)
}

// SuccessesNeeded returns the number of consecutive successes the target needs to recover, including damping.
func (t *Target) SuccessesNeeded(r Rule, at time.Time) int {
	if t.Demoted {
		return 1
	}
	calm := !t.LastTransition.IsZero() && at.Sub(t.LastTransition) >= DampingWindow
	if calm || r.Writer {
		return r.Rise
	}
	return r.Rise << t.Damping
}

// Expire handles a target that has no recent probe results. If it was up, it becomes unknown; if it
// was down, it is marked stale.
func Expire(t Target, r Rule, at time.Time) (next Target, changed bool) {
	if t.Seen.IsZero() || at.Sub(t.Seen) <= r.Lifetime() {
		return t, false
	}
	switch t.State {
	case Up:
		t.State = Unknown
		t.Since = at
		t.Successes = 0
		return t, true
	case Down:
		t.Stale = true
	}
	return t, false
}

// Troubled reports whether answers involving the target should have a short TTL. A target is
// troubled while it is failing or dead, and for ten minutes after its last verdict change.
func (t *Target) Troubled(at time.Time) bool {
	recentlyChanged := !t.LastTransition.IsZero() && at.Sub(t.LastTransition) < DampingWindow
	return t.Fails > 0 || t.Dead() || recentlyChanged
}

// Outcome classifies the result of a single probe.
type Outcome uint8

// Outcome values.
const (
	Failed Outcome = iota
	// OtherRole means that a database responded, but not in the required role.
	OtherRole
	Passed
	// Tied means that the target fails from here, but as many sites reach it as don't.
	Tied
	// Outvoted means that some server of the fleet reaches the target, but most sites do not.
	Outvoted
	// Expired means that the target is down, but works apart from its expired certificate.
	Expired
)
