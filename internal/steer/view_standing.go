package steer

import (
	"slices"

	"geodns/internal/health"
)

// Standing says why a record is answered or left out. All reports use these words, which docs/health.md explains.
type Standing uint8

// Values of Standing. Of a node's undrained records, the highest value describes the node.
const (
	StandsUp Standing = iota
	StandsUnknown
	StandsJoining
	StandsBusy
	StandsFlaky
	StandsReturning
	StandsRecovering
	StandsDown
	StandsDrained
)

func (s Standing) String() string {
	return [...]string{"up", "unknown", "joining", "busy", "flaky", "returning", "recovering", "down", "drained"}[s]
}

// Widens reports whether the record is answered although its verdict would leave it out.
func (s Standing) Widens() bool { return s == StandsBusy || s == StandsReturning }

// Standing returns the member's standing, given the stage of the name's answers.
func (x *Member) Standing(answers Stage) Standing {
	return x.rule.findStanding(x.in, x.member, answers)
}

// findStanding asks eligible about the stages that the Chooser tries. It does not allocate.
func (r *Rule) findStanding(in *Inputs, x *member, answers Stage) Standing {
	verdict := r.eligible(in, x, Normal)
	isAvoided := in.avoidsFlaky(r) && r.eligible(in, x, Steady) == Down
	switch {
	case verdict == Drained:
		return StandsDrained
	case verdict == Down, isAvoided:
		return r.findStandingWhileOut(in, x, answers)
	case verdict == Awaited:
		return StandsJoining
	case verdict == Uncertain, !in.hasPassed(x):
		return StandsUnknown
	}
	return StandsUp
}

func (r *Rule) findStandingWhileOut(in *Inputs, x *member, answers Stage) Standing {
	wider := in.widerStage(r)
	isAdded := widensAt(wider, answers) && r.eligible(in, x, wider) == Eligible
	switch {
	case isAdded && wider == Restarted:
		return StandsReturning
	case isAdded:
		return StandsBusy
	case r.eligible(in, x, Normal) != Down:
		return StandsFlaky
	case r.eligible(in, x, Passing) == Eligible:
		return StandsRecovering
	case in.hasMark(x, health.Flaky) && r.eligible(in, x, Serving) == Eligible:
		return StandsFlaky // its verdict is down, but it still passes some probes
	}
	return StandsDown
}

// hasPassed reports whether some target of a member, or of its host's addresses, is up.
func (in *Inputs) hasPassed(x *member) bool {
	if in.Slots == nil {
		return false
	}
	for i := range x.addresses() {
		if in.hasPassed(&x.alias.addresses[i]) {
			return true
		}
	}
	return slices.ContainsFunc(x.targets, func(local uint32) bool { return in.Verdicts.State(in.Slots[local]) == health.Up })
}
