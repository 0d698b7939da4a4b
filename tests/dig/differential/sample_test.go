package differential

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/zonegen"
)

// sample is a zone and the queries for it.
type sample struct {
	source  *zonegen.Zone // before signing
	signing *zonegen.Signing
	queries []query

	*zonegen.Zone // as served
	signed        *zonegen.SignedZone
	text          string
}

func newSample(t *testing.T, z *zonegen.Zone, signing *zonegen.Signing, queries ...query) *sample {
	s := &sample{source: z, Zone: z, signing: signing, queries: queries}
	if signing != nil {
		s.signed = zonegen.Sign(t, z.Signable(), *signing)
		s.Zone = s.signed.Served
	}
	s.text = s.Text()
	return s
}

// drawSample draws the nth sample of a seed. Of ten zones, four are signed, one may have records
// below a DNAME, and one may delegate wildcards.
func drawSample(t *testing.T, seed, n int) *sample {
	src := zonegen.Source(rand.New(rand.NewPCG(uint64(seed), uint64(n))).IntN)
	z := src.Zone(fmt.Sprintf("z%d.test.", n), 60)
	if src(4) > 0 { // A DNAME at the apex hides the rest of the zone, so keep it rare.
		z = z.Without(func(rr dns.RR) bool { return rr.Header().Name == z.Apex && rr.Header().Rrtype == dns.TypeDNAME })
	}
	var signing *zonegen.Signing
	switch kind := n % 10; {
	case kind < 4:
		z, signing = z.Signable(), &zonegen.Signings()[kind]
	case kind == 4:
		z = z.Without(zonegen.WildcardNS)
	case kind == 5:
		z = z.Without(z.BelowDNAME)
	default:
		z = z.Without(zonegen.WildcardNS).Without(z.BelowDNAME)
	}
	s := newSample(t, withValidApex(z), signing)
	s.drawQueries(src)
	return s
}

// withValidApex makes the apex acceptable to all servers. Its NS records go last, because BIND
// attributes a name server's DS to the apex if it follows them.
func withValidApex(z *zonegen.Zone) *zonegen.Zone {
	z = z.Without(func(rr dns.RR) bool { return badAtApex(z, rr) })
	servers := z.At(z.Apex, dns.TypeNS)
	if len(servers) == 0 {
		servers = []dns.RR{&dns.NS{Hdr: dns.RR_Header{Name: z.Apex, Rrtype: dns.TypeNS, Class: dns.ClassINET, Ttl: 300}, Ns: "ns.test."}}
	}
	z = z.Without(func(rr dns.RR) bool { return slices.Contains(servers, rr) })
	z.RRs = append(z.RRs, servers...)
	return z
}

// badAtApex reports whether a record fails the checks that servers apply to the apex: a name server
// without an address, or a digest that does not match.
func badAtApex(z *zonegen.Zone, rr dns.RR) bool {
	if rr.Header().Name != z.Apex {
		return false
	}
	if ns, ok := rr.(*dns.NS); ok && dns.IsSubDomain(z.Apex, ns.Ns) {
		return z.BelowDNAME(&dns.A{Hdr: dns.RR_Header{Name: strings.ToLower(ns.Ns)}}) || len(z.At(ns.Ns, dns.TypeA))+len(z.At(ns.Ns, dns.TypeAAAA)) == 0
	}
	return slices.Contains([]uint16{dns.TypeZONEMD, dns.TypeCDS, dns.TypeCDNSKEY}, rr.Header().Rrtype)
}

// drawQueries draws distinct queries.
func (s *sample) drawQueries(src zonegen.Source) {
	names, seen := s.source.Names(), map[query]bool{}
	if hashed := zonegen.Only(s.RRs, dns.TypeNSEC3); len(hashed) > 0 {
		names = append(names, hashed[0].Header().Name) // RFC 5155 7.2.8
	}
	for len(s.queries) < queriesPerZone {
		q := query{name: src.Qname(names), typ: src.Qtype(), size: zonegen.Pick[uint16](src, 0, 512, uint16(512+src(720)), 1232, 4096)}
		if src(4) == 0 {
			h := zonegen.Pick(src, s.source.RRs...).Header()
			q.name, q.typ = zonegen.Pick(src, h.Name, h.Name, q.name), h.Rrtype
		}
		if q.size > 0 {
			q.do, q.cookie = src(4) > 0, src(4) == 0
		}
		if !seen[q] {
			seen[q], s.queries = true, append(s.queries, q)
		}
	}
}

