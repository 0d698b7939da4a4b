package delegation

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/localaddr"
	"geodns/internal/cluster/fleet"
	"geodns/internal/config"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/outboundquery"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// This file simulates what real servers cannot show in a test's time: hours, NAT and thousands of zones.
// tests/monitoring/delegation and tests/monitoring/remedies use BIND and unbound.

const (
	resolverAddr = "203.0.113.1"
	registryAddr = "203.0.113.2"
	companyAddr  = "203.0.113.7" // a second resolver
	registryIPv6 = "2001:db8:f::2"

	// right is each zone's own name servers, and so its right delegation.
	right = `@ NS ns1
@ NS ns2
@ NS ns3
ns1 A 192.0.2.1
ns2 A 192.0.2.2
ns3 A 192.0.2.3
ns3 AAAA 2001:db8::3
`
	provider = "@ NS ns.provider.org.\n"

	commonConfig = `dnssec: {resolver: ` + resolverAddr + `:53}
probe-allow: [192.0.2.0/24, 203.0.113.0/24, "2001:db8::/32"]
fleet:
  key-file: fleet.key
  servers:
    - {name: ns1, address: 192.0.2.1, site: lon}
    - {name: ns2, address: 192.0.2.2, site: lon}
    - {name: ns3, address: 192.0.2.3, site: nyc}
`
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// internet is a resolver, the registry of org, and name servers that have every zone.
type internet struct {
	t *testing.T
	// These apply to the servers that start from now on.
	snapshot  *snapshot.Current
	config    string
	behindNAT bool

	mu      sync.Mutex
	entered string   // the delegation of every zone
	dropped []string // beginnings of paths such as "tcp 192.0.2.2"
	tamper  func(to string, r *dns.Msg)
	away    string // a member that is not heard
	shared  map[sharedKey]fleet.Shared
	// parentQueries holds the times of the queries to the registry and the resolvers, and asked counts all by their name.
	parentQueries []time.Time
	asked         map[string]int
}

type sharedKey struct{ topic, key, server string }

func simulate(t *testing.T, test func(t *testing.T, n *internet)) {
	synctest.Test(t, func(t *testing.T) {
		n := &internet{
			t: t, snapshot: snapshot.NewCurrent(), config: commonConfig, entered: right,
			shared: map[sharedKey]fleet.Shared{}, asked: map[string]int{}, tamper: func(string, *dns.Msg) {},
		}
		n.serve(right, "example.org.")
		test(t, n)
	})
}

// serve replaces all zones of the fleet.
func (n *internet) serve(records string, names ...string) {
	var change snapshot.Change
	b := zone.NewBuilder()
	for _, name := range names {
		b.Reset(0)
		text := strings.NewReader("$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n" + records)
		must(zonefile.Parse(text, zonefile.Options{Origin: []byte(zonefile.Apex(name))}, func(rr *wire.RR, _ zonefile.Pos) error {
			b.Add(rr)
			return nil
		}, func(f zonefile.Finding) { panic(f.String()) }))
		z, _ := b.Finish()
		change.Put = append(change.Put, snapshot.Serve(z))
	}
	n.snapshot.Store(&snapshot.Snapshot{Zones: snapshot.NewTable().With(change)})
}

// change edits the Internet, and lets enough time pass for a fault to be found and reported.
func (n *internet) change(edit func()) {
	n.locked(edit)
	time.Sleep(15 * time.Minute)
}

func (n *internet) locked(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
}

func (n *internet) Exchange(ctx context.Context, c dnsclient.Client, to netip.AddrPort, q *dns.Msg) (r *dns.Msg, err error) {
	if ctx.Err() != nil {
		return nil, ctx.Err() // as a socket, it sends nothing
	}
	address := to.Addr().String()
	path := map[bool]string{false: "udp ", true: "tcp "}[c.OnlyTCP] + address
	n.locked(func() {
		n.asked[q.Question[0].Name]++
		if !slices.ContainsFunc(n.dropped, func(start string) bool { return strings.HasPrefix(path, start) }) {
			r = n.answer(address, q)
			n.tamper(address, r)
		}
	})
	if r == nil || !r.Response { // tamper may clear the flag
		time.Sleep(c.Timeout)
		return nil, dnsclient.ErrTimeout
	}
	return r, nil
}

func (n *internet) answer(address string, q *dns.Msg) *dns.Msg {
	r := new(dns.Msg).SetReply(q)
	name := q.Question[0].Name
	switch address {
	case resolverAddr, companyAddr:
		n.parentQueries = append(n.parentQueries, time.Now())
		if n.snapshot.Load().Zones.Named(zonefile.Apex(name)) != nil {
			r.Ns = []dns.RR{&dns.SOA{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeSOA}, Ns: "ns1." + name}}
		}
		r.RecursionAvailable = true
		known := "@ NS tld\ntld A " + registryAddr + "\ntld AAAA " + registryIPv6 + "\nns.provider A 203.0.113.3\n"
		r.Answer = recordsOf(name, parseRecords("org.", known, q.Question[0].Qtype))
	case registryAddr, registryIPv6:
		n.parentQueries = append(n.parentQueries, time.Now())
		r.Ns = parseRecords(name, n.entered, dns.TypeNS, dns.TypeDS)
		r.Extra = parseRecords(name, n.entered, dns.TypeA, dns.TypeAAAA)
		if r.Ns == nil {
			r.Authoritative = true
			r.Rcode = dns.RcodeNameError
		}
	default:
		r.Authoritative = true
		r.Answer = []dns.RR{&dns.SOA{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeSOA}}}
	}
	return r
}

