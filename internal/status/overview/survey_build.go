package overview

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// builder makes the topology from the zones and the verdicts.
type builder struct {
	*topology
	blame    blame
	drains   *drainList
	clock    clock
	declared map[string]declaration // the last one seen with each label
}

// build fills the topology, except for the routes.
func (bd *builder) build() {
	for z := range bd.Snapshot.Zones.Each {
		if z.Zone == nil && wire.NameString(z.Apex()) != bd.Catalog {
			bd.unavailable = append(bd.unavailable, wire.NameString(z.Apex()))
		} else if z.Zone != nil && z.Steering != nil {
			bd.addNames(z)
		}
	}
	slices.Sort(bd.unavailable)
	compareFamilies(bd.names)
	bd.blame.blameSuspects()
	bd.completeStatus()
	recent := bd.Meter.recent()
	for _, x := range bd.sites {
		bd.identify(x)
		bd.judge(x)
		bd.measure(x, recent)
	}
	slices.SortFunc(bd.sites, func(a, b *site) int {
		return cmp.Or(a.rank()-b.rank(), trueFirst(a.ID != "", b.ID != ""), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	bd.nodes = gather(bd.sites, func(x *site) []*node { return x.nodes })
	slices.SortFunc(bd.names, func(a, b *name) int {
		if a.Level != b.Level {
			return control.WorstFirst(a.Level, b.Level)
		}
		return cmp.Or(trueFirst(a.probed, b.probed), strings.Compare(a.Name, b.Name), strings.Compare(a.Type, b.Type))
	})
}

// routeNames adds where the clients of the first names go.
func (bd *builder) routeNames() {
	for _, n := range first(bd.names, maxNames) {
		bd.route(n)
	}
	for _, x := range bd.sites {
		slices.SortFunc(x.movedTo, func(a, b *site) int { return cmp.Compare(a.Name, b.Name) })
	}
}

func (bd *builder) addNames(z *snapshot.Served) {
	m := &steer.Inputs{LiveProgram: z.Steering, Verdicts: bd.Snapshot.Verdicts}
	for i := range m.Sites {
		x := bd.site(&m.Sites[i]) // a site with only CNAMEs has no nodes
		x.Secondary = x.Secondary || m.Copy
	}
	for i := range m.Nodes {
		bd.nodeLabels[m.Nodes[i].Name] = true
	}
	zone := wire.NameString(z.Apex())
	bd.byName[zone] = z
	for _, r := range m.Rules() {
		census := report.CensusOf(m.LiveProgram, r, m.Verdicts, bd.chooser)
		owner := slices.Concat(r.Owner, z.Apex())
		start := len(bd.names)
		for i := range census {
			c := &census[i]
			n := &name{zone: zone, census: c, inputs: m, rule: r, served: z}
			n.NameView = control.NameView{
				Name: short(wire.NameString(owner)), Type: wire.TypeString(c.Type), Policy: r.PolicyName(),
				Records: RecordsOf(c.Count), State: StateOf(c),
			}
			for _, u := range report.Uses(m, r, c.Type) {
				bd.addUse(n, bd.node(&u), &u)
			}
			for j := range c.Sites {
				if at := &c.Sites[j]; c.NeedsSite(r, at) {
					x := bd.site(&m.Sites[m.SiteOf(r, at.Site)])
					x.neededBy = append(x.neededBy, n)
				}
			}
			if r.Kind() == steer.Aliases {
				for _, at := range c.Sites {
					x := bd.site(&m.Sites[m.SiteOf(r, at.Site)])
					x.aliases = append(x.aliases, n)
				}
			}
			if !n.mayBeBroken() {
				n.blameNodes()
			}
			n.withoutIPv6 = bd.hostsWithoutIPv6(n)
			n.Level = n.level()
			bd.names = append(bd.names, n)
		}
		bd.noteSplit(bd.names[start:])
	}
}

func (n *name) level() control.Level {
	switch {
	case n.dead():
		return control.LevelCritical
	case len(n.failed) > 0, n.census.Spread, n.census.Flaky+n.census.Returning > 0:
		return control.LevelWarning
	case n.Records.Drained > 0:
		return control.LevelPlanned
	}
	return control.LevelOK
}

// site returns the entry for a declaration, or the one for nodes without a site if d is nil.
func (bd *builder) site(d *steer.Site) *site {
	if d != nil {
		// Every zone that uses with= has its own copy of the declaration.
		if was := bd.declared[d.Name]; was.Site != nil && was.DisplayName == d.DisplayName &&
			was.Lat == d.Lat && was.Lon == d.Lon && slices.Equal(was.Nets, d.Nets) {
			was.entry.declare(d)
			return was.entry
		}
	}
	key := keyOf(d)
	x := bd.byKey[key]
	if x == nil {
		x = &site{key: key, zones: map[string]bool{}, byKey: map[nodeKey]*node{}}
		bd.sites = append(bd.sites, x)
		bd.byKey[key] = x
		bd.byLabel[key.label] = append(bd.byLabel[key.label], x)
	}
	if d != nil {
		bd.declared[d.Name] = declaration{d, x}
		x.declare(d)
	}
	return x
}

func (x *site) declare(d *steer.Site) {
	if len(x.zones) == 0 {
		x.Name = d.DisplayName
		x.Capacity = d.Capacity
		x.nets = d.Nets
	} else if x.Capacity != d.Capacity {
		x.Capacity = 0 // the zones disagree
	}
	x.zones[d.Zone] = true
	if d.Placed && x.At == nil {
		x.At = &[2]float64{d.Lat, d.Lon}
	}
}

// node returns the entry for an address or host that a zone uses.
func (bd *builder) node(u *steer.Member) *node {
	x := bd.site(u.Site)
	key := nodeKey{addr: u.Addr, host: u.Host}
	if u.Node != nil && u.Host != "" {
		key.label = u.Node.Name // several nodes may have one host
	} else if u.Node != nil && u.Node.Target == "" { // the addresses of an ALIAS target have their own verdicts
		// Labels are unique only within a zone, so a node is identified by its first address.
		key.addr = u.Node.Addrs[0]
	}
	n := x.byKey[key]
	if n == nil {
		n = &node{NodeView: control.NodeView{Name: cmp.Or(short(u.Host), key.addr.String())}, site: x, host: u.Host}
		x.nodes = append(x.nodes, n)
		x.byKey[key] = n
	}
	if u.Node != nil {
		n.Name = u.Node.Name
		n.zones = append(n.zones, u.Node.Zone)
	}
	if declared(u) {
		for _, a := range u.Node.Addrs {
			n.listed = lists.AppendNew(n.listed, a)
		}
	}
	if u.Host != "" {
		n.Addresses = []string{short(u.Host)}
		bd.byHost[u.Host] = n
		for _, a := range u.Addresses() {
			n.hostAddrs = lists.AppendNew(n.hostAddrs, a.Addr)
		}
	} else if !slices.Contains(n.addrs, u.Addr) {
		n.addrs = append(n.addrs, u.Addr)
		n.Addresses = append(n.Addresses, u.Addr.String())
		bd.byAddr[u.Addr] = n
	}
	return n
}

// addUse records the state of a node for one name.
func (bd *builder) addUse(of *name, n *node, u *steer.Member) {
	standing, live := of.census.Judge(u)
	busy := of.census.Spread && standing == steer.StandsBusy
	down := standing != steer.StandsUp && u.Health() == steer.Down && !busy
	n.busy = n.busy || busy
	n.restarted = n.restarted || (standing == steer.StandsReturning && !of.rule.FailsOver())
	drained := standing == steer.StandsDrained
	of.nodes = append(of.nodes, n)
	n.names = append(n.names, of)
	n.drained = n.drained || drained
	if !down && !drained {
		n.serving = append(n.serving, of)
	}
	if !down && !drained && standing != steer.StandsUnknown { // a name without a check says nothing about the node
		n.standing = max(n.standing, standing)
	}
	if live {
		n.liveFor = append(n.liveFor, of)
	}
	if of.inputs.Slots == nil {
		return
	}
	for _, local := range report.TargetsOf(u) {
		t := bd.target(of.inputs.Slots[local])
		if t != nil && t.Local && t.Refused == "" && !t.AwaitsPeers {
			of.unchecked = append(of.unchecked, n)
			of.uncheckedWhy = t.Reason
		}
		noteStanding(t, standing)
		n.troubled = n.troubled || (t != nil && !t.Joining && !t.NeverPassed)
		n.struggles = n.struggles || (busy && t != nil && !passes(t))
		flaky := t != nil && t.Flaky != nil && !isDead(t)
		if flaky && !drained && !busy {
			n.flaky = t
		}
		switch {
		case t == nil:
		case t.Refused != "" && !t.FromPeers:
			n.refused, of.refused = true, true
			continue
		case t.NeverPassed:
			n.neverPassed = t.Reason
			continue
		case t.Verdict == "down" && down:
			of.noteFault(fault{n, t, local, standing})
		case t.Held, t.Joining, t.Verdict == "unknown":
			n.unknown, n.Reason = true, cmp.Or(t.Reason, "no probe result yet")
		}
		n.probed, of.probed = true, true
	}
}

// target returns the details of a probe target, or nil if it has been up for a while.
func (bd *builder) target(slot uint32) *control.Target {
	if v := bd.Snapshot.Verdicts; v.State(slot) == health.Up && !v.Troubled(slot) {
		return nil
	}
	if bd.targets[slot] == nil {
		t := bd.Target(slot)
		if t.FromPeers { // the peers' probes stand in for ours, like their verdict
			reports := slices.Collect(maps.Values(bd.Reports[returnKey(t.Address)]))
			t.OK = slices.ContainsFunc(reports, func(r DrainReport) bool { return !r.overdue(bd.Now) })
		}
		bd.targets[slot] = &t
	}
	return bd.targets[slot]
}

// compareFamilies sets name.onlyDeadFamily and name.probedTwin. The other family may have its own policy, or none.
func compareFamilies(names []*name) {
	dead := where(names, func(n *name) bool { return n.addresses() && n.dead() })
	families := map[string]int{}
	probed := map[string]*name{}
	for _, n := range dead {
		families[n.Name]++
		if len(n.failures) > 0 && !n.isBorrowed() {
			probed[n.Name] = n
		}
	}
	for _, n := range where(dead, (*name).isBorrowed) {
		n.probedTwin = probed[n.Name]
	}
	for _, n := range where(dead, func(n *name) bool { return families[n.Name] == 1 }) {
		n.onlyDeadFamily = n.zoneSetOf(wire.TypeA).Records != nil && n.zoneSetOf(wire.TypeAAAA).Records != nil
	}
}

// hostsWithoutIPv6 returns the hosts that have lost IPv6, but are in a name's answers because no host is better.
func (bd *builder) hostsWithoutIPv6(n *name) []steer.Member {
	if n.addresses() || n.census.Stage != steer.BelowFloor {
		return nil
	}
	offers := report.Offers(bd.chooser, n.inputs, n.rule, n.census)
	return where(n.inputs.Members(n.rule, n.census.Type), func(x steer.Member) bool {
		lostIPv6 := x.At(steer.BelowFloor) == steer.Eligible && x.At(steer.Normal) != steer.Eligible
		return lostIPv6 && slices.ContainsFunc(offers, func(o report.Offer) bool { return !o.Out && bytes.Equal(o.Host, x.WireHost()) })
	})
}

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
