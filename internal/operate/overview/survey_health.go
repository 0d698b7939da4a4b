package overview

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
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
		bd.Visit(n.zone, n.served, n.rule, n.census, n.State)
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

// blame finds broken applications: a name fails on all its nodes, while other names work on the same service there. If
// its nodes counted as down, nobody would hear when one of them really dies.
type blame struct {
	*topology
	recovery *recovery
}

// fault is a probe target that keeps a node out of a name's answers.
type fault struct {
	node     *node
	target   *control.Target
	local    uint32 // the index of the target in the name's program
	standing steer.Standing
}

func (f fault) isDrained() bool { return f.standing == steer.StandsDrained }

// service is what the probes of several names can have in common.
type service struct {
	addr     netip.Addr
	host     string
	protocol steertxt.CheckType
	port     uint16
}

func (n *name) checkOf(local uint32) *steer.Check {
	return &n.inputs.Checks[n.inputs.Targets[local].Check]
}

func (n *name) serviceOf(local uint32) service {
	t := &n.inputs.Targets[local]
	check := n.checkOf(local)
	return service{t.Addr, t.Host, check.Type, check.Port}
}

// mayBeBroken reports whether the name fails on all its undrained nodes. Only web checks can ask for one application.
func (n *name) mayBeBroken() bool {
	isOfWeb := func(f fault) bool { return !f.isDrained() && n.checkOf(f.local).Path != "" }
	failsEverywhere := n.dead() && n.Records.Live == 0 && !n.isDrilled()
	return failsEverywhere && slices.ContainsFunc(n.faults, isOfWeb)
}

// blameSuspects decides whether the faults of names that may be broken are their own, or those of their nodes.
func (bl *blame) blameSuspects() {
	suspects := where(bl.names, (*name).mayBeBroken)
	if len(suspects) == 0 {
		return
	}
	bl.brokenNames = map[string]bool{}
	up := bl.listWitnesses()
	passing := bl.addRecoveringWitnesses(up)
	for _, n := range suspects {
		witnesses := passing
		if bl.recovery.getsWorkingNodes(n) { // names that recover together prove nothing about each other
			witnesses = up
		}
		own := where(n.faults, func(f fault) bool { return !f.isDrained() && witnesses[n.serviceOf(f.local)].works })
		if len(own) == 0 {
			n.blameNodes()
			continue
		}
		n.State = control.NameBroken
		bl.brokenNames[n.Name] = true
		for _, f := range own {
			since := witnesses[n.serviceOf(f.local)].since
			n.followsOthers = n.followsOthers || bl.Now.Sub(since) < health.DampingWindow
			n.awaitsTurn = n.awaitsTurn || (f.target.At.Before(since) && bl.Now.Sub(f.target.At) > sameFault)
		}
		for _, f := range n.faults {
			// Where other names use the service, they show whether the node is down.
			if _, isShared := witnesses[n.serviceOf(f.local)]; !isShared {
				f.node.noteFault(n, f)
			}
		}
	}
}

// witness is what other names show about a service.
type witness struct {
	works bool
	since time.Time // when the first of them came up, or zero if that was long ago
}

// listWitnesses returns the services of the names that are not dead, and whether some name works on each.
func (bl *blame) listWitnesses() map[service]witness {
	all := map[service]witness{}
	for _, n := range bl.names {
		if n.dead() || n.inputs.Slots == nil {
			continue
		}
		n.rule.EachTarget(func(local uint32) {
			at := n.serviceOf(local)
			slot := n.inputs.Slots[local]
			isOnlyBusy := n.census.Spread && bl.World.Verdicts.Has(health.Serving, slot)
			w := witness{works: bl.World.Verdicts.State(slot) == health.Up || isOnlyBusy}
			if t := bl.targets[slot]; t != nil {
				w.since = t.Since
			}
			if !all[at].works || (w.works && w.since.Before(all[at].since)) {
				all[at] = w
			}
		})
	}
	return all
}

// addRecoveringWitnesses returns a copy that also counts the dead names whose nodes pass again. Otherwise a broken
// name would turn each rolling deploy into an outage.
func (bl *blame) addRecoveringWitnesses(up map[service]witness) map[service]witness {
	all := maps.Clone(up)
	for _, n := range where(bl.names, func(n *name) bool { return n.dead() && bl.recovery.getsWorkingNodes(n) }) {
		for _, f := range n.faults {
			if at := n.serviceOf(f.local); !all[at].works {
				all[at] = witness{works: bl.recovery.works(f.target), since: bl.Now}
			}
		}
	}
	return all
}

// blameNodes counts the faults of a name as those of its nodes.
func (n *name) blameNodes() {
	for _, f := range n.faults {
		f.node.noteFault(n, f)
		if !f.isDrained() {
			n.failed = append(n.failed, f.node)
		}
	}
}

// noteFault records a fault, before it is known whose it is.
func (n *name) noteFault(f fault) {
	n.faults = append(n.faults, f)
	if f.isDrained() {
		return
	}
	n.failures = append(n.failures, f.target)
	n.failedCheck = cmp.Or(n.failedCheck, n.checkOf(f.local))
	if n.inputs.Verdicts.Reached(n.inputs.Slots[f.local]) {
		n.reached = append(n.reached, f.target)
	}
}

// noteFault records that the node fails a check of a name.
func (n *node) noteFault(of *name, f fault) {
	t := f.target
	if n.failure == nil || explainsMore(t, n.failure) {
		n.failure = t
		n.failedCheck = nil
		if len(of.rule.Spec.Check) > 1 {
			n.failedCheck = of.checkOf(f.local)
		}
	}
	n.failures = append(n.failures, t)
	n.strained = n.strained || of.inputs.Verdicts.Has(health.Busy, of.inputs.Slots[f.local])
	if !f.isDrained() {
		n.failedFor = append(n.failedFor, of)
		n.standing = max(n.standing, f.standing)
	}
}

// explainsMore prefers a target whose last probe failed to one that is recovering, then our own probe, then the newest.
func explainsMore(t, other *control.Target) bool {
	if t.OK != other.OK {
		return !t.OK
	}
	if t.FromPeers != other.FromPeers {
		return other.FromPeers
	}
	return t.Since.After(other.Since)
}

func (n *name) isBroken() bool { return n.State == control.NameBroken }
