package overview

import (
	"fmt"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/failoversync"
	"geodns/internal/steer/report"
)

func describeSplits(s *survey, x *control.Incident, splits []split, failed []*node) {
	one := splits[0]
	x.Headline = one.name + " sends IPv4 clients to " + one.ipv4 + ", and IPv6 clients to " + one.ipv6 + "."
	if len(splits) > 1 {
		x.Headline = join(splits) + " send IPv4 clients and IPv6 clients to different choices."
	}
	x.Detail = describeFailures(failed)
	b := draftAdvice{
		Users: users("Possibly.", "Two choices are in use at once, which matters if they do not share their data."),
		Done:  done("It chose a choice for each address family.", "Each family gets a choice where it still works."),
		Todo:  todo("Make one choice work over both IPv4 and IPv6.", "To keep all clients at one choice, add failback=manual to the policy."),
	}
	qualify(s, x, b, x.Headline, failed)
}

// adviseOnStuck says why the first of some failovers has not switched to a live step, and how to switch it.
func adviseOnStuck(s *survey, names []*name) (did, fix control.Advice) {
	n := names[0]
	cli, on := s.adviser.failbackAt(n)
	state := n.inputs.ActiveStep(n.rule)
	condition := "Failover: " + report.SwitchCondition(n.rule, &state) + "."
	if isOutnumbered(n) {
		hearing := n.inputs.Hearing
		condition = fmt.Sprintf("%s hears only %d of %d sites, so it may be the one that is cut off.", s.adviser.self(), hearing.Heard, hearing.Sites)
	} else if state.Follows && state.Link == failoversync.Lost {
		condition = "The primary decides when to switch, and is unreachable."
	}
	var commands []string
	alike := s.adviser.switchedAlike(names)
	for _, x := range first(distinct(alike), humanize.MaxListed) {
		var flags []string
		of := alike[slices.IndexFunc(alike, func(o *name) bool { return o.Name == x })]
		// The target of an ALIAS may find the active choice healthy, and so may a server that is reconnected meanwhile.
		if leader, _ := of.rule.Leader(); leader != "" || isOutnumbered(of) {
			flags = []string{"--to", of.bestStep()}
		}
		commands = append(commands, cli.CommandOn("failback", x, flags...))
	}
	if s.moves.aboutToSwitch(names) {
		byHand := "geodns switches by itself. If it has not done so within a minute, run this" + on + ":"
		return done("It has not switched yet.", condition), todoOnServer("Wait a few seconds.", s.adviser.outsideWarning()+byHand, commands...)
	}
	fix = todoOnServer("Switch to a live choice.", "Run this"+on+":", commands...)
	return done("It did not switch.", condition), s.adviser.checkBeforeSwitch(n, fix)
}

// adviseOnSwitch gives the commands for names with failover=manual. Each has --to, because without it the same line
// would move the users back once the preferred choice has recovered.
func adviseOnSwitch(s *survey, names []*name) (did, fix control.Advice) {
	n := names[0]
	did = done("It did not switch "+join(names)+".", "The policy has failover=manual.")
	if s.recovery.allOnlyWait(names) || allAre(names, staysOnRecoveringNodes) {
		return did, todo("Wait.", "The nodes at "+n.placeOf(n.activeStep())+" pass their probes again.")
	}
	cli, on := s.adviser.failbackAt(n)
	from, to := n.placeOf(n.activeStep()), n.placeOf(n.bestStep())
	condition := to + "'s data is recent enough, run this" + on + ":"
	fix = todoOnServer("Repair "+from+", or switch to "+to+".", "If "+condition)
	if staysOnWorkingNodes(n) {
		fix.Short = "Cancel the drain, or switch to " + to + "."
	} else if len(n.failed) == 1 && !n.failed[0].site.down() {
		fix.Short = "Repair " + n.failed[0].Name + ", or switch to " + to + "."
	}
	moving := s.adviser.switchedAlike(slices.Concat(names, findStuckAlike(s, n)))
	needsOwnCommand := func(x *name) bool { // an ALIAS moves with its target
		leader, _ := x.rule.Leader()
		return leader == "" || !slices.ContainsFunc(moving, func(o *name) bool { return o.Name == short(leader.String()) })
	}
	commanded, unlisted := where(moving, needsOwnCommand), ""
	if all := len(distinct(commanded)); all > humanize.MaxListed { // a longer part of the list would only hide that it is a part
		commanded = first(commanded, maxJoined)
		unlisted = fmt.Sprintf("Each of the %d names needs its own command, and geodns status --all lists them.", all)
	}
	for _, x := range commanded {
		fix.Commands = lists.AppendNew(fix.Commands, cli.CommandOn("failback", x.Name, "--to", x.bestStep()))
	}
	if s.adviser.mayOnlySeemLost(n) {
		fix.Short = "First check " + from + " from outside, because " + s.adviser.self() + " cannot tell a lost site from a cut link."
		fix.Long = "If " + from + " is lost, and " + condition
	} else {
		fix = s.adviser.checkBeforeSwitch(n, fix)
	}
	fix.Short = sentences(fix.Short, unlisted)
	return did, addCompanions(fix, cli, moving)
}

