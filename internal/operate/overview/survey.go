package overview

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/world"
)

// survey is one look at the server. Each of its parts answers one sort of question about the topology or the Input.
type survey struct {
	*topology
	kinds    map[string]kind
	problems problemList
	fleet    fleetView
	drains   drainList
	recovery recovery
	moves    recentMoves
	tracer   tracer
	poll     serverPoll
	ids      alertIDs
	clock    clock
	adviser  adviser
	// expiries lists when old answers expire, where the incidents could tell.
	expiries []control.Event
	// survivors is the survey without lostWithSites, on first use.
	survivors *survey
}

func newSurvey(in *Input) *survey {
	s := assembleSurvey(&topology{
		Input: in, chooser: steer.NewChooser(), byKey: map[siteKey]*site{},
		byLabel: map[string][]*site{}, byAddr: map[netip.Addr]*node{}, targets: map[uint32]*control.Target{},
		byHost: map[string]*node{}, nodeLabels: map[string]bool{}, byName: map[string]*world.Served{},
	})
	bd := builder{s.topology, blame{s.topology, &s.recovery}, &s.drains, s.clock, map[string]declaration{}}
	bd.build()
	return s
}

func assembleSurvey(tp *topology) *survey {
	s := &survey{
		topology: tp, kinds: kinds(), problems: problemList{tp.Input}, fleet: fleetView{Input: tp.Input}, drains: listDrains(tp),
		recovery: recovery{topology: tp}, moves: recentMoves{tp.Now}, ids: alertIDs{tp}, clock: clock{tp.Now},
	}
	s.poll = serverPoll{topology: tp, fleet: &s.fleet, clock: s.clock}
	s.tracer = tracer{topology: tp, fleet: &s.fleet, poll: &s.poll, problems: s.problems}
	s.adviser = adviser{tp.Input, &s.fleet}
	return s
}

// topology is the state of all steered names, and of the sites and nodes that they use.
type topology struct {
	*Input
	// The lists are sorted with problems first.
	sites []*site
	nodes []*node
	names []*name
	// brokenNames holds the names whose own application fails: see blame.
	brokenNames map[string]bool
	// splits lists the failovers that answer A and AAAA from different steps.
	splits []split
	// unavailable lists the zones that return SERVFAIL.
	unavailable []string

	byKey      map[siteKey]*site
	byLabel    map[string][]*site
	nodeLabels map[string]bool
	byAddr     map[netip.Addr]*node
	byHost     map[string]*node
	targets    map[uint32]*control.Target
	chooser    *steer.Chooser
	byName     map[string]*world.Served // the steered zones
}

// drainScope identifies what a drain for all names covers. An empty zone stands for all zones.
type drainScope struct{ name, zone string }

// siteKey identifies a data centre. Zones that declare it alike mean the same one.
type siteKey struct {
	label, name, networks string
	lat, lon              float64
}

func keyOf(s *steer.Site) siteKey {
	if s == nil {
		return siteKey{}
	}
	var networks []byte
	for _, n := range slices.SortedFunc(slices.Values(s.Nets), netip.Prefix.Compare) {
		networks = append(n.AppendTo(networks), ' ')
	}
	return siteKey{s.Name, s.DisplayName, string(networks), s.Lat, s.Lon}
}

type declaration struct {
	*steer.Site
	entry *site
}

type site struct {
	control.SiteView
	key     siteKey
	zones   map[string]bool // the zones that declare it
	nets    []netip.Prefix
	nodes   []*node
	byKey   map[nodeKey]*node
	aliases []*name // the names with a CNAME for it
	movedTo []*site // the sites that took over its clients
}

func (x *site) String() string { return x.Name }

type nodeKey struct {
	addr        netip.Addr
	host, label string
}

