package metrics

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"pgregory.net/rapid"

	"geodns/internal/base/paged"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/place"
	"geodns/internal/health"
	"geodns/internal/resolver"
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/status/overview"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

const testName = "\x03www\x07example\x00"

// testSites are named after their City. The clients near site i are in 11+i.0.0.0/8.
var testSites = []place.Place{
	{City: "fra", Continent: "EU", Country: "DE", Lat: 50.11, Lon: 8.68, Located: true},
	{City: "chi", Continent: "NA", Country: "US", Lat: 41.88, Lon: -87.63, Located: true},
	{City: "hkg", Continent: "AS", Country: "HK", Lat: 22.32, Lon: 114.17, Located: true},
}

var testPlaces = sync.OnceValue(func() *place.Table {
	b := place.NewBlockBuilder()
	b.AddIPv4(0, b.Place(place.Place{}))
	for i, p := range testSites {
		b.AddIPv4(uint32(11+i)<<24, b.Place(p))
	}
	return b.Table()
})

// testFamilies has the formats of a site's network and of a node's address.
var testFamilies = []struct {
	typ                          wire.Type
	network, address, lastResort string
}{
	{wire.TypeA, "10.0.%d.0/24", "10.0.%d.%d", "192.0.2.1"},
	{wire.TypeAAAA, "fd00:%d::/64", "fd00:%d::%d", "2001:db8::1"},
}

// symptoms holds what the monitor publishes for each behaviour of a node.
var symptoms = map[string]struct {
	state health.State
	marks []health.Mark
}{
	"up":         {health.Up, nil},
	"unknown":    {health.Unknown, nil},
	"joining":    {health.Joining, nil},
	"down":       {health.Down, nil},
	"flaky":      {health.Up, []health.Mark{health.Flaky, health.Serving}},
	"late":       {health.Down, []health.Mark{health.Serving, health.Busy, health.Accepting}},
	"recovering": {health.Down, []health.Mark{health.Serving, health.Reached}},
	"restarted":  {health.Down, []health.Mark{health.Serving, health.Reached, health.Restarted}},
}

type testNode struct {
	address, site, behaviour string
	drained, answered        bool
}

// answer is what the resolver gives one client.
type answer struct {
	client netip.Addr
	nodes  []*testNode
	reason string
	repeat func()
}

// situation is one steered name, with random health, drains and policy.
type situation struct {
	tags     string
	typ      wire.Type
	nodes    map[string]*testNode // by address, and by host
	program  *steer.LiveProgram
	snapshot *snapshot.Snapshot
	answers  []answer // for a client near each site, and for one of unknown location
}

func drawSituation(t *rapid.T) *situation {
	s := &situation{nodes: map[string]*testNode{}}
	s.tags = rapid.SampledFrom([]string{
		"policy=nearest", "policy=all", "policy=nearest; floor=2", "policy=nearest; map=eu", "policy=failover; order=fra,chi,hkg",
		"type=SRV", "type=MX",
	}).Draw(t, "policy")
	family := rapid.SampledFrom(testFamilies).Draw(t, "family")
	switch s.tags {
	case "type=SRV":
		s.typ = wire.TypeSRV
	case "type=MX":
		s.typ = wire.TypeMX
	default:
		s.typ = family.typ
		s.tags += rapid.SampledFrom([]string{"", "", "; empty=none", "; empty=" + family.lastResort}).Draw(t, "empty")
	}
	text := "$ORIGIN example.\n$TTL 30\n@ SOA ns hostmaster 1 3600 600 604800 60\n@ NS ns.test.\n" +
		"eu._map TXT \"v=map1; order=fra; only=yes; group=EU\"\nwww._steer TXT \"v=steer2; check=http; " + s.tags + "\"\n"
	// With few behaviours at a time, whole sites fare alike, and cascades are common.
	behaviours := rapid.SliceOfN(rapid.SampledFrom(slices.Sorted(maps.Keys(symptoms))), 1, 4).Draw(t, "behaviours")
	for i, p := range testSites {
		text += fmt.Sprintf("%s._site TXT \"v=site1; net=%s; at=%v,%v\"\n", p.City, fmt.Sprintf(family.network, i+1), p.Lat, p.Lon)
		for j := range 2 {
			n := &testNode{address: fmt.Sprintf(family.address, i+1, j+1), site: p.City}
			n.behaviour = rapid.SampledFrom(behaviours).Draw(t, n.address)
			n.drained = rapid.IntRange(0, 7).Draw(t, "drained if 7") == 7
			host := fmt.Sprintf("%s%d.example.", p.City, j+1)
			s.nodes[n.address] = n
			s.nodes[host] = n
			text += fmt.Sprintf("www %[1]s\nwww SRV 0 0 80 %[2]s\nwww MX 10 %[2]s\n%[2]s %[1]s\n", wire.TypeString(family.typ)+" "+n.address, host)
		}
	}
	s.compile(t, text)
	s.applyHealth()
	for _, client := range []string{"11.0.0.1", "12.0.0.1", "13.0.0.1", "9.0.0.1"} {
		s.ask(t, netip.MustParseAddr(client))
	}
	return s
}

func (s *situation) compile(t *rapid.T, text string) {
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}, func(zonefile.Finding) {})
	z, _ := b.Finish()
	p, problems := steer.Compile(z, steer.Options{Rankings: steer.NewRankings(testPlaces)})
	if err != nil || p == nil || len(p.Rules()) != 1 {
		t.Fatalf("the test zone does not compile: %v, %v", err, problems)
	}
	served := snapshot.Steered(p)
	s.program = served.Steering
	s.snapshot = snapshot.New()
	s.snapshot.Zones = s.snapshot.Zones.With(snapshot.Change{Put: []*snapshot.Served{served}})
}

