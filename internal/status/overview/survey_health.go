package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// identify gives a site its unique ID and its display name.
func (bd *builder) identify(x *site) {
	x.Label, x.ID = x.key.label, x.key.label
	if len(bd.byLabel[x.Label]) > 1 || bd.nodeLabels[x.Label] {
		x.Zones = lists.Map(slices.Sorted(maps.Keys(x.zones)), short)
		x.ID += "." + x.Zones[0]
	}
	x.Name = cmp.Or(x.Name, x.ID, "No site")
}

// judge sets the health of a site and its nodes.
func (bd *builder) judge(x *site) {
	slices.SortFunc(x.nodes, func(a, b *node) int { return cmp.Or(len(a.Name)-len(b.Name), cmp.Compare(a.Name, b.Name)) })
	count := map[control.Health]int{}
	partlyUp := false
	var since time.Time
	for _, n := range x.nodes {
		bd.judgeNode(n)
		n.Standing = n.findStanding()
		n.Live = len(n.liveFor) > 0
		count[n.Health]++
		since = due.Later(since, n.Since)
		// A node can fail one name's check and pass another's.
		if n.failure != nil && slices.ContainsFunc(n.serving, (*name).checked) {
			partlyUp = true
		}
	}
	x.NodesUp, x.NodesAll = count[control.HealthUp], len(x.nodes)
	switch {
	case x.NodesUp > 0 || partlyUp:
		x.Health = control.HealthUp
	case count[control.HealthUnknown] > 0:
		x.Health = control.HealthUnknown
	case count[control.HealthDown] > 0:
		x.Health, x.Since = control.HealthDown, since
	case count[control.HealthDrained] > 0 && count[control.HealthUnprobed] == 0:
		x.Health, x.Since = control.HealthDrained, since
	default:
		x.Health = control.HealthUnprobed
	}
}

func (n *name) checked() bool { return len(n.rule.Spec.Check) > 0 }

// busyReason describes a node that has failed its probes, but stays in the answers during a cascade.
const busyReason = "seems too busy, but still serves"

func (bd *builder) judgeNode(n *node) {
	var drain *control.Drain // one for all names, if there is any
	for i := range bd.drains.list {
		d := &bd.drains.list[i]
		narrower := d.Owner != "" && drain != nil && drain.Owner == ""
		if n.drained && d.Active && n.coveredBy(d) && !narrower {
			drain = d
		}
	}
	partly := drain != nil && drain.Owner != "" && len(n.serving) > 0
	switch {
	case len(n.failedFor) > 0:
		n.Health = control.HealthDown
		n.Reason = reasonOf(n.failure)
		n.Since = n.failure.Since
	case n.drained && !partly:
		n.Health, n.Reason = control.HealthDrained, "drained by its zone or its agent"
		if drain != nil {
			n.Reason, n.Since = because("drained"+bd.clock.extent(drain), drain.Reason), drain.From
		}
		if n.failure != nil {
			n.Reason += "; also down: " + reasonOf(n.failure)
		}
	case n.unknown:
		n.Health = control.HealthUnknown
	case n.busy:
		n.Health, n.Reason = control.HealthUp, busyReason
	case n.flaky != nil:
		n.Health = control.HealthUp
		n.Reason = n.flaky.Flaky.String()
		n.Since = n.flaky.Flaky.Since
	case n.probed:
		n.Health, n.Reason = control.HealthUp, ""
	case n.neverPassed != "":
		n.Health, n.Reason = control.HealthUnknown, n.neverPassed
	case n.refused:
		n.Health, n.Reason = control.HealthUnprobed, "not probed: its address is not in probe-allow"
	default:
		n.Health, n.Reason = control.HealthUnprobed, "no health check"
	}
}

// reasonOf explains why a probe target is down.
func reasonOf(t *control.Target) string {
	if t.Own != "" {
		return "down by the fleet's vote, though up from here"
	}
	if t.OK && t.FromPeers {
		return "recovering, as the other name servers report"
	}
	if t.OK && t.Standing == control.StandingReturning {
		return fmt.Sprintf("returning, %d of %d good probes", t.Successes, t.Rise)
	}
	if t.OK && t.Damped {
		return fmt.Sprintf("damped, %d of %d good probes", t.Successes, t.Rise)
	}
	if t.OK {
		return fmt.Sprintf("recovering, %d of %d good probes", t.Successes, t.Rise)
	}
	return cmp.Or(t.Reason, "was down before the restart")
}

func (x *site) rank() int {
	switch {
	case x.down():
		return 0
	case x.Health == control.HealthUnprobed:
		return 3
	case x.NodesUp < x.NodesAll:
		return 1
	}
	return 2
}

// measure sets a site's load. Sites with a capacity have exact counts, as in the metrics.
func (bd *builder) measure(x *site, recent *interval) {
	counted := recent.sites[x.key]
	x.Rate = recent.rate(counted.all)
	for _, l := range first(bd.Status.Nodes.Loads, control.MaxListed) {
		ofSite := l.Kind == control.KindSite && l.Name == x.Label
		ofItsOnlyZone := x.zones[l.Zone] && len(x.zones) == 1
		if l.Measured && ofSite && ofItsOnlyZone {
			x.Rate = l.Rate
			x.FleetRate = l.FleetRate
			x.FleetCapacity = l.FleetCapacity
		}
	}
	if counted.all > 0 {
		x.Moved = x.Rate * counted.moved / counted.all
	}
}
