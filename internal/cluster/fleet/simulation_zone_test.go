package fleet

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
)

var siteNames = []string{"lon", "nyc", "tyo"}

// nameSite returns the name of a site. Those beyond siteNames have name servers, but no nodes.
func nameSite(site int) string {
	if site < len(siteNames) {
		return siteNames[site]
	}
	return fmt.Sprint("site", site+1)
}

func v4At(site, last int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(site), byte(last)}) }

func v6At(site, last int) netip.Addr {
	return netip.AddrFrom16([16]byte{0: 0xfd, 14: byte(site), 15: byte(last)})
}

func siteOf(a netip.Addr) int { return int(a.As16()[14]) }

// layout is the kind of nodes in a simulation.
type layout string

const (
	webServers layout = "two web servers at each site"
	dualStack  layout = "a node with both families at each site"
	balancers  layout = "a balancer with three real servers at each site"
	databases  layout = "a database at each site"
)

// policy is a steered name, and what its operator has chosen.
type policy struct {
	name, tags string
	// failover is set if answers come from one step, and shared if the primary chooses it.
	failover, shared bool
	// leads is set if a secondary that has lost its primary moves by itself, even if it hears only half of the sites.
	leads bool
	// confined is set if only=yes keeps the client from the last site.
	confined bool
	// lastResort is set if empty= gives something other than the nodes.
	lastResort bool
}

const inOrder = "policy=failover; order=lon,nyc,tyo"

var nodePolicies = []policy{
	{name: "all", tags: "policy=all"},
	{name: "held", tags: "empty=hold"},
	{name: "floor", tags: "floor=100%"},
	{name: "weighted", tags: "pick=weighted; weight=3@lon; answers=1"},
	{name: "sticky", tags: "pick=sticky; answers=1; ramp=20s"},
	{name: "near", tags: "policy=nearest; map=any"},
	{name: "near-held", tags: "policy=nearest; map=any; floor=100%; empty=hold"},
	{name: "near-none", tags: "policy=nearest; map=any; empty=none", lastResort: true},
	{name: "only", tags: "policy=nearest; map=some", confined: true},
	{name: "mx", tags: "type=MX"},
	{name: "pool", tags: "pool=lon-host,nyc-host,tyo-host"},
	{name: "auto", tags: inOrder, failover: true},
	{name: "auto-floor", tags: inOrder + "; floor=100%", failover: true},
	{name: "auto-joint", tags: "policy=failover; order=lon+nyc,tyo", failover: true},
	{name: "auto-sorry", tags: inOrder + "; empty=192.0.2.99,2001:db8::99", failover: true, lastResort: true},
	{name: "timed", tags: inOrder + "; failback=1h", failover: true},
	{name: "timed-short", tags: inOrder + "; failback=20s", failover: true},
	{name: "manual", tags: inOrder + "; failback=manual", failover: true, shared: true},
	{name: "lead", tags: inOrder + "; failback=manual; lead=self", failover: true, shared: true, leads: true},
}

var writerPolicy = policy{name: "db", tags: inOrder + "; failback=manual", failover: true, shared: true, leads: true}

// question is a name and a type.
type question struct {
	*policy
	rtype wire.Type
}

func (q question) String() string { return q.name + " " + wire.TypeString(q.rtype) }

// setting is what a seed decides before the first fault.
type setting struct {
	layout   layout
	servers  int
	hangs    bool
	tied     bool // a _node ties the two families of dualStack
	flakyOut bool // the check has flaky=out
	version1 bool // the records are of version 1
	turns    bool // the check is the default one for HTTP, whose probes take turns
	rule     health.Rule
	policies []policy
	// nodes lists the addresses in answers, and addresses all that exist.
	nodes, addresses []netip.Addr
	machines         map[netip.Addr]*machine
}