func parseRecords(origin, text string, types ...uint16) (list []dns.RR) {
	parser := dns.NewZoneParser(strings.NewReader("$TTL 60\n"+text), origin, "")
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		if slices.Contains(types, rr.Header().Rrtype) {
			list = append(list, rr)
		}
	}
	return must(list, parser.Err())
}

// member is one server with its view of the fleet.
type member struct {
	*Watcher
	n         *internet
	name, dir string
	stop      func()
}

func (n *internet) install(name string) *member {
	m := &member{n: n, name: name, dir: n.t.TempDir()}
	must(0, os.Mkdir(filepath.Join(m.dir, "zones"), 0o700))
	must(0, os.WriteFile(filepath.Join(m.dir, "fleet.key"), []byte("MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=\n"), 0o600))
	m.start()
	time.Sleep(time.Minute)
	return m
}

func (m *member) readSettings() *settings.Current {
	file := filepath.Join(m.dir, "geodns.yaml")
	must(0, os.WriteFile(file, []byte(m.n.config), 0o600))
	cfg := must(config.Load(file))
	must(0, cfg.Join(m.name))
	cfg.Place(nil, func(netip.Addr) localaddr.Location {
		if m.n.behindNAT {
			return localaddr.Location{Absent: true, Inside: []netip.Addr{netip.MustParseAddr("10.0.0.1")}}
		}
		return localaddr.Location{}
	})
	return must(settings.New(cfg))
}

func (m *member) start() {
	m.Watcher = New(Uses{
		Asker: outboundquery.Asker{Settings: m.readSettings(), Network: m.n}, Log: slog.New(slog.DiscardHandler),
		Snapshot: m.n.snapshot, Fleet: m, File: filepath.Join(m.dir, "delegations"),
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx) })
	m.stop = func() {
		cancel()
		running.Wait()
	}
	m.n.t.Cleanup(m.stop)
}

func (m *member) reload(text string) {
	m.n.config = text
	next := m.readSettings()
	m.Settings.Set(next.Config(), next.Zones())
	m.Recheck()
	time.Sleep(20 * time.Second)
}

func (m *member) Status() (s fleet.Status) {
	m.n.locked(func() {
		for _, name := range []string{"ns1", "ns2", "ns3"} {
			s.Servers = append(s.Servers, fleet.Server{Name: name, Heard: name != m.n.away, HearsUs: true})
		}
	})
	return s
}

func (m *member) Share(topic string, values map[string][]byte) {
	m.n.locked(func() {
		for key, value := range values {
			m.n.shared[sharedKey{topic, key, m.name}] = fleet.Shared{Server: m.name, Value: value, At: time.Now()}
		}
	})
}

func (m *member) Shared(topic string) map[string][]fleet.Shared {
	all := map[string][]fleet.Shared{}
	m.n.locked(func() {
		for at, value := range m.n.shared {
			if at.topic == topic && at.server != m.name {
				all[at.key] = append(all[at.key], value)
			}
		}
	})
	return all
}

// expect checks the problems: there must be one for each text, which its code and message contain.
func (m *member) expect(when string, want ...string) {
	m.n.t.Helper()
	var got []string
	for _, p := range m.Problems() {
		got = append(got, fmt.Sprint(p.Code, ": ", p))
	}
	if !slices.EqualFunc(got, want, strings.Contains) {
		m.n.t.Errorf("%s, %s reports %q, want %q", when, m.name, got, want)
	}
}
