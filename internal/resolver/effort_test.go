package resolver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/resolver"
	"geodns/tests/harness/zonegen"
)

// Regression: a name with 100 labels needed 100 hashes of 500 iterations, taking tens of
// milliseconds per query. Expensive proofs must be omitted and cheap ones kept.
func TestProofOfDeepName(t *testing.T) {
	deep := strings.Repeat("a.", 100) + "x"
	for iterations, proofs := range map[int]bool{0: true, resolver.MaxIterations: false} {
		hash := strings.ToLower(dns.HashName("example.", dns.SHA1, uint16(iterations), ""))
		p := newPath(t, parsed(t, "example.", fmt.Sprintf("%s TXT deep\n@ NSEC3PARAM 1 0 %d -\n@ RRSIG SOA 13 1 300 20370101000000 20200101000000 1 example. AAAA\n"+
			"%s NSEC3 1 0 %d - 00000000000000000000000000000000 A\n", deep, iterations, hash, iterations)))
		r, _ := p.ask(t, question(deep+".example.", dns.TypeA, dns.ClassINET, 1232, true), resolver.Request{})
		if got := len(zonegen.Only(r.Ns, dns.TypeNSEC3)) > 0; got != proofs || r.Rcode != dns.RcodeSuccess {
			t.Errorf("%d iterations: a proof: %t, want %t\n%v", iterations, got, proofs, r)
		}
	}
}

// Steering hints takes bounded work. Those beyond the limit are left out, since they may be dead.
func TestManyHints(t *testing.T) {
	for hints, complete := range map[int]bool{2: true, 300: false} {
		var b strings.Builder
		b.WriteString("off._node TXT \"v=node2; addr=10.0.0.1; drain=yes\"\nwww A 10.0.0.1\nwww A 10.0.0.2\nwww._steer TXT \"v=steer2; check=none\"\n")
		for i := range hints {
			fmt.Fprintf(&b, "svc HTTPS %d www ipv4hint=10.0.0.1\n", i+1)
		}
		p := newSteeredPath(t, parsed(t, "example.", b.String()), nil)
		r, _ := p.ask(t, question("svc.example.", dns.TypeHTTPS, dns.ClassINET, 0, false), resolver.Request{TCP: true})
		all := strings.Join(lines(r.Answer), "\n")
		if live := strings.Count(all, "10.0.0.2"); len(r.Answer) != hints || strings.Contains(all, "10.0.0.1") || live == 0 || (live == hints) != complete {
			t.Errorf("%d hints: got\n%s", hints, all)
		}
	}
}

// Hints for a large pool neither run out of room for their picks nor outgrow a message.
func TestLargeHints(t *testing.T) {
	var b strings.Builder
	b.WriteString("off._node TXT \"v=node2; addr=10.0.0.1; drain=yes\"\nwww._steer TXT \"v=steer2; check=none\"\n")
	for i := range 1000 {
		fmt.Fprintf(&b, "www A 10.0.%d.%d\n", i/250, i%250+1)
	}
	for i := range 20 {
		fmt.Fprintf(&b, "svc HTTPS %d www ipv4hint=10.0.0.1\n", i+1)
	}
	p := newSteeredPath(t, parsed(t, "example.", b.String()), nil)
	r, _ := p.ask(t, question("svc.example.", dns.TypeHTTPS, dns.ClassINET, 0, false), resolver.Request{TCP: true})
	if got := addressesIn(r.Answer); len(r.Answer) != 20 || len(got) != 999 || slices.Contains(got, "10.0.0.1") {
		t.Errorf("%d records with %d addresses", len(r.Answer), len(got))
	}
}
