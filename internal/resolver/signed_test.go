package resolver_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/resolver"
)

// signing is a set of dnssec-signzone options.
type signing struct {
	name string
	args []string
}

var signings = []signing{
	{"nsec", nil},
	{"nsec3", []string{"-3", "-"}},
	{"nsec3-salted", []string{"-3", "a1b2c3", "-H", "5"}},
	{"nsec3-opt-out", []string{"-3", "-", "-A"}},
}

// signedZone is a zone signed by dnssec-signzone.
type signedZone struct {
	plain  *plainZone // for the oracle; excludes records used only for denial
	served *plainZone
	key    *dns.DNSKEY
}

// sign signs a zone with dnssec-signzone. The validity period is irrelevant here.
func sign(t *testing.T, z *plainZone, how signing) *signedZone {
	t.Helper()
	dir := t.TempDir()
	key := &dns.DNSKEY{
		Hdr:   dns.RR_Header{Name: z.apex, Rrtype: dns.TypeDNSKEY, Class: dns.ClassINET, Ttl: 3600},
		Flags: dns.ZONE | dns.SEP, Protocol: 3, Algorithm: dns.ECDSAP256SHA256,
	}
	private, err := key.Generate(256)
	if err != nil {
		t.Fatal(err)
	}
	name := fmt.Sprintf("K%s+%03d+%05d", z.apex, key.Algorithm, key.KeyTag())
	write(t, filepath.Join(dir, name+".key"), key.String()+"\n")
	write(t, filepath.Join(dir, name+".private"), key.PrivateKeyString(private))
	write(t, filepath.Join(dir, "zone"), z.text()+key.String()+"\n")
	args := append([]string{"-z", "-P", "-q", "-O", "full", "-o", z.apex, "-s", "20200101000000", "-e", "20370101000000", "-f", "signed"}, how.args...)
	cmd := exec.Command(command(t, "dnssec-signzone"), append(args, "zone", name)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("dnssec-signzone: %v\n%s\n%s", err, out, z.text())
	}
	s := &signedZone{plain: &plainZone{apex: z.apex, signed: true}, served: &plainZone{apex: z.apex}, key: key}
	s.read(t, filepath.Join(dir, "signed"))
	return s
}

func (s *signedZone) read(t *testing.T, file string) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	p := dns.NewZoneParser(f, "", file)
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		rr = normal(t, rr)
		s.served.rrs = append(s.served.rrs, rr)
		sig, _ := rr.(*dns.RRSIG)
		if rr.Header().Rrtype != dns.TypeNSEC3 && (sig == nil || sig.TypeCovered != dns.TypeNSEC3) {
			s.plain.rrs = append(s.plain.rrs, rr)
		}
	}
	if p.Err() != nil || len(only(s.served.rrs, dns.TypeRRSIG)) == 0 {
		t.Fatalf("%s: %d records, %v", file, len(s.served.rrs), p.Err())
	}
}

// signable returns zones without wildcard delegations, which can't be signed.
func signable(n int) (zones []*plainZone) {
	for _, z := range peerZones()[:n] {
		z.rrs = slices.DeleteFunc(z.rrs, func(rr dns.RR) bool {
			t := rr.Header().Rrtype
			lonely := t == dns.TypeDS && len(z.at(rr.Header().Name, dns.TypeNS)) == 0
			return t == dns.TypeNS && strings.HasPrefix(rr.Header().Name, "*.") || lonely
		})
		zones = append(zones, z)
	}
	return zones
}

// With DO set, responses from signed zones must match the oracle and pass validation.
func TestSigned(t *testing.T) {
	for _, how := range signings {
		t.Run(how.name, func(t *testing.T) {
			proofs := map[string]int{}
			for i, z := range signable(8) {
				s := sign(t, z, how)
				p := newPath(t, s.served)
				o := &oracle{zones: []*plainZone{s.plain}, most: mostAliases}
				questions := peerQuestion(z)
				for j := range 250 {
					compareSigned(t, s, p, o, withDO(questions.Example(1000*i+j)), proofs)
				}
			}
			for _, kind := range []string{"answer", "expansion", "name error", "no data", "wildcard no data", "secure referral", "insecure referral"} {
				if proofs[kind] == 0 {
					t.Errorf("no question needed the proof %q: %v", kind, proofs)
				}
			}
		})
	}
}

