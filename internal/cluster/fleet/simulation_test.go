package fleet

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/place"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/failoversync"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/monitor/monitortest"
	"geodns/internal/steer/snapshot"
)

// This file wires the simulation's name servers as the daemon does. Their schedule, monitor, fleet,
// SnapshotKeeper and steering are the real ones. Only the probes and the zone transfers are simulated.

const (
	simulatedApex = "\x03sim\x07example\x00"
	// primaryLostAfter is how long a secondary goes on following a primary that it cannot reach.
	primaryLostAfter = 6 * time.Second
	firstResultsWait = 3 * time.Second
)

// nameServer is one simulated name server. Server 0 is the primary.
type nameServer struct {
	number  int
	truth   *truth
	monitor *monitor.Monitor
	keeper  *conditions.SnapshotKeeper
	chooser *steer.Chooser
	slots   []uint32
	// fleet is nil on a lone server, and until the fleet has started.
	fleet atomic.Pointer[Fleet]
	// exchangeDue is when the server next exchanges decisions with the other members.
	exchangeDue time.Time
	// decisions holds the primary's records in the version that is served.
	decisions string
	link      failoversync.Link
	// answers caches the answers from the Snapshot in answered.
	answers  map[question][]netip.Addr
	answered *snapshot.Snapshot
}

func (n *nameServer) String() string { return fmt.Sprint("ns", n.number+1) }

// Link implements conditions.Links.
func (n *nameServer) Link(wire.Domain) failoversync.Link {
	if n.truth.apartFor(0, n.number) > primaryLostAfter {
		return failoversync.Lost
	}
	return failoversync.Connected
}

// Verify implements conditions.Links.
func (n *nameServer) Verify(wire.Domain) {}

// watchedHealth is a monitor without anchors.
type watchedHealth struct{ *monitor.Monitor }

func (watchedHealth) Isolated() bool { return false }

// cluster is the name servers of one simulation.
type cluster struct {
	t        *testing.T
	servers  []*nameServer
	records  []wire.RR
	rankings *steer.Rankings
	// published holds the primary's decisions in the Snapshot in publishedFrom.
	published     []wire.RR
	publishedFrom *snapshot.Snapshot
}

