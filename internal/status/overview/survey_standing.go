package overview

import (
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// RecordsOf converts a count of records.
func RecordsOf(c report.Count) control.Records {
	return control.Records{Live: c.Live, Drained: c.Drained, All: c.All, Busy: c.Busy, Returning: c.Returning, Flaky: c.Flaky}
}

// StateOf returns the state of a name, as far as its own records show it.
func StateOf(c *report.Census) control.NameState {
	switch {
	case c.Whole():
		return control.NameWhole
	case c.Dead():
		return control.NameDead
	case c.Spread:
		return control.NameBusy
	}
	return control.NameReduced
}

// findStanding returns the word for a node whose Health is set.
func (n *node) findStanding() control.Standing {
	switch {
	case n.Health == control.HealthDrained:
		return control.StandingDrained
	case n.standing == steer.StandsUp && n.Health != control.HealthUp:
		return control.StandingUnknown
	}
	return control.Standing(n.standing.String())
}

// noteStanding gives a target the standing of a record that it keeps from being up. t may be nil. If names that share
// the target differ, one that answers it counts.
func noteStanding(t *control.Target, standing steer.Standing) {
	if t == nil || (t.Verdict != "down" && t.Flaky == nil) {
		return
	}
	saysMore := standing == steer.StandsFlaky || standing == steer.StandsRecovering
	if standing.Widens() || (saysMore && t.Standing == "") {
		t.Standing = control.Standing(standing.String())
	}
}

// completeStatus tells the status what the verdicts mean for the answers.
func (bd *builder) completeStatus() {
	if bd.Visit == nil {
		return
	}
	for _, n := range bd.names {
		bd.Visit(n.zone, n.served, n.rule, n.census, n.State, sortedSet(lists.Map(n.failed, func(x *node) string { return x.Name })))
	}
	nodes := &bd.Status.Nodes
	count := map[control.Standing]int{}
	for _, t := range bd.targets {
		if t.Verdict == "down" {
			count[t.Standing]++
		}
	}
	nodes.Counts.Busy = count[control.StandingBusy]
	nodes.Counts.Returning = count[control.StandingReturning]
	for i := range nodes.Targets {
		listed := &nodes.Targets[i]
		if t := bd.targets[listed.Slot]; t != nil && t.Verdict == listed.Verdict {
			listed.Standing = t.Standing
		}
	}
}
