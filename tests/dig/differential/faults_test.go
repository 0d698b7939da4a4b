package differential

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/rogpeppe/go-internal/testscript"

	"geodns/tests/harness"
	"geodns/tests/harness/zonegen"
)

// fault imitates a bug by changing geodns's response over TCP or UDP.
type fault struct {
	name   string
	udp    bool
	change func(*dns.Msg)
}

// plant applies the fault and reports whether it changed the response.
func (f *fault) plant(t *testing.T, x *exchange) bool {
	r := &x.tcp
	if f.udp {
		r = &x.udp
	}
	before, m := *r, &dns.Msg{Compress: true}
	err := m.Unpack(r.raw)
	if f.change(m); err == nil {
		r.raw, err = m.Pack()
	}
	if err == nil {
		*r, err = parse(r.raw)
	}
	if err != nil {
		t.Errorf("planting the fault %q failed: %v", f.name, err)
	}
	return differs(r, &before) != ""
}

// lose removes the first record of a type.
func lose(rrs *[]dns.RR, t uint16) {
	if i := slices.IndexFunc(*rrs, func(rr dns.RR) bool { return rr.Header().Rrtype == t }); i >= 0 {
		*rrs = slices.Delete(*rrs, i, i+1)
	}
}

func each[T dns.RR](rrs []dns.RR, change func(T)) {
	for _, rr := range rrs {
		if rr, ok := rr.(T); ok {
			change(rr)
		}
	}
}

var lostDNAME = fault{"no DNAME", false, func(m *dns.Msg) { lose(&m.Answer, dns.TypeDNAME) }}

var faults = []fault{
	lostDNAME,
	{"wrong AA", false, func(m *dns.Msg) { m.Authoritative = !m.Authoritative }},
	{"NXDOMAIN for NOERROR and back", false, func(m *dns.Msg) { m.Rcode ^= dns.RcodeNameError }},
	{"question in lower case", false, func(m *dns.Msg) { m.Question[0].Name = strings.ToLower(m.Question[0].Name) }},
	{"no OPT", false, func(m *dns.Msg) { lose(&m.Extra, dns.TypeOPT) }},
	{"no CNAME", false, func(m *dns.Msg) { lose(&m.Answer, dns.TypeCNAME) }},
	{"chain reversed", false, func(m *dns.Msg) { slices.Reverse(m.Answer) }},
	{"answer repeated", false, func(m *dns.Msg) { m.Answer = append(m.Answer, zonegen.Only(m.Answer, dns.TypeMX)...) }},
	{"wrong address", false, func(m *dns.Msg) { each(m.Answer, func(a *dns.A) { a.A[0]++ }) }},
	{"no signature", false, func(m *dns.Msg) { lose(&m.Answer, dns.TypeRRSIG) }},
	{"no SOA", false, func(m *dns.Msg) { lose(&m.Ns, dns.TypeSOA) }},
	{"wrong negative TTL", false, func(m *dns.Msg) { each(m.Ns, func(s *dns.SOA) { s.Hdr.Ttl = s.Minttl }) }},
	{"no DS in a referral", false, func(m *dns.Msg) { lose(&m.Ns, dns.TypeDS) }},
	{"no NSEC", false, func(m *dns.Msg) { lose(&m.Ns, dns.TypeNSEC) }},
	{"no NSEC3", false, func(m *dns.Msg) { lose(&m.Ns, dns.TypeNSEC3) }},
	{"no glue", false, func(m *dns.Msg) {
		if !m.Authoritative {
			lose(&m.Extra, dns.TypeA)
		}
	}},
	{"wrong additional address", false, func(m *dns.Msg) { each(m.Extra, func(a *dns.A) { a.A[0]++ }) }},
	{"no TC", true, func(m *dns.Msg) { m.Truncated = false }},
	{"needless TC", true, func(m *dns.Msg) { m.Truncated = m.Truncated || m.Question[0].Qtype != dns.TypeANY }},
	{"no SOA over UDP", true, func(m *dns.Msg) {
		if !m.Truncated {
			lose(&m.Ns, dns.TypeSOA)
		}
	}},
}

