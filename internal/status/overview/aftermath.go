package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/failoversync"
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
	ended := setOf(q.Parts)
	var switched []*name
	for _, part := range q.Parts {
		n := names[strings.TrimSuffix(part, someClients)]
		switch x := nodes[control.AddressOfPart(part)]; {
		case n != nil && hasSwitchedSince(n, q.FailedAt):
			a.Outcomes[part] = control.OutcomeSwitched
			switched = append(switched, n)
		case n != nil && n.probed && !n.dead(), x != nil && x.Health == control.HealthUp:
			a.Outcomes[part] = control.OutcomeRecovered
		case n == nil && isRefilled(s, part, ended):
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

// isRefilled reports whether a part is a name that was empty, and has records again. An ALIAS needs no policy for that.
func isRefilled(s *survey, part string, ended map[string]bool) bool {
	owner, typeName, _ := strings.Cut(part, " ")
	t, isType := wire.TypeNamed([]byte(typeName))
	if !isType || !ended[control.EmptyPart(owner)] {
		return false
	}
	records, _ := s.Snapshot.Records([]byte(zonefile.Apex(owner)), t)
	return len(records) > 0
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
	fix := control.Advice{Short: describeStandbys(where(names, func(n *name) bool { return !announced[n.Name] }))}
	cli, on := s.adviser.failbackAt(names[0])
	if names[0].inputs.Copy && names[0].inputs.Link == failoversync.Lost { // a secondary refuses the command once it has a primary again
		cli, on = control.OnPrimary(), " on the primary, once there is one again"
	}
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

// maxStandbyText leaves room in a message for the condition of the way back.
const maxStandbyText = 800

// describeStandbys says at which standbys some failovers are.
func describeStandbys(names []*name) (text string) {
	place := func(n *name) string { return " still at " + n.placeOf(n.activeStep()) + "." }
	groups := groupBy(names, place)
	for _, group := range first(groups, maxJoined) {
		subject := clause(group, "is", "are")
		if all := distinct(group); len(all) > humanize.MaxListed {
			subject = humanize.List(all, humanize.MaxListed) + " are"
		} else if len(all) > maxJoined {
			subject = humanize.Join(all, "and") + " are"
		}
		text = sentences(text, subject+place(group[0]))
	}
	text = humanize.Clip(text, maxStandbyText, "..")
	if len(groups) > maxJoined {
		text += fmt.Sprintf(" Other standbys still serve %d more.", len(distinct(slices.Concat(groups[maxJoined:]...))))
	}
	return text
}