func drawSetting(seed uint64, r *rand.Rand) *setting {
	s := &setting{
		// Any twelve seeds in a row have each layout with each number of servers.
		layout:  []layout{webServers, dualStack, balancers, databases}[seed%4],
		servers: 1 + int(seed%3),
		hangs:   r.IntN(2) == 0,
		tied:    r.IntN(3) > 0,
		rule:    health.Rule{Fall: 2 + r.IntN(3), Rise: 1 + r.IntN(2), Every: time.Duration(1+r.IntN(2)) * time.Second},
	}
	s.rule.Timeout = s.rule.Every / time.Duration(1+r.IntN(2))
	s.flakyOut = seed/4%2 == 0
	// Of five seeds in a row, one has version 1, one takes turns, and one more has the default timing of version 2, which is costly to play.
	s.version1 = seed%5 == 0
	if seed%5 == 4 {
		s.rule = health.Rule{Fall: 3, Rise: 30, Every: time.Second, Timeout: 2 * time.Second}
		if s.layout == databases {
			s.rule = health.Rule{Fall: 3, Rise: 2, Every: 2 * time.Second, Timeout: 2 * time.Second}
		}
	}
	s.turns = seed%5 == 1 && s.layout != databases
	if s.turns {
		s.flakyOut = true
		s.rule = health.Rule{Fall: 3, Rise: 30, Every: time.Second, Timeout: 2 * time.Second}
	}
	// A failover that waits asks for extra probes, which could hide a mistake in another policy.
	few := r.IntN(2) == 0
	for _, p := range nodePolicies {
		if !few || r.IntN(4) == 0 {
			s.policies = append(s.policies, p)
		}
	}
	if s.layout == databases {
		s.policies = []policy{writerPolicy}
	} else if s.policies == nil {
		s.policies = nodePolicies
	}
	if s.turns {
		// Two names, as in the guide, do not borrow each other's results, which would weaken the promises.
		two := r.Perm(len(nodePolicies))
		s.policies = []policy{nodePolicies[two[0]], nodePolicies[two[1]]}
	}
	s.machines = map[netip.Addr]*machine{}
	for site := range siteNames {
		s.addSite(site)
	}
	return s
}

func (s *setting) addSite(site int) {
	first := &machine{readOnly: s.layout == databases && site > 0}
	nodes := []netip.Addr{v4At(site, 1)}
	switch s.layout {
	case webServers:
		nodes = append(nodes, v4At(site, 2))
	case dualStack:
		nodes = append(nodes, v6At(site, 1))
	case balancers:
		first.behind = []netip.Addr{v4At(site, 11), v4At(site, 12), v4At(site, 13)}
	}
	for _, a := range slices.Concat(nodes, first.behind) {
		s.machines[a] = &machine{}
		s.addresses = append(s.addresses, a)
	}
	s.machines[nodes[0]] = first
	s.nodes = append(s.nodes, nodes...)
}

// questions returns what clients can ask.
func (s *setting) questions() (list []question) {
	for i := range s.policies {
		switch p := &s.policies[i]; {
		case p.name == "mx":
			list = append(list, question{p, wire.TypeMX})
		case p.name == "pool":
			list = append(list, question{p, wire.TypeCNAME})
		case s.layout == dualStack:
			list = append(list, question{p, wire.TypeA}, question{p, wire.TypeAAAA})
		default:
			list = append(list, question{p, wire.TypeA})
		}
	}
	return list
}

// zone returns the records of the simulation.
func (s *setting) zone() string {
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	address := func(owner string, a netip.Addr) {
		line("%s %s %s", owner, map[bool]string{true: "A", false: "AAAA"}[a.Is4()], a)
	}
	kind := "type=tcp; port=80"
	if s.layout == databases {
		kind = "type=mysql; use=db; role=writable"
	} else if s.flakyOut {
		kind += "; flaky=out"
	} else {
		kind += "; flaky=report"
	}
	kind += fmt.Sprintf("; every=%v; timeout=%v; fall=%d; rise=%d", s.rule.Every, s.rule.Timeout, s.rule.Fall, s.rule.Rise)
	if s.turns {
		kind = "type=http"
	}
	line(`up._check TXT "v=check2; %s"`, kind)
	line(`any._map TXT "v=map1; order=lon,nyc,tyo"`)
	line(`some._map TXT "v=map1; order=lon,nyc; only=yes"`)
	for site, name := range siteNames {
		line(`%s._site TXT "v=site1; net=%s/24; net=%s/120"`, name, v4At(site, 0), v6At(site, 0))
		line(`%[1]s-host._node TXT "v=node2; target=%[1]s-host"`, name)
		switch first := v4At(site, 1); {
		case s.layout == dualStack && s.tied:
			line(`%s1._node TXT "v=node2; addr=%s; addr=%s"`, name, first, v6At(site, 1))
		case s.layout == balancers:
			real := s.machines[first].behind
			line(`%s1._node TXT "v=node2; addr=%s; probe=%s; probe=%s; probe=%s; need=2; probe-addr=yes"`, name, first, real[0], real[1], real[2])
		}
	}
	for _, a := range s.nodes {
		address(siteNames[siteOf(a)]+"-host", a)
	}
	for _, p := range s.policies {
		line(`%s._steer TXT "v=steer2; %s; check=up"`, p.name, p.tags)
		switch p.name {
		case "mx":
			for _, site := range siteNames {
				line("mx MX 10 %s-host", site)
			}
		case "pool":
			line("pool CNAME lon-host")
		default:
			for _, a := range s.nodes {
				address(p.name, a)
			}
		}
	}
	if s.version1 {
		return strings.NewReplacer("v=check2", "v=check1", "v=node2", "v=node1", "v=steer2", "v=steer1").Replace(text.String())
	}
	return text.String()
}