func (s *situation) applyHealth() {
	p := s.program
	var table health.Table
	var drains health.Drains
	for i, target := range p.Targets {
		n := s.nodes[target.Name()]
		p.Slots = append(p.Slots, uint32(i))
		table.Set(symptoms[n.behaviour].state, n.behaviour != "up", health.AgentRequest{Slot: uint32(i), Share: health.WholeShare})
		for _, mark := range symptoms[n.behaviour].marks {
			table.SetMark(mark, uint32(i), true)
		}
		if n.drained {
			drains = append(drains, health.Drain{Name: n.address, Immediate: true})
		}
	}
	s.snapshot.Verdicts = table.Verdicts()
	p.Drained, _ = p.DrainedBy(steer.IndexDrains(drains, time.Now()))
	state, now, _ := p.Rule(0).Next(&steer.Inputs{LiveProgram: p, Verdicts: s.snapshot.Verdicts}, nil, time.Now())
	p.States = paged.Of([]*steer.RuleState{state})
	p.Now = paged.Of([]*steer.QueryState{now})
}

func (s *situation) ask(t *rapid.T, client netip.Addr) {
	var query wire.Query
	request, err := new(dns.Msg).SetQuestion("www.example.", uint16(s.typ)).Pack()
	if err != nil || query.Parse(request, true) != wire.Accept {
		t.Fatalf("the test query is not valid: %v", err)
	}
	r := resolver.Resolver{GivesReason: true}
	reply := wire.NewReply()
	resolve := func() {
		r.Reason = r.Reason[:0]
		r.Resolve(s.snapshot, &query, resolver.Request{TCP: true, Source: steer.ClientOf(client)}, reply)
	}
	resolve()
	var response dns.Msg
	if err := response.Unpack(new(wire.Encoder).Append(make([]byte, 0, 4096), request, &query, reply, &wire.Response{Limit: 4096})); err != nil {
		t.Fatal(err)
	}
	a := answer{client: client, reason: string(r.Reason), repeat: resolve}
	for _, rr := range response.Answer {
		if n := s.nodes[dns.Field(rr, dns.NumField(rr))]; n != nil {
			n.answered = true
			a.nodes = append(a.nodes, n)
		}
	}
	t.Logf("%s gets %v: %s", client, response.Answer, a.reason)
	s.answers = append(s.answers, a)
}

func (s *situation) input() *overview.Input {
	cacheTracker := cacheexpiry.New(nil, func(string, time.Time) (at time.Time, late netip.AddrPort) { return at, late })
	cacheTracker.Serve(s.snapshot)
	cacheTracker.Update()
	return &overview.Input{
		Now: time.Now(), Snapshot: s.snapshot, Status: &control.Status{}, Recent: &overview.RecentZones{}, Meter: &overview.Meter{CacheTracker: cacheTracker},
		Own:         func(netip.Addr) bool { return false },
		Secondaries: func(wire.Domain) []netip.AddrPort { return nil },
		Copies:      func() []*control.TransferStatus { return nil },
		Zones:       func(map[string]bool) []control.Zone { return nil },
		Target: func(slot uint32) control.Target {
			v := s.snapshot.Verdicts
			target := control.Target{Verdict: v.State(slot).String(), Joining: v.State(slot) == health.Joining, OK: v.Reached(slot)}
			if v.Flaky(slot) {
				target.Flaky = &control.Flaky{Avoided: true}
			}
			return target
		},
	}
}

func (s *situation) someNode(is func(*testNode) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.nodes)), is)
}

func (n *testNode) hasGoodVerdict() bool {
	return !n.drained && slices.Contains([]string{"up", "unknown", "flaky"}, n.behaviour)
}

// wordFor follows the first table of docs/health.md.
func (s *situation) wordFor(n *testNode) string {
	cascades := !s.program.Cascade(s.program.Rule(0)).Since.IsZero() && s.someNode(func(o *testNode) bool { return o.answered })
	switch {
	case n.drained:
		return "drained"
	case cascades && slices.Contains(symptoms[n.behaviour].marks, health.Serving):
		return "busy"
	case n.behaviour == "late":
		return "down"
	case n.behaviour != "restarted":
		return n.behaviour
	case s.someNode(func(o *testNode) bool { return o.answered && o.hasGoodVerdict() }):
		return "returning"
	}
	return "recovering"
}

// isLive reports whether some client gets a node, and not just for lack of a working one.
func (s *situation) isLive(n *testNode) bool {
	return n.answered && slices.Contains([]string{"up", "unknown", "flaky", "busy", "returning"}, s.wordFor(n))
}

// listLive returns the live nodes of one answer. A returning node is live only beside those that replaced it.
func (s *situation) listLive(a answer) []*testNode {
	hasReplacement := slices.ContainsFunc(a.nodes, (*testNode).hasGoodVerdict)
	return slices.DeleteFunc(slices.Clone(a.nodes), func(n *testNode) bool {
		return !s.isLive(n) || (s.wordFor(n) == "returning" && !hasReplacement)
	})
}

func (s *situation) countLive(site string) (live int) {
	for key, n := range s.nodes {
		if key == n.address && n.site == site && s.isLive(n) {
			live++
		}
	}
	return live
}

// mayStandBy reports whether the policy may pass over a site that has live nodes. Answers then do not show how many.
func (s *situation) mayStandBy(site string) bool {
	passesOver := strings.Contains(s.tags, "failover") || strings.Contains(s.tags, "floor")
	return passesOver && !s.someNode(func(n *testNode) bool { return n.site == site && n.answered })
}
