package overview

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// split is a failover that answers A and AAAA queries from different steps, because a step has lost an address family.
type split struct {
	name       string
	ipv4, ipv6 string // the steps
	failed     []*node
}

func (x split) String() string { return x.name }

// noteSplit adds a rule to topology.splits if it belongs there. names holds the rule's RRsets.
func (bd *builder) noteSplit(names []*name) {
	dualStackFailover := len(names) == 2 && names[0].addresses() && names[0].rule.FailsOver()
	if !dualStackFailover {
		return
	}
	// At steer.Normal, different steps are what order= asks for. A dead family has its own incident.
	if max(names[0].census.Stage, names[1].census.Stage) != steer.BelowFloor {
		return
	}
	n := names[0]
	m := &steer.Inputs{LiveProgram: n.inputs.LiveProgram, Verdicts: n.inputs.Verdicts, NoClient: true}
	stepOf := func(f steer.Family) string {
		return cmp.Or(report.StandInNow(m, n.rule, f, bd.chooser), report.ActiveName(m, n.rule))
	}
	if ipv4, ipv6 := stepOf(steer.V4), stepOf(steer.V6); ipv4 != ipv6 {
		bd.splits = append(bd.splits, split{name: n.Name, ipv4: ipv4, ipv6: ipv6, failed: slices.Concat(n.failed, names[1].failed)})
	}
}

// findSplits reports the failovers whose clients use two steps at once.
func findSplits(s *survey) []finding {
	splits := where(s.splits, func(x split) bool { return !s.drillsName(x.name) })
	if len(splits) == 0 {
		return nil
	}
	slices.SortFunc(splits, func(a, b split) int { return strings.Compare(a.name, b.name) })
	var failed []*node
	for _, each := range first(splits, maxNames) {
		failed = append(failed, each.failed...)
	}
	f := newFinding(kindSplit, lastFailure(failed), distinct(splits)...)
	s.recovery.noteReturning(&f, failed)
	f.describe = func(x *control.Incident) { describeSplits(s, x, splits, failed) }
	return []finding{f}
}

func describeSplits(s *survey, x *control.Incident, splits []split, failed []*node) {
	one := splits[0]
	x.Headline = one.name + " sends IPv4 clients to " + one.ipv4 + ", and IPv6 clients to " + one.ipv6 + "."
	if len(splits) > 1 {
		x.Headline = join(splits) + " send IPv4 clients and IPv6 clients to different choices."
	}
	x.Detail = describeFailures(failed)
	b := briefing{
		Users: users("Possibly.", "Two choices are in use at once, which matters if they do not share their data."),
		Done:  done("It chose a choice for each address family.", "Each family gets a choice where it still works."),
		Todo:  todo("Make one choice work over both IPv4 and IPv6.", "To keep all clients at one choice, add failback=manual to the policy."),
	}
	qualify(s, x, b, x.Headline, failed)
}