// offerSwitch adds the failovers that wait for a person to the advice for a server that hears no other site.
func offerSwitch(s *survey, fix control.Advice) control.Advice {
	manual := where(s.names, needsCommand)
	waiting := slices.Concat(manual, where(s.names, isHeldBack))
	if len(waiting) == 0 || s.recovery.allOnlyWait(waiting) {
		return fix
	}
	const ifLost = "If a check from outside shows that the other sites are lost, "
	byHand := ifLost + "and the data is recent enough, switch " + join(waiting) + " and any name with the same data."
	if len(manual) == 0 {
		byHand = "One site alone does not fail over. " + ifLost + "switch " + join(waiting) + "."
	}
	byHand += " Run this on " + s.adviser.self() + ":"
	_, move := adviseOnSwitch(s, waiting)
	fix.Long += " " + byHand
	fix.Brief = "First run geodns status at another site. Do not promote or drain until you know. " + byHand
	fix.Commands = move.Commands
	fix.NamesServer = true
	return fix
}

// findStuckAlike returns the failovers without failover=manual that wait for a person too, and would make the same move as n.
func findStuckAlike(s *survey, n *name) []*name {
	return where(s.names, func(x *name) bool {
		return s.moves.staysStuck(x) && !x.isDrilled() &&
			x.placeOf(x.activeStep()) == n.placeOf(n.activeStep()) && x.placeOf(x.bestStep()) == n.placeOf(n.bestStep())
	})
}

// addCompanions adds the working manual failovers that a switch of some names would leave behind, with their commands.
func addCompanions(fix control.Advice, cli control.CLI, names []*name) control.Advice {
	moving := setOf(distinct(names))
	var staying []string
	for _, n := range first(names, humanize.MaxListed) {
		for _, c := range n.inputs.FindCompanions(n.rule, n.activeStep(), n.bestStep()) {
			other := short(wire.NameString(slices.Concat(c.Rule.Owner, n.served.Apex())))
			if moving[other] {
				continue
			}
			staying = append(staying, other)
			if len(fix.Commands) < humanize.MaxListed {
				fix.Commands = lists.AppendNew(fix.Commands, cli.CommandOn("failback", other, "--to", c.To))
			}
		}
	}
	if staying != nil {
		fix.Short = sentences(fix.Short, clause(staying, "would stay behind, so switch it too if it uses", "would stay behind, so switch them too if they use")+" the same data.")
	}
	return fix
}

// describeStays says where names with failover=manual stay, and what is wrong there.
func describeStays(names []*name) (text string) {
	describePlace := func(n *name) string {
		place := " at " + n.placeOf(n.activeStep())
		if staysOnRecoveringNodes(n) {
			return place + ", whose recovery is in progress."
		}
		if staysOnWorkingNodes(n) {
			return place + " until you switch, although the nodes there are drained."
		}
		return place + " until you switch, although the nodes there are down" + n.overFamily() + "."
	}
	for _, group := range first(groupBy(names, describePlace), maxNames) {
		text = sentences(text, clause(group, "stays", "stay")+describePlace(group[0]))
	}
	return text
}

func usersOfDrainedChoice() control.Advice {
	return users("Not while the drained nodes run.", "A drain does not move a name with failover=manual.")
}

// describeVacancies says where some failovers lack records.
func describeVacancies(names []*name) (text string) {
	describePlace := func(n *name) string {
		if n.rule.Spec.ByHand {
			return " no " + n.Type + " record at the active choice " + n.activeStep() + "."
		}
		return " no " + n.Type + " record at any choice in order=."
	}
	for _, group := range first(groupBy(names, describePlace), maxNames) {
		text = sentences(text, clause(group, "has", "have")+describePlace(group[0]))
	}
	return text
}

// adviseOnVacancy offers no switch, because nothing shows that the active machine has failed.
func adviseOnVacancy(s *survey, n *name) control.Advice {
	return todo(redirect(s.Status.Workflows.Zones, "Correct the addresses of "+n.Name+", its order=, or the net= of the sites."),
		"To see which change caused this, run:", s.adviser.here().Command("zone", "history", short(n.zone)))
}
