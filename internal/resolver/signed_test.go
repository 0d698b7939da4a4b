package resolver_test

import (
	"slices"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/resolver"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/zonegen"
)

// With DO set, responses from signed zones must match the oracle and pass validation.
func TestSigned(t *testing.T) {
	for _, how := range zonegen.Signings() {
		t.Run(how.Name, func(t *testing.T) {
			proofs := map[string]int{}
			src := zonegen.Source(suite.Rand(t, 0).IntN)
			kinds := []string{"answer", "expansion", "name error", "no data", "wildcard no data", "secure referral", "insecure referral"}
			missing := func(kind string) bool { return proofs[kind] == 0 }
			// Some seeds need more zones until each proof has occurred.
			for i := 0; i < suite.Count(t, 3, 16) || i < 100 && slices.ContainsFunc(kinds, missing); i++ {
				z := src.Zone("example.", 60).Signable()
				s := zonegen.Sign(t, z, how)
				p := newPath(t, s.Served)
				o := &oracle{zones: []*plainZone{s.Plain}, most: mostAliases}
				names := z.Names()
				for range 250 {
					compareSigned(t, s, p, o, question(src.Qname(names), src.Qtype(), dns.ClassINET, 4096, true), proofs)
				}
			}
			for _, kind := range kinds {
				if missing(kind) {
					t.Errorf("no question needed the proof %q: %v", kind, proofs)
				}
			}
		})
	}
}

func compareSigned(t *testing.T, s *zonegen.SignedZone, p *path, o *oracle, m *dns.Msg, proofs map[string]int) {
	q := m.Question[0]
	e := o.ask(asked{name: q.Name, typ: q.Qtype, class: q.Qclass, do: true})
	r, _ := p.ask(t, m, resolver.Request{TCP: true})
	bare := &dns.Msg{MsgHdr: r.MsgHdr, Answer: r.Answer, Ns: without(r.Ns, dns.TypeRRSIG, dns.TypeNSEC, dns.TypeNSEC3), Extra: without(r.Extra, dns.TypeRRSIG)}
	if q.Qtype != dns.TypeRRSIG && q.Qtype != dns.TypeANY {
		bare.Answer = without(r.Answer, dns.TypeRRSIG)
	} else {
		// Ignore RRSIGs, because the response also has those of the aliases that were followed.
		e.answer, bare.Answer = without(e.answer, dns.TypeRRSIG), without(r.Answer, dns.TypeRRSIG)
	}
	if what := differs(bare, e); what != "" {
		t.Fatalf("%s differs: %v\nwant %q %q %q", what, r, lines(e.answer), lines(e.authority), lines(e.additional))
	}
	if err := s.Validate(r, proofs); err != nil {
		t.Fatalf("the response does not validate: %v\n%v", err, r)
	}
}

func without(rrs []dns.RR, types ...uint16) []dns.RR {
	return slices.DeleteFunc(slices.Clone(rrs), func(rr dns.RR) bool { return slices.Contains(types, rr.Header().Rrtype) })
}

// Regression: during a salt change, denials mixed NSEC3 records from both chains, so validators
// returned SERVFAIL. Only the chain named by NSEC3PARAM may be used, because it is complete (RFC
// 5155 4).
func TestTwoChains(t *testing.T) {
	z := parsed(t, "example.", "ns1 A 192.0.2.1\na A 192.0.2.1\nb A 192.0.2.1\nc A 192.0.2.1\nd A 192.0.2.1\n")
	served, other := zonegen.Sign(t, z, zonegen.Signing{Name: "old", Args: []string{"-3", "a1"}}).Served, zonegen.Sign(t, z, zonegen.Signing{Name: "new", Args: []string{"-3", "b2"}}).Served
	for _, rr := range other.RRs {
		sig, _ := rr.(*dns.RRSIG)
		if rr.Header().Rrtype == dns.TypeNSEC3 || sig != nil && sig.TypeCovered == dns.TypeNSEC3 {
			served.RRs = append(served.RRs, rr)
		}
	}
	p := newPath(t, served)
	for c := 'a'; c <= 'z'; c++ {
		name := "x" + string(c) + ".example."
		r, _ := p.ask(t, question(name, dns.TypeA, dns.ClassINET, 4096, true), resolver.Request{TCP: true})
		covers, matches, denies := false, false, false
		for _, rr := range r.Ns {
			if n, ok := rr.(*dns.NSEC3); ok {
				covers, matches, denies = covers || n.Cover(name), matches || n.Match("example."), denies || n.Cover("*.example.")
			}
		}
		if !covers || !matches || !denies {
			t.Errorf("nothing proves that %s does not exist:\n%v", name, r)
		}
	}
}