// startCluster starts one name server at each of truth.sites. Several of them form a fleet.
func startCluster(t *testing.T, facts *truth, records string) *cluster {
	blocks := place.NewBlockBuilder()
	blocks.AddIPv4(0, blocks.Place(place.Place{Country: "FR"}))
	table := blocks.Table()
	c := &cluster{t: t, records: parseZone(t, records), rankings: steer.NewRankings(func() *place.Table { return table })}
	c.rankings.RankOnDemand()
	var links *network
	if facts.servers > 1 {
		links = newNetwork(t)
		links.drop(func(from, to int) bool { return facts.drops(from-1, to-1) })
	}
	for number := range facts.servers {
		n := c.newServer(number, facts)
		if links != nil {
			n.monitor.EnableVoting(false)
		}
		c.serve(n, nil)
		go n.monitor.Run(t.Context())
		n.monitor.AwaitFirstResults(t.Context(), firstResultsWait)
		n.keeper.ApplyVerdicts()
		n.keeper.EndStartup()
		go n.keeper.Run(t.Context())
		if links != nil {
			h := links.open(number+1, nameSite(facts.sites[number]), func(o *Options) {
				o.Voter = n.monitor
				o.Log = slog.New(slog.DiscardHandler)
			})
			n.fleet.Store(h.start(nil).Fleet)
		}
		c.servers = append(c.servers, n)
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for the probes in flight
	return c
}

func (c *cluster) newServer(number int, facts *truth) *nameServer {
	n := &nameServer{number: number, truth: facts, chooser: steer.NewChooser(), link: failoversync.Connected}
	prober := func(ctx context.Context, k monitor.Key, check *steertxt.Check) probe.Result {
		if facts.farm != nil {
			return facts.farm.probe(ctx, k.Addr, check)
		}
		return facts.probe(ctx, number, k.Addr, check)
	}
	n.monitor = monitor.New(monitor.Options{
		Prober: monitortest.Prober(prober), Changed: func() { n.keeper.ApplyVerdicts() },
		MaxInFlight: 256, Log: slog.New(slog.DiscardHandler),
	})
	results := n.monitor.Results(firstResultsWait)
	n.keeper = conditions.New(snapshot.NewCurrent(), conditions.Options{
		Health: watchedHealth{n.monitor}, Links: n, Members: n, Probes: results, Name: n.String(),
	})
	return n
}

func parseZone(t *testing.T, records string) (list []wire.RR) {
	text := "$ORIGIN sim.example.\n$TTL 30\n@ SOA ns1 hostmaster 1 2 3 4 60\n@ NS ns1\nns1 A 192.0.2.53\n" + records
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{File: "zone"}, func(rr *wire.RR, _ zonefile.Pos) error {
		list = append(list, wire.RR{Owner: slices.Clone(rr.Owner), Type: rr.Type, TTL: rr.TTL, Data: slices.Clone(rr.Data)})
		return nil
	}, func(f zonefile.Finding) { t.Fatalf("the simulation's zone is invalid: %v", f) })
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// serve gives a server a version of the zone with the primary's decisions.
func (c *cluster) serve(n *nameServer, decisions []wire.RR) {
	build := zone.NewBuilder()
	for _, rr := range slices.Concat(c.records, decisions) {
		build.Add(&rr)
	}
	z, problems := build.Finish()
	if z == nil {
		c.t.Fatalf("cannot build the zone: %v", problems)
	}
	program, found := steer.Compile(z, steer.Options{Rankings: c.rankings})
	if program == nil {
		c.t.Fatalf("cannot compile the zone: %v", found)
	}
	served, previous := snapshot.Steered(program), n.slots
	n.slots = n.monitor.Bind(program, nil)
	served.Steering.Copy = n.number > 0
	served.Steering.Slots = n.slots
	n.keeper.Serve(snapshot.Change{Put: []*snapshot.Served{served}})
	n.monitor.Unbind(previous)
}

// transfer exchanges decisions between the primary and the secondaries that reach it, and then between the members.
func (c *cluster) transfer() {
	primary, apex := c.servers[0], wire.Domain(simulatedApex)
	for _, n := range c.servers[1:] {
		if n.truth.apartFor(0, n.number) == 0 {
			if err := primary.keeper.Adopt(apex, n.keeper.Unreported()[simulatedApex], n.String()); err != nil {
				c.t.Fatalf("the primary refuses the decisions of %s: %v", n, err)
			}
			if snap := primary.keeper.Snapshot(); snap != c.publishedFrom {
				c.publishedFrom = snap
				c.published = primary.keeper.ToPublish(snap.Zones.Named(apex).Steering.Program)
			}
			var text []byte
			for _, rr := range c.published {
				text = append(text, rr.Data...)
			}
			if string(text) != n.decisions {
				n.decisions = string(text)
				c.serve(n, c.published)
			}
		}
		if link := n.Link(apex); link != n.link {
			n.link = link
			n.keeper.ApplyLinks(apex)
		}
	}
	for _, n := range c.servers {
		n.exchangeDecisions()
	}
}

// answer returns the addresses to which a server can send a client of a name, in the zone's order.
// It is empty if empty= answers instead.
func (n *nameServer) answer(q question) []netip.Addr {
	if snap := n.keeper.Snapshot(); snap != n.answered {
		n.answered = snap
		n.answers = map[question][]netip.Addr{}
	}
	if _, known := n.answers[q]; !known {
		n.answers[q] = n.choose(n.answered, q)
	}
	return n.answers[q]
}

func (n *nameServer) choose(snap *snapshot.Snapshot, q question) (list []netip.Addr) {
	program := snap.Zones.Get([]byte(simulatedApex)).Steering
	in := &steer.Inputs{LiveProgram: program, Verdicts: snap.Verdicts, Client: steer.ClientOf(netip.MustParseAddr("198.51.100.7"))}
	owner := append([]byte{byte(len(q.name))}, q.name...)
	rule := program.Find(program.Zone().Hash(owner), owner, q.rtype)
	var trace steer.Trace
	var result steer.Result
	n.chooser.Reset()
	if family, _ := steer.FamilyOf(q.rtype); q.rtype == wire.TypeMX {
		result = n.chooser.FilterHosts(in, rule, &trace)
	} else {
		result = n.chooser.Address(in, rule, family, &trace)
	}
	if !result.Stage.HasOwnRecords() {
		return nil
	}
	members := in.Members(rule, q.rtype)
	for _, i := range trace.Candidates {
		if members[i].Addr.IsValid() {
			list = append(list, members[i].Addr)
		}
		for _, a := range members[i].Addresses() {
			list = append(list, a.Addr)
		}
	}
	return list
}
