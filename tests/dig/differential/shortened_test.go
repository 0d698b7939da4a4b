package differential

import (
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/zonegen"
)

// shortenedCases are zones in which NSD sends the address of a.b.w under the name a.w.
// Random zones have most of these shapes too rarely to test the rule.
var shortenedCases = []struct{ name, records string }{
	{"alone", ""},
	{"short-name-exists", "a.w A 192.0.2.2"},
	{"short-name-is-target", "s SRV 2 0 443 a.w"},
	{"short-name-is-target-with-address", "s SRV 2 0 443 a.w\na.w A 192.0.2.1\na.w A 192.0.2.2"},
	{"short-name-is-name-server", "@ NS a.w\na.w A 192.0.2.2"},
	{"short-name-is-name-server-with-same-address", "@ NS a.w\na.w A 192.0.2.1"},
	{"short-name-is-cut", "a.w NS a.w\na.w A 192.0.2.2"},
	{"short-name-is-shared", "s SRV 2 0 443 a.c.w"},
	{"wildcard-is-cut", "*.w NS ns.test."},
	{"wildcard-is-cut-and-short-name-exists", "*.w NS ns.test.\na.w TXT a"},
}

// shortenedFaults are bugs in geodns that the rule must not excuse.
var shortenedFaults = []struct {
	fault
	exposedBy harness.Kind
}{
	{fault{"no address", false, func(m *dns.Msg) { lose(&m.Extra, dns.TypeA) }}, harness.NSD},
	{fault{"wrong address", false, func(m *dns.Msg) { each(m.Extra, func(a *dns.A) { a.A[0]++ }) }}, harness.NSD},
	{fault{"shortened owner", false, func(m *dns.Msg) {
		each(m.Extra, func(a *dns.A) { a.Hdr.Name = strings.Replace(a.Hdr.Name, "a.b.w.", "a.w.", 1) })
	}}, harness.Knot},
}

func TestShortenedOwner(t *testing.T) {
	needGeodns(t)
	const common = "@ 60 SOA ns.test. h.test. 1 2 3 4 5\n@ NS ns.test.\n*.w A 192.0.2.1\ns SRV 1 0 443 a.b.w\n"
	var samples []*sample
	for _, c := range shortenedCases {
		z := parseZone(t, c.name+".test.", common+c.records+"\n")
		samples = append(samples, newSample(t, z, nil, query{name: "s." + z.Apex, typ: dns.TypeSRV}))
	}
	visitAll(t, samples, func(x *exchange) {
		counts := map[string]int{}
		if found := x.findings(counts); len(found) > 0 {
			t.Errorf("%s: got the differences %+v, want none", x.zone.Apex, found)
		}
		if got := counts["shortened-owner nsd"]; got != 1 {
			t.Errorf("%s: the rule applied %d times, want 1", x.zone.Apex, got)
		}
		for _, f := range shortenedFaults {
			faulty := *x
			if !f.plant(t, &faulty) {
				continue
			}
			got := faulty.findings(counts)
			if want := (finding{peer: f.exposedBy, what: "additional"}); !slices.Contains(got, want) {
				t.Errorf("%s with the fault %q: got the differences %+v, want %+v among them", x.zone.Apex, f.name, got, want)
			}
		}
	})
}

func parseZone(t *testing.T, apex, text string) *zonegen.Zone {
	z := &zonegen.Zone{Apex: apex}
	p := dns.NewZoneParser(strings.NewReader(text), apex, "")
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		z.RRs = append(z.RRs, rr)
	}
	if err := p.Err(); err != nil {
		t.Fatal(err)
	}
	return z
}