// withDO sets the DO bit in a query.
func withDO(m *dns.Msg) *dns.Msg {
	m.IsEdns0().SetDo()
	return m
}

func compareSigned(t *testing.T, s *signedZone, p *path, o *oracle, m *dns.Msg, proofs map[string]int) {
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
	v := &validator{zone: s.plain, key: s.key, r: r, proofs: proofs}
	if err := v.validate(); err != nil {
		t.Fatalf("%v\n%v", err, r)
	}
}

func without(rrs []dns.RR, types ...uint16) []dns.RR {
	return slices.DeleteFunc(slices.Clone(rrs), func(rr dns.RR) bool { return slices.Contains(types, rr.Header().Rrtype) })
}

// TestSignedPeers compares our proofs with Knot's. NSD is not used because its wildcard denials can
// be wrong: it returns the NSEC of the name before "*" even if that name's children sort in
// between.
func TestSignedPeers(t *testing.T) {
	for _, how := range signings {
		t.Run(how.name, func(t *testing.T) {
			var zones []*plainZone
			for _, z := range signable(8) {
				zones = append(zones, sign(t, z, how).served)
			}
			ours := newPath(t, zones...)
			p := startPeer(t, knot, zones)
			compared := 0
			for i, z := range signable(8) {
				questions := peerQuestion(z)
				for j := range 150 {
					compared += compareProofs(t, ours, p, withDO(questions.Example(1000*i+j)))
				}
			}
			if compared < 400 {
				t.Errorf("only %d denials were compared", compared)
			}
		})
	}
}

// compareProofs compares the denial records if the responses otherwise agree, and returns the
// number compared.
func compareProofs(t *testing.T, ours *path, p *peer, m *dns.Msg) int {
	theirs, err := p.ask(m)
	if err != nil {
		t.Fatalf("%v: %v\n%s", m.Question[0], err, p.log)
	}
	r, _ := ours.ask(t, m, resolver.Request{TCP: true})
	denials := func(m *dns.Msg) []string {
		return lines(append(only(m.Ns, dns.TypeNSEC), only(m.Ns, dns.TypeNSEC3)...))
	}
	// Knot returns an empty response below empty non-terminals that have no NSEC3 because of
	// opt-out.
	if r.Rcode != theirs.Rcode || r.Authoritative != theirs.Authoritative || !slices.Equal(lines(r.Answer), lines(theirs.Answer)) {
		return 0
	}
	if !slices.Equal(denials(r), denials(theirs)) {
		t.Errorf("the proofs differ:\nours %v\ntheirs %v", r, theirs)
	}
	return len(denials(r))
}

// Regression: during a salt change, denials mixed NSEC3 records from both chains, so validators
// returned SERVFAIL. Only the chain named by NSEC3PARAM may be used, because it is complete (RFC
// 5155 4).
func TestTwoChains(t *testing.T) {
	z := parsed(t, "example.", "@ NS ns1\nns1 A 192.0.2.1\na A 192.0.2.1\nb A 192.0.2.1\nc A 192.0.2.1\nd A 192.0.2.1\n")
	served, other := sign(t, z, signing{"old", []string{"-3", "a1"}}).served, sign(t, z, signing{"new", []string{"-3", "b2"}}).served
	for _, rr := range other.rrs {
		sig, _ := rr.(*dns.RRSIG)
		if rr.Header().Rrtype == dns.TypeNSEC3 || sig != nil && sig.TypeCovered == dns.TypeNSEC3 {
			served.rrs = append(served.rrs, rr)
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