// Each fault must be found in every response that it changes, whichever rules apply. A fault over
// TCP counts only if a peer exposes it, not geodns's own response over UDP.
func TestPlantedFaults(t *testing.T) {
	needGeodns(t)
	planted, counts, turn := map[string]int{}, map[string]int{}, map[*sample]int{}
	survey(t, 1, 0, 14, func(x *exchange) {
		if found := x.findings(counts); len(found) > 0 {
			t.Errorf("%+v differs without a fault: %+v", x.q, found)
		}
		if x.tcp.needed > 0 && x.tcp.shortest() > x.tcp.needed {
			t.Errorf("%+v: shortest is %d, which would excuse a needless TC: %d octets suffice", x.q, x.tcp.shortest(), x.tcp.needed)
		}
		turn[x.zone]++
		for i := turn[x.zone] % 5; i < len(faults); i += 5 {
			f, faulty := faults[i], *x
			if !f.plant(t, &faulty) {
				continue
			}
			planted[f.name]++
			if !slices.ContainsFunc(faulty.findings(counts), func(found finding) bool { return found.udp == f.udp }) {
				t.Errorf("%q is not found in the response to %+v", f.name, x.q)
			}
		}
	})
	for _, f := range faults {
		if planted[f.name] == 0 {
			t.Errorf("%q changed no response", f.name)
		}
	}
	t.Log(planted)
}

// A fault shrinks to a scenario that geodns passes without the fault.
func TestShrink(t *testing.T) {
	needGeodns(t)
	z := parseZone(t, "example.", "@ 60 SOA ns.test. h.test. 1 2 3 4 5\n@ NS ns.test.\na TXT a\nd DNAME test.\nm MX 1 a\n")
	s := &shrinker{t: t, finding: finding{peer: harness.Knot, what: "answer"}, fault: &lostDNAME, best: exchange{
		zone: newSample(t, z, &zonegen.Signings()[0]), q: query{`A.B.\ Z.D.example.`, dns.TypeMX, 1232, true, true},
	}}
	s.shrink()
	if len(s.best.zone.RRs) != 3 || s.best.q != (query{name: `\ z.d.example.`, typ: dns.TypeA}) || !strings.Contains(s.questions(), "DNAME") {
		t.Fatalf("want SOA, NS, DNAME and a plain query:\n%s", s.scenario())
	}
	params := harness.Params(target)
	params.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(params.Dir, "shrunk.txtar"), []byte(s.scenario()), 0o644); err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, params)
}

// Knot 3.2 never answers this query over UDP, nor any later one.
func TestKnotLoopIsAvoided(t *testing.T) {
	needGeodns(t)
	long := strings.Repeat("l", 51) + strings.Repeat("."+strings.Repeat("l", 63), 3)
	text := "@ 60 SOA ns.test. h.test. 1 2 3 4 5\n@ NS ns.test.\n* A 192.0.2.1\n"
	for _, data := range []string{"0 .", "0 *", "1 *", "1 _x", "1 KNOT.TEST.", "1 " + long, "2 a", "2 d", "2 @"} {
		text += "@ HTTPS " + data + "\n"
	}
	z := parseZone(t, "knot.test.", text)
	visitAll(t, []*sample{newSample(t, z, nil, query{z.Apex, dns.TypeHTTPS, 512, true, true})}, func(x *exchange) {
		if x.udp.flags&flagTC == 0 {
			t.Errorf("got the flags %#x from geodns, want TC: without it, no peer is queried over UDP", x.udp.flags)
		}
		if found := x.findings(map[string]int{}); len(found) > 0 {
			t.Errorf("got the differences %+v, want none", found)
		}
	})
}