// loads reports whether a server accepts the zone.
func (s *sample) loads(kind harness.Kind) bool {
	switch kind {
	case harness.BIND:
		return !slices.ContainsFunc(s.RRs, zonegen.WildcardNS)
	case harness.NSD, harness.Knot:
		return !slices.ContainsFunc(s.source.RRs, s.source.BelowDNAME)
	}
	return true
}

// start starts a server with the zones that it accepts.
func start(t *testing.T, kind harness.Kind, samples ...*sample) (server *harness.Server, stop func()) {
	program, dir := target, t.TempDir()
	var err error
	if kind != harness.Geodns {
		program, err = harness.Peer(kind)
	}
	err = errors.Join(err, os.Mkdir(filepath.Join(dir, "zones"), 0o755))
	for _, s := range samples {
		if s.loads(kind) {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, "zones", s.Apex+"zone"), []byte(s.text), 0o644))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	server, err = program.Start(harness.Spec{Dir: dir, Additional: true, Idle: 60})
	if err != nil {
		t.Fatal(err)
	}
	return server, func() {
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	}
}

// exchange is a query with the responses of all servers.
type exchange struct {
	zone *sample
	q    query
	answers
	peers []answers
}

// answers holds one server's responses. A peer's udp is set only if geodns truncates; see sizeNetwork.
type answers struct {
	kind     harness.Kind
	tcp, udp response
}

// sizeNetwork returns the network over which a peer shows whether it fits what geodns truncates.
// Over UDP, Knot 3.2 can loop forever in name compression when an optional record does not fit.
// It puts required records first, so its response over TCP shows the same length for them.
func sizeNetwork(kind harness.Kind) string {
	if kind == harness.Knot {
		return "tcp"
	}
	return "udp"
}

// exchanges sends the sample's queries to geodns and to the peers that serve the zone.
func (s *sample) exchanges(geodns *harness.Server, peers ...*harness.Server) ([]exchange, error) {
	tcp, errTCP := ask(geodns, "tcp", s.queries)
	udp, errUDP := ask(geodns, "udp", s.queries, tcp...)
	if err := errors.Join(errTCP, errUDP); err != nil {
		return nil, err
	}
	all := make([]exchange, len(s.queries))
	var truncated []query
	for i, q := range s.queries {
		all[i] = exchange{s, q, answers{harness.Geodns, tcp[i], udp[i]}, make([]answers, 0, len(peers))}
		if udp[i].flags&flagTC != 0 {
			truncated = append(truncated, q)
		}
	}
	for _, p := range peers {
		if !s.loads(p.Target.Kind) {
			continue
		}
		tcp, errTCP := ask(p, "tcp", s.queries, tcp...)
		udp, errUDP := ask(p, sizeNetwork(p.Target.Kind), truncated)
		if err := errors.Join(errTCP, errUDP); err != nil {
			return nil, err
		}
		for i := range all {
			a := answers{kind: p.Target.Kind, tcp: tcp[i]}
			if all[i].udp.flags&flagTC != 0 {
				a.udp, udp = udp[0], udp[1:]
			}
			all[i].peers = append(all[i].peers, a)
		}
	}
	return all, nil
}

// Beside the servers of other packages, a peer with a lower priority can take longer than Patience to start.
func TestPeersHaveThePriorityOfGeodns(t *testing.T) {
	needGeodns(t)
	s := newSample(t, parseZone(t, "example.", "@ 60 SOA ns.test. h.test. 1 2 3 4 5\n@ NS ns.test.\n"), nil)
	priority := func(kind harness.Kind) int {
		server, stop := start(t, kind, s)
		defer stop()
		n, err := syscall.Getpriority(syscall.PRIO_PROCESS, server.Pid())
		if err != nil {
			t.Fatal(err)
		}
		return 20 - n // Linux returns 20 minus the nice value
	}
	want := priority(harness.Geodns)
	for _, kind := range []harness.Kind{harness.Knot, harness.NSD, harness.BIND} {
		if got := priority(kind); got != want {
			t.Errorf("%s has the nice value %d, want %d like geodns", kind, got, want)
		}
	}
}
