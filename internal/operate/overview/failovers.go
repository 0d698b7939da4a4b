package overview

import (
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/decision"
)

// This file reports the failovers that wait for a person, to leave a dead choice or to return to the preferred one.

const (
	switchRunbook = "runbooks/failback.md#switching-by-hand"
	// overruledFor is how long the status reports that a failure or an edit has undone an operator's choice.
	overruledFor = 10 * time.Minute
)

func (n *name) activeStep() string { return n.inputs.ActiveStep(n.rule).Step }

// bestStep returns the step that geodns failback would choose.
func (n *name) bestStep() string {
	best, _, _ := n.inputs.Failback(n.inputs.Verdicts, n.rule, "", false) // only a named step can be unknown
	return best.Step
}

func needsCommand(n *name) bool { return n.loss() == awaitsCommand }

// staysOnWorkingNodes reports whether a name needs a command only because its active choice is drained.
func staysOnWorkingNodes(n *name) bool {
	worksAtActiveStep := func(x steer.Member) bool {
		return x.Step() == n.inputs.ActiveIndex(n.rule) && x.Drainer() != steer.NotDrained && x.Health() != steer.Down
	}
	return needsCommand(n) && slices.ContainsFunc(n.inputs.Members(n.rule, n.census.Type), worksAtActiveStep)
}

// staysOnRecoveringNodes reports whether the active choice of a name with failover=manual keeps passing its probes again.
func staysOnRecoveringNodes(n *name) bool {
	return needsCommand(n) && n.census.Stage == steer.Reached && n.recovering()
}

func usersOfDrainedChoice() control.Advice {
	return users("Not while the drained nodes run.", "A drain does not move a name with failover=manual.")
}

// describeStays says where names with failover=manual stay, and what is wrong there.
func describeStays(names []*name) (text string) {
	describePlace := func(n *name) string {
		if staysOnRecoveringNodes(n) {
			return " at " + n.activeStep() + ", whose recovery is in progress."
		}
		if staysOnWorkingNodes(n) {
			return " at " + n.activeStep() + " until you switch, although the nodes there are drained."
		}
		return " at " + n.activeStep() + " until you switch, although the nodes there are down" + n.overFamily() + "."
	}
	for _, group := range first(groupBy(names, describePlace), maxNames) {
		text = sentences(text, clause(group, "stays", "stay")+describePlace(group[0]))
	}
	return text
}

// adviseOnSwitch gives the commands for names with failover=manual. Each has --to, because without it the same line
// would move the users back once the preferred choice has recovered.
func adviseOnSwitch(s *survey, names []*name) (did, fix control.Advice) {
	n := names[0]
	did = done("It did not switch "+join(names)+".", "The policy has failover=manual.")
	if s.recovery.allOnlyWait(names) || allAre(names, staysOnRecoveringNodes) {
		return did, todo("Wait.", "The nodes at "+n.activeStep()+" pass their probes again.")
	}
	fix = todo("Repair "+n.activeStep()+", or switch to "+n.bestStep()+".", "")
	if staysOnWorkingNodes(n) {
		fix.Short = "Cancel the drain, or switch to " + n.bestStep() + "."
	}
	cli, at := s.adviser.failbackAt(n)
	fix.Long = "Switch only if the data at " + n.bestStep() + " is recent enough. " + at
	for _, x := range first(s.adviser.switchedAlike(names), plain.MaxListed) {
		fix.Commands = lists.AppendNew(fix.Commands, cli.CommandOn("failback", x.Name, "--to", x.bestStep()))
	}
	return did, s.adviser.checkBeforeSwitch(n, fix)
}

// switchedAlike returns the names whose command runs at the same place as that of the first.
func (ad *adviser) switchedAlike(names []*name) []*name {
	_, at := ad.failbackAt(names[0])
	return where(names, func(n *name) bool {
		_, other := ad.failbackAt(n)
		return other == at
	})
}

// movedByItself reports whether no operator chose the active step of a name with failback=manual.
func movedByItself(n *name) bool {
	if !n.rule.Shared() || n.census.Writer || !n.probed {
		return false
	}
	state := n.inputs.ActiveStep(n.rule)
	return state.Step != "" && state.By == ""
}

func isFailedOver(n *name) bool { return movedByItself(n) && !n.inputs.ActiveStep(n.rule).First }

// mayReturn reports whether a failover could return to a preferred step that is known to work.
func mayReturn(n *name) bool {
	isUnknown := func(x *node) bool { return x.Health == control.HealthUnknown }
	return isFailedOver(n) && !n.dead() && !n.atBestStep() && !slices.ContainsFunc(n.nodes, isUnknown)
}

// recentMoves finds the failovers that have just moved, or are about to.
type recentMoves struct{ Now time.Time }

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

// describeMoves names the failovers that will not return to some nodes after their repair.
func describeMoves(nodes []*node) string {
	moved := where(namesOf(nodes, func(n *node) []*name { return n.failedFor }), isFailedOver)
	if len(moved) == 0 {
		return ""
	}
	return clause(moved, "has", "have") + " failed over, and will not return automatically (failback=manual)."
}

// failbacks reports the automatic moves that have outlasted their cause.
func failbacks(s *survey) []control.Incident {
	waiting := where(s.names, mayReturn)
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
	cli, at := s.adviser.failbackAt(names[0])
	fix := todo("Switch back when you are ready.", at)
	for _, n := range first(distinct(s.adviser.switchedAlike(names)), 3) {
		fix.Commands = append(fix.Commands, cli.CommandOn("failback", n))
	}
	return s.adviser.checkBeforeSwitch(names[0], fix)
}

// hideFailbacks keeps the message about a move open while the preferred choice is out again, so that it is sent only once.
func hideFailbacks(s *survey, list []finding) {
	if !slices.ContainsFunc(s.names, func(n *name) bool { return isFailedOver(n) && !mayReturn(n) }) {
		return
	}
	for i := range list {
		if x := &list[i]; s.kinds[x.Kind].aboutUsers() || x.Kind == kindDrill {
			x.Hides = append(x.Hides, kindFailback)
		}
	}
}

// failbackAt returns how and where to run geodns failback for a name.
func (ad *adviser) failbackAt(n *name) (cli control.CLI, sentence string) {
	switch {
	case !n.rule.Shared():
		return ad.onEach(), "Run this here, and the same on each other name server:"
	case !n.inputs.Copy:
		return ad.here(), "Run this here, on the primary:"
	case n.inputs.Link == decision.Lost && ad.Status.Role != nil && len(ad.Status.Role.Servers) == 2:
		return ad.onEach(), "Run this here, on " + ad.Status.Role.Self + ":"
	case n.inputs.Link == decision.Lost:
		return ad.onEach(), "The primary is unreachable. Run this here, and the same on each other secondary:"
	}
	return control.OnPrimary(), "Run this" + ad.onPrimary(n.zone) + ":"
}
