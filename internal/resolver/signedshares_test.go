package resolver_test

import (
	"crypto/ed25519"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/sigtables"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/zonegen"
)

// clientShares returns the percentage of clients that each address of www gets.
func clientShares(t *testing.T, program *steer.Program) map[string]float64 {
	const queries = 10_000
	p, shares := pathOf(t, program, func(string) bool { return false }), map[string]float64{}
	for draw := range uint64(queries) {
		r, _ := p.ask(t, question("www.example.", dns.TypeA, dns.ClassINET, 0, false), resolver.Request{Draw: draw, TCP: true})
		for _, rr := range r.Answer {
			shares[rr.(*dns.A).A.String()] += 100 / float64(queries*len(r.Answer))
		}
	}
	return shares
}

// Signing keeps the shares of weighted addresses, or else the warning gives the true ones.
func TestSignedShares(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for tags, kept := range map[string]bool{
		"weight=100@10.0.0.1; weight=100@10.0.0.2; answers=2": true,
		"answers=3":                                       true,
		"weight=100@10.0.0.1; answers=2":                  false,
		"weight=100@10.0.0.1; answers=7":                  false,
		"weight=9@10.0.0.1; weight=0@10.0.0.2; answers=9": false,
	} {
		s := newSigning(t, parsed(t, "example.",
			"$GENERATE 1-9 www A 10.0.0.$\n"+`www._steer TXT "v=steer2; pick=weighted; check=none; `+tags+"\"\n"), steeredSnapshot(t, 1))
		before, after := clientShares(t, s.plain), clientShares(t, s.signed)
		note := sigtables.Notes(s.plain, dnssec.MaxGroup)[0].Text
		printed := regexp.MustCompile(`([\d.]+) gets (\d+)% instead of (\d+)%`).FindAllStringSubmatch(note, -1)
		if (len(printed) == 0) != kept {
			t.Errorf("%s: got the note %q; want it to list changed shares: %t", tags, note, !kept)
		}
		for _, m := range printed {
			is, _ := strconv.ParseFloat(m[2], 64)
			was, _ := strconv.ParseFloat(m[3], 64)
			if math.Abs(is-after[m[1]]) > 1.5 || math.Abs(was-before[m[1]]) > 1.5 {
				t.Errorf("%s: %s, but it gets %.1f instead of %.1f", tags, m[0], after[m[1]], before[m[1]])
			}
		}
		for address, share := range before {
			if kept && math.Abs(after[address]-share) > 1.5 {
				t.Errorf("%s: %s gets %.1f%% instead of %.1f%%", tags, address, after[address], share)
			}
		}
	}
}

// RFC 6781 4.1.4: while the algorithm changes, both sign everything, steered answers too.
func TestTwoAlgorithms(t *testing.T) {
	t.Parallel()
	text := "$GENERATE 1-9 www A 10.0.0.$\nwww._steer TXT \"v=steer2; answers=2; check=none\"\nplain A 10.0.1.1\n"
	s := newSigning(t, parsed(t, "example.", text), steeredSnapshot(t, 1))
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	old, fresh := s.keys.Data, dnssec.Key{DNSKEY: append([]byte{1, 1, 3, dns.ED25519}, private[ed25519.SeedSize:]...), Signer: private}
	public := map[uint8]*dns.DNSKEY{}
	for _, k := range []dnssec.Key{old, fresh} {
		h := dns.RR_Header{Name: "example.", Rrtype: dns.TypeDNSKEY, Class: dns.ClassINET, Rdlength: uint16(len(k.DNSKEY))}
		rr, _, _ := dns.UnpackRRWithHeader(h, k.DNSKEY, 0)
		public[k.DNSKEY[3]] = rr.(*dns.DNSKEY)
	}
	for i, step := range []struct {
		keys dnssec.Keys
		want string
	}{
		{dnssec.Keys{Entry: []dnssec.Key{old}, Data: old, Second: &fresh}, "[13 15]"},
		{dnssec.Keys{Entry: []dnssec.Key{old, fresh}, Data: old, Second: &fresh}, "[13 15]"},
		{dnssec.Keys{Entry: []dnssec.Key{fresh}, Data: fresh, Second: &old}, "[13 15]"},
		{dnssec.Keys{Entry: []dnssec.Key{fresh}, Data: fresh}, "[15]"},
	} {
		for _, k := range step.keys.Entry {
			step.keys.DNSKEY = append(step.keys.DNSKEY, k.DNSKEY)
		}
		if s.keys = &step.keys; s.keys.Published(s.signed.Zone()) {
			t.Errorf("step %d needs no new version", i)
		}
		s.sign(s.signed, []wire.RR{})
		s.edit(parsed(t, "example.", text+fmt.Sprintf("www 3600 A 10.0.2.%d\n", i)))
		p := pathOf(t, s.signed, func(string) bool { return false })
		for draw := range uint64(20) {
			name := []string{"www", "plain"}[draw%2] + ".example."
			r, _ := p.ask(t, question(name, dns.TypeA, dns.ClassINET, 1232, true), resolver.Request{Draw: draw})
			var valid []uint8
			for _, rr := range zonegen.Only(r.Answer, dns.TypeRRSIG) {
				if sig := rr.(*dns.RRSIG); sig.Verify(public[sig.Algorithm], zonegen.Only(r.Answer, dns.TypeA)) == nil {
					valid = append(valid, sig.Algorithm)
				}
			}
			if slices.Sort(valid); fmt.Sprint(valid) != step.want {
				t.Fatalf("step %d: valid signatures %v, want %s\n%v", i, valid, step.want, r)
			}
		}
	}
	if tags := dnssec.Inspect(s.signed.Zone()).Signatures; len(tags) != 1 {
		t.Errorf("signatures of the old key are left: %v", tags)
	}
}
