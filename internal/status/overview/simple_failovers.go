package overview

import (
	"slices"
	"time"

	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/failoversync"
)

// overruledFor is how long the status reports that a failure or an edit has undone an operator's choice.
const overruledFor = 10 * time.Minute

// findFailbacks reports the automatic moves that have outlasted their cause.
func findFailbacks(s *survey) []control.Incident {
	returnsByItself := func(n *name) bool { // an ALIAS returns with its target, whose own probes decide
		leader, _ := n.rule.Leader()
		return leader == "" && mayReturn(n)
	}
	waiting := where(s.names, returnsByItself)
	overruled := where(s.names, s.moves.wasOverruled)
	displaced := where(s.names, s.moves.lostItsChoice)
	if len(waiting)+len(overruled)+len(displaced) == 0 {
		return nil
	}
	x := control.Incident{Kind: kindFailback, Failed: distinct(slices.Concat(waiting, overruled, displaced))}
	if len(overruled) > 0 {
		x.Headline = clause(overruled, "has", "have") + " failed over from the choice that an operator had made."
		x.Advice = []control.Advice{
			users("Possibly.", "They are back at the first choice, which may lack their latest data."),
			todo("Check the data at "+overruled[0].activeStep()+".", "To prevent such moves, add failover=manual to the policy."),
		}
	}
	if len(waiting) > 0 {
		x.Headline = sentences(clause(waiting, "is", "are")+" still failed over.", x.Headline)
		x.Detail = "The preferred choice is up again."
		x.Advice = []control.Advice{
			users("No.", "The standby serves them."),
			done("It did not switch back.", "The policy has failback=manual."),
			adviseOnReturn(s, waiting),
		}
	}
	if len(displaced) > 0 {
		n := displaced[0]
		x.Headline = sentences(clause(displaced, "has", "have")+" moved without a command, in spite of failover=manual.", x.Headline)
		x.Detail = n.Name + " is now at " + n.activeStep() + ", because " + n.inputs.ActiveStep(n.rule).Reason + "."
		x.Advice = []control.Advice{
			users("Possibly.", "They are at the first choice, which may lack their latest data."),
			todo("Check the data at "+n.activeStep()+".", "If that is the wrong copy, move the users with geodns failback --to."),
		}
	}
	return []control.Incident{x}
}

func adviseOnReturn(s *survey, names []*name) control.Advice {
	cli, on := s.adviser.failbackAt(names[0])
	fix := todoOnServer("Switch back when you are ready.", "Run this"+on+":")
	for _, n := range first(distinct(s.adviser.switchedAlike(names)), 3) {
		fix.Commands = append(fix.Commands, cli.CommandOn("failback", n))
	}
	return s.adviser.checkBeforeSwitch(names[0], fix)
}

// movedByItself reports whether no operator chose the active step of a name with failback=manual.
func movedByItself(n *name) bool {
	if !n.rule.Shared() || n.census.Writer || !n.probed {
		return false
	}
	state := n.inputs.ActiveStep(n.rule)
	return state.Step != "" && state.By == ""
}

// isOutnumbered reports whether a failover is held back because this server hears too few sites, and follows no primary.
func isOutnumbered(n *name) bool {
	state := n.inputs.ActiveStep(n.rule)
	return state.IsHeldBack()
}

// isHeldBack reports whether a failover would have switched, if this server heard more sites.
func isHeldBack(n *name) bool { return isStuck(n) && isOutnumbered(n) }

func isFailedOver(n *name) bool { return movedByItself(n) && !n.inputs.ActiveStep(n.rule).First }

// mayReturn reports whether a failover could return to a preferred step that is known to work.
func mayReturn(n *name) bool {
	isUnknown := func(x *node) bool { return x.Health == control.HealthUnknown && x.unknown }
	return isFailedOver(n) && !n.dead() && n.hasEarlierStepUp() && !slices.ContainsFunc(n.nodes, isUnknown)
}

// switchingTime is how long a failover that switches by itself may need for that. After it, a person should look.
const switchingTime = time.Minute

// recentMoves finds the failovers that have just moved, or are about to.
type recentMoves struct{ Now time.Time }

// aboutToSwitch reports whether stuck failovers all wait only for probes, or for the primary's decision.
func (rm *recentMoves) aboutToSwitch(names []*name) bool {
	return !slices.ContainsFunc(names, func(n *name) bool {
		state := n.inputs.ActiveStep(n.rule)
		automatic := state.Unproven || (state.Link == failoversync.Connected && state.By != steer.ByForce)
		return !automatic || rm.Now.Sub(lastFailure(n.failed)) >= switchingTime
	})
}

// staysStuck reports whether a failover without failover=manual will not switch by itself.
func (rm *recentMoves) staysStuck(n *name) bool { return isStuck(n) && !rm.aboutToSwitch([]*name{n}) }

// wasOverruled reports whether a failure has just moved a name from an operator's choice to its first step.
func (rm *recentMoves) wasOverruled(n *name) bool {
	if !movedByItself(n) || n.rule.Spec.ByHand || n.Level != control.LevelOK {
		return false
	}
	state := n.inputs.ActiveStep(n.rule)
	isFirstMoveAfterCommand := state.Commands > 0 && state.Turns == 1
	return isFirstMoveAfterCommand && rm.justMovedToFirst(&state)
}

// lostItsChoice reports whether a name with failover=manual has just moved, because its active choice was removed.
func (rm *recentMoves) lostItsChoice(n *name) bool {
	if !n.rule.Spec.ByHand {
		return false
	}
	state := n.inputs.ActiveStep(n.rule)
	isInitial := state.Commands == 0 && state.Turns <= 1
	return !isInitial && rm.justMovedToFirst(&state)
}

// justMovedToFirst reports whether the first step has just replaced another, without a command.
func (rm *recentMoves) justMovedToFirst(state *steer.FailoverState) bool {
	hasMoved := state.By == "" && state.Reason != "" // a promotion raises the counters too, but only a move has a cause
	return state.First && hasMoved && rm.Now.Sub(state.Since) < overruledFor
}