type node struct {
	control.NodeView
	site  *site
	addrs []netip.Addr
	// listed holds all addresses of its _node record, including those that no policy uses.
	listed []netip.Addr
	host   string // set instead of addrs for the host of a CNAME
	// hostAddrs holds the addresses that host has in the zone.
	hostAddrs []netip.Addr
	zones     []string // the zones that declare it, possibly with duplicates
	names     []*name
	// failure is the probe target that failed last, preferably one that still fails, or nil if the node isn't down.
	failure         *control.Target
	failedCheck     *steer.Check    // the check of failure, if its policy has several
	flaky           *control.Target // a flaky probe target of a name that has not drained the node, or nil
	failsOtherwise  bool            // a failed target has another fault than an expired certificate
	probed, unknown bool
	refused         bool // it has a check, but probing it is not allowed
	drained         bool // for at least one name
	// busy is set if it stays in some answers only because of a cascade, and struggles if its last probe failed too.
	busy, struggles bool
	// strained is set if it is down, but still gives right replies late or now and then.
	strained  bool
	troubled  bool           // it has failed probes in the last minutes
	standing  steer.Standing // the worst among its names, without drains and the faults of broken names
	restarted bool           // it is down, but already back in some answers
	// failures holds all of its probe targets that are down.
	failures []*control.Target
	// serving lists the names for which the node is neither down nor drained.
	serving []*name
	// liveFor lists the names whose policy can choose the node, and failedFor those for which it is down and not drained.
	liveFor, failedFor []*name
}

func (n *node) String() string { return n.Name }

// name is one steered RRset.
type name struct {
	control.NameView
	zone   string
	census *report.Census
	inputs *steer.Inputs
	rule   *steer.Rule
	served *world.Served
	nodes  []*node
	// probed and refused are set if that is true of any of its nodes.
	probed, refused bool
	faults          []fault
	failed          []*node // the nodes that fail this name's checks, unless the name is broken
	unchecked       []*node // the nodes whose probes fail on this machine
	uncheckedWhy    string
	withoutIPv6     []steer.Member // see hostsWithoutIPv6
	// failures holds the targets of the undrained faults, and reached those of them that still respond.
	failures, reached []*control.Target
	failedCheck       *steer.Check // the check of the first of failures
	// followsOthers is set for a broken name if the other names on its nodes have only just recovered, and awaitsTurn
	// if it has not been probed since.
	followsOthers, awaitsTurn bool
	// onlyDeadFamily is set if these A or AAAA records are dead, but the name's records of the other family are not.
	onlyDeadFamily bool
}

func (n *name) String() string { return n.Name }

// zoneSet looks up the records in the zone, which only a few names need.
func (n *name) zoneSet() zone.RRset { return n.zoneSetOf(n.census.Type) }

func (n *name) zoneSetOf(t wire.Type) (set zone.RRset) {
	records, found := n.served.Zone.Find(slices.Concat(n.rule.Owner, n.served.Apex()))
	if found {
		set, _ = records.Set(t)
	}
	return set
}

func (n *name) dead() bool { return n.census.Dead() }

// builder makes the topology from the zones and the verdicts.
type builder struct {
	*topology
	blame    blame
	drains   *drainList
	clock    clock
	declared map[string]declaration // the last one seen with each label
}

// build fills the topology.
func (bd *builder) build() {
	for z := range bd.World.Zones.Each {
		if z.Zone == nil && wire.NameString(z.Apex()) != bd.Catalog {
			bd.unavailable = append(bd.unavailable, wire.NameString(z.Apex()))
		} else if z.Zone != nil && z.Steering != nil {
			bd.addNames(z)
		}
	}
	slices.Sort(bd.unavailable)
	markOnlyDeadFamilies(bd.names)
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
	for _, x := range bd.sites {
		bd.nodes = append(bd.nodes, x.nodes...)
	}
	slices.SortFunc(bd.names, func(a, b *name) int {
		if a.Level != b.Level {
			return control.WorstFirst(a.Level, b.Level)
		}
		return cmp.Or(trueFirst(a.probed, b.probed), strings.Compare(a.Name, b.Name), strings.Compare(a.Type, b.Type))
	})
	for _, n := range first(bd.names, maxNames) {
		bd.route(n)
	}
	for _, x := range bd.sites {
		slices.SortFunc(x.movedTo, func(a, b *site) int { return cmp.Compare(a.Name, b.Name) })
	}
}

func (bd *builder) addNames(z *world.Served) {
	m := &steer.Inputs{LiveProgram: z.Steering, Verdicts: bd.World.Verdicts}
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
		n.troubled = n.troubled || (t != nil && !t.Joining)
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
	if v := bd.World.Verdicts; v.State(slot) == health.Up && !v.Troubled(slot) {
		return nil
	}
	if bd.targets[slot] == nil {
		bd.targets[slot] = new(bd.Target(slot))
	}
	return bd.targets[slot]
}
