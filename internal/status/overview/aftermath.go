package overview

import (
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// FindAftermath says what has become of the parts of an outage, and which failovers it may have left at a standby.
func FindAftermath(in *Input, q control.AftermathQuery) control.Aftermath {
	s := newSurvey(in)
	a := control.Aftermath{Outcomes: map[string]control.Outcome{}}
	names := map[string]*name{}
	for _, n := range s.names {
		names[n.Name+" "+n.Type] = n
	}
	nodes := map[string]*node{}
	for _, x := range s.nodes {
		for _, address := range x.Addresses {
			nodes[address] = x
		}
	}
	var switched []*name
	for _, part := range q.Parts {
		n := names[strings.TrimSuffix(part, someClients)]
		switch x := nodes[control.AddressOfPart(part)]; {
		case n != nil && hasSwitchedSince(n, q.FailedAt):
			a.Outcomes[part] = control.OutcomeSwitched
			switched = append(switched, n)
		case n != nil && n.probed && !n.dead(), x != nil && x.Health == control.HealthUp:
			a.Outcomes[part] = control.OutcomeRecovered
		case x != nil && x.Health == control.HealthDrained:
			a.Outcomes[part] = control.OutcomeDrained
		case n == nil && x == nil && len(s.unavailable) == 0:
			a.Outcomes[part] = control.OutcomeRemoved
		}
	}
	a.Switches = describeSwitches(switched)
	a.WayBack = adviseOnWayBack(s, where(s.names, staysAtStandby), setOf(distinct(switched)))
	return a
}

func hasSwitchedSince(n *name, t time.Time) bool {
	state := n.inputs.ActiveStep(n.rule)
	hasMoved := state.By != "" || state.Reason != "" // see justMovedToFirst
	return n.rule.FailsOver() && hasMoved && !state.Since.Before(t.Truncate(time.Second))
}

// staysAtStandby reports whether only a person can move a failover back to its first choice.
func staysAtStandby(n *name) bool {
	state := n.inputs.ActiveStep(n.rule)
	return n.rule.Shared() && !n.census.Writer && state.Step != "" && !state.First
}

func describeSwitches(names []*name) (text string) {
	place := func(n *name) string { return " switched to " + n.placeOf(n.activeStep()) + "." }
	for _, group := range first(groupBy(names, place), maxJoined) {
		text = sentences(text, clause(group, "has been", "have been")+place(group[0]))
	}
	return text
}

// adviseOnWayBack returns the commands for names at a standby, or nil. The message already says where the announced ones are.
func adviseOnWayBack(s *survey, names []*name, announced map[string]bool) *control.Advice {
	if len(names) == 0 {
		return nil
	}
	var fix control.Advice
	place := func(n *name) string { return " still at " + n.placeOf(n.activeStep()) + "." }
	for _, group := range groupBy(where(names, func(n *name) bool { return !announced[n.Name] }), place) {
		verb := " is"
		if len(distinct(group)) > 1 {
			verb = " are"
		}
		fix.Short = sentences(fix.Short, humanize.List(distinct(group), humanize.MaxListed)+verb+place(group[0]))
	}
	cli, on := s.adviser.failbackAt(names[0])
	homes := lists.Map(names, func(n *name) string { return n.placeOf(n.firstStep()) })
	fix.Long = "Nothing moves back by itself. When " + clause(homes, "works and has", "work and have") + " the latest data, run this" + on + ":"
	fix.NamesServer = true
	for _, n := range s.adviser.switchedAlike(names) {
		if len(fix.Commands) < humanize.MaxListed {
			fix.Commands = lists.AppendNew(fix.Commands, cli.CommandOn("failback", n.Name, "--to", n.firstStep()))
		}
	}
	return &fix
}
