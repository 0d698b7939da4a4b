package resolver_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/sigtables"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/zonegen"
)

var signedAt = time.Unix(1_800_000_000, 0)

// signing is a zone that geodns signed, with its unsigned original.
type signing struct {
	t             testing.TB
	options       steer.Options
	keys          *dnssec.Keys
	validator     *zonegen.SignedZone
	plain, signed *steer.Program
}

func newSigning(t testing.TB, z *plainZone, k *steer.Rankings) *signing {
	t.Helper()
	secret := sha256.Sum256([]byte("a key for tests"))
	private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), secret[:])
	if err != nil {
		t.Fatal(err)
	}
	public, _ := private.PublicKey.Bytes()
	key := dnssec.Key{DNSKEY: append([]byte{1, 1, 3, dns.ECDSAP256SHA256}, public[1:]...), Signer: private}
	s := &signing{t: t, options: steer.Options{Rankings: k, Revisable: true}}
	s.keys = &dnssec.Keys{DNSKEY: [][]byte{key.DNSKEY}, TTL: 300, Entry: []dnssec.Key{key}, Data: key}
	s.validator = zonegen.SignedBy(&dns.DNSKEY{
		Hdr: dns.RR_Header{Name: "example.", Rrtype: dns.TypeDNSKEY, Class: dns.ClassINET}, Flags: 257, Protocol: 3,
		Algorithm: dns.ECDSAP256SHA256, PublicKey: base64.StdEncoding.EncodeToString(public[1:]),
	})
	s.plain = s.compile(compiled(t, z))
	s.sign(s.compile(compiled(t, z)), nil)
	return s
}

func (s *signing) compile(z *zone.Zone) *steer.Program {
	s.t.Helper()
	p, problems := steer.Compile(z, s.options)
	if p == nil {
		s.t.Fatalf("the steering does not compile: %v", problems)
	}
	return p
}

// sign signs a program's zone, all of it if changed is nil, and returns what that changed.
func (s *signing) sign(p *steer.Program, changed []wire.RR) *zone.Changeset {
	s.t.Helper()
	z, c, err := dnssec.Sign(context.Background(), dnssec.Request{
		Zone: p.Zone(), Changed: changed, Afresh: changed == nil, Keys: s.keys, Now: signedAt,
		Tables: func(changed []wire.RR) ([]dnssec.TableSpec, [][]byte) {
			return sigtables.Needed(p, p.Zone(), changed, dnssec.MaxGroup)
		},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.signed = steer.Signed(p, z, slices.Concat(c.Del, c.Add))
	return c
}

// revised returns the program for p's zone after some changes, as an update or IXFR makes it.
func (s *signing) revised(p *steer.Program, changes ...*zone.Changeset) *steer.Program {
	s.t.Helper()
	z, changed := p.Zone(), []wire.RR{}
	for _, c := range changes {
		var err error
		if z, err = z.Apply(c); err != nil {
			s.t.Fatal(err)
		}
		changed = slices.Concat(changed, c.Del, c.Add)
	}
	if next, _ := p.Revise(z, changed, s.options); next != nil {
		return next
	}
	return s.compile(z)
}

// edit changes the zone to z, and returns the changes to its records and to its signatures.
func (s *signing) edit(z *plainZone) (records, signatures *zone.Changeset) {
	next := compiled(s.t, z)
	records = zone.Diff(s.plain.Zone(), next)
	s.plain = s.revised(s.plain, records) // keeps the order of records that the signed zone has
	return records, s.sign(s.revised(s.signed, records), append(slices.Concat(records.Del, records.Add), next.SOA()))
}

// pathOf serves a program, with the targets down for which down returns true.
func pathOf(t testing.TB, program *steer.Program, down func(name string) bool) *path {
	p := newPath(t)
	served, snap := snapshot.Steered(program), *p.snapshot
	var states []health.State
	for i, target := range program.Targets {
		served.Steering.Slots = append(served.Steering.Slots, uint32(i))
		states = append(states, map[bool]health.State{false: health.Up, true: health.Down}[down(target.Name())])
	}
	snap.Zones, snap.Verdicts = snap.Zones.With(snapshot.Change{Put: []*snapshot.Served{served}}), healthtest.Verdicts(states, nil)
	p.snapshot = &snap
	return p
}

// steeredSketch generates zones that use all kinds of steering, one section for each owner.
type steeredSketch struct {
	*rand.Rand
	sections [len(sketchOwners)]string
}

var sketchOwners = [...]string{"@", "a", "b", "c", "*.w", "d._map", "mail", "_sip._tcp", "p", "*.q", "svc"}

const sketchHead = `s0._site TXT "v=site1; net=10.0.0.0/16; net=2001:db8::/48; at=50,8"
s1._site TXT "v=site1; net=10.1.0.0/16; net=2001:db8:1::/48; at=40,-74"
s2._site TXT "v=site1; net=10.2.0.0/16; net=2001:db8:2::/48; at=-30,150"
n0._node TXT "v=node2; target=a; site=s0"
n1._node TXT "v=node2; target=cdn.test.; site=s1"
n2._node TXT "v=node2; target=x.w; site=s2"
c._check TXT "v=check2; type=tcp; port=80"
m._map TXT "v=map1; order=s0+s1; net=11.0.0.0/22"
m._map TXT "v=map1; order=s2; only=yes; net=11.0.4.0/23"
m._map TXT "public"
x.m._map TXT "v=map1; order=s1; net=11.0.6.0/24"
s2._state TXT "v=state1; drain"
keep A 10.0.9.1
keep A 10.1.9.1
keep A 10.2.9.1
keep._steer TXT "v=steer2; policy=nearest; map=m; check=c"
kept CNAME keep
kept._steer TXT "v=steer2; policy=failover; order=n0,n1,n2; pool=n0,n1,n2; check=none"
*.to CNAME c
moved DNAME @
`

func (x *steeredSketch) oneOf(list ...string) string { return list[x.IntN(len(list))] }

func (x *steeredSketch) section(owner string) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, owner+" "+format+"\n", args...) }
	host := func() string {
		return x.oneOf("a", "b", "c", "x.w", "p", "y.q", "keep", "nowhere", "b.moved", "p.moved")
	}
	policy := x.oneOf("policy=all", "policy=nearest", "policy=nearest; map=m", "policy=failover; order=s1,s0", "policy=failover; order=s0+s2,s1") +
		x.oneOf("", "; pick=weighted", "; pick=sticky") + x.oneOf("", "", "; empty=none", "; empty="+host())
	switch owner {
	case "mail":
		for i := range []int{1, 3, 9}[x.IntN(3)] {
			line("MX %d %s", i, host())
		}
		policy = "type=MX" + x.oneOf("", "; backup=delivers", "; backup=delivers; empty=none")
	case "_sip._tcp":
		for i := range []int{2, 4, 9}[x.IntN(3)] {
			line("SRV %d %d 5060 %s", i/2, i, host())
		}
		policy = "type=SRV" + x.oneOf("", "; empty=none") + x.oneOf("", "; answers=1")
	case "svc":
		line("HTTPS 1 %s mandatory=ipv4hint ipv4hint=10.0.0.1 ipv6hint=2001:db8::1", host())
		line("HTTPS 2 other.test. alpn=h2 %s", x.oneOf("", "ipv4hint=192.0.2.1"))
		return b.String() + "to-svc HTTPS 0 svc\n"
	case "p", "*.q":
		line("CNAME %s", x.oneOf("a", "plain.test."))
		if policy += "; pool=n0,n1,n2"; x.IntN(2) == 0 && !strings.Contains(policy, "=all") {
			policy = strings.Replace(policy, "pool=n0,n1,n2", "cname=s0:b; cname=s1:b; cname=s2:CDN.test.", 1)
		}
	default:
		for i := range []int{1, 2, 3, 4, 9, 11}[x.IntN(6)] {
			line("A 10.%d.0.%d", x.IntN(3), i+1)
		}
		for i := range x.IntN(3) {
			line("AAAA 2001:db8:%d::%d", x.IntN(3), i+1)
		}
		if !strings.Contains(policy, "empty") {
			policy += x.oneOf("", "; empty=192.0.2.1,192.0.2.2")
		}
		if policy += x.oneOf("", "", "; answers=1", "; answers=2", "; answers=11"); x.IntN(6) == 0 {
			return b.String()
		}
	}
	return b.String() + fmt.Sprintf("%s TXT \"v=steer2; check=c; %s%s\"\n", strings.TrimPrefix(owner+"._steer", "@."), policy, x.oneOf("", "; ttl=30-600"))
}

func (x *steeredSketch) text() string { return sketchHead + strings.Join(x.sections[:], "") }

func sketchQuestion(do bool, draw *rand.Rand) *dns.Msg {
	names := []string{"", "a.", "b.", "c.", "x.w.", "\\000.w.", "w.", "d._map.", "m._map.", "x.m._map.", "mail.", "mail.", "_sip._tcp.", "_sip._tcp.", "a.moved.", "x.w.moved.", "p.moved.", "p.", "y.q.", "svc.", "to-svc.", "z.to.", "kept.", "none.", "s2._state.", "_sigs.", "g0.a.keep._sigs.", "keep._steer."}
	types := []uint16{dns.TypeA, dns.TypeA, dns.TypeA, dns.TypeAAAA, dns.TypeMX, dns.TypeSRV, dns.TypeHTTPS, dns.TypeCNAME, dns.TypeTXT, dns.TypeANY}
	m := ecs(names[draw.IntN(len(names))]+"example.", types[draw.IntN(len(types))], draw.IntN(10), false)
	if m.IsEdns0().SetDo(do); draw.IntN(2) == 0 {
		m.IsEdns0().Option = nil
	}
	return m
}

// For random zones, edits, verdicts, clients and draws, every answer validates, denies no type that
// exists, and is the answer of the unsigned zone or a part of it with the same first record. That holds
// on the primary, on a secondary that follows its changes, and after a restart.
func TestSteeredAnswersValidate(t *testing.T) {
	suite.Slow(t)
	k, proofs := steeredSnapshot(t, 10), map[string]int{}
	for seed := range suite.Seeds(t, suite.Count(t, 6, 30)) {
		x := &steeredSketch{Rand: rand.New(rand.NewPCG(seed, 33))}
		for i, owner := range sketchOwners {
			x.sections[i] = x.section(owner)
		}
		s := newSigning(t, parsed(t, "example.", x.text()), k)
		secondary := s.compile(rebuilt(t, s.signed.Zone()))
		for round := range 9 {
			programs := []*steer.Program{s.signed, secondary, s.compile(s.signed.Zone())}
			salt, share := x.Uint64(), []byte{0, 100, 200, 255}[x.IntN(4)]
			down := func(name string) bool { return share > 0 && sha256.Sum256(fmt.Append(nil, salt, name))[0] <= share }
			plain, signed := pathOf(t, s.plain, down), pathOf(t, programs[round%3], down)
			for range 100 {
				if wrong := s.compare(x, plain, signed, proofs); wrong != "" {
					t.Fatalf("seed %d, round %d: %s\n%s", seed, round, wrong, x.text())
				}
			}
			i := x.IntN(len(sketchOwners))
			x.sections[i] = x.section(sketchOwners[i])
			records, signatures := s.edit(parsed(t, "example.", x.text()))
			if secondary = s.revised(secondary, records, signatures); secondary.Revised() {
				proofs["revision"]++
			}
			if _, gone := sigtables.Needed(s.signed, s.signed.Zone(), nil, dnssec.MaxGroup); len(gone) > 0 {
				t.Fatalf("seed %d, round %d: %s is left over", seed, round, wire.NameString(gone[0]))
			}
		}
	}
	for _, kind := range []string{"answer", "expansion", "name error", "no data", "wildcard no data", "revision", "group", "nothing live", "no hints"} {
		if proofs[kind] == 0 {
			t.Errorf("%q did not occur: %v", kind, proofs)
		}
	}
}

// rebuilt returns a copy of a zone that shares nothing with it.
func rebuilt(t testing.TB, z *zone.Zone) *zone.Zone {
	b := zone.NewBuilder()
	b.Add(new(z.SOA()))
	z.Each(func(owner []byte, s *zone.RRset) bool {
		for data := range wire.Records(s.Records) {
			if s.Type != wire.TypeSOA {
				b.Add(&wire.RR{Owner: owner, Type: s.Type, TTL: s.TTL, Data: data})
			}
		}
		return true
	})
	c, problems := b.Finish()
	if c == nil {
		t.Fatalf("the test zone has problems: %v", problems)
	}
	return c
}

// compare asks one random question, and describes what is wrong with the signed answer.
func (s *signing) compare(x *steeredSketch, plain, signed *path, proofs map[string]int) string {
	seed := x.Uint64()
	in := resolver.Request{TCP: true, Draw: seed, Source: source(x.IntN(10)), Now: uint32(signedAt.Unix())}
	ask := func(p *path, do bool) *dns.Msg {
		r, _ := p.ask(s.t, sketchQuestion(do, rand.New(rand.NewPCG(seed, 0))), in)
		return r
	}
	unsigned, bare, r := ask(plain, true), ask(signed, false), ask(signed, true)
	q, records := r.Question[0], without(r.Answer, dns.TypeRRSIG)
	wrong := func(what any) string { return fmt.Sprintf("%v\n%v\nunsigned:\n%v", what, r, unsigned) }
	// An alias to a client-specific name is returned alone, and the resolver asks again.
	alone := len(records) > 0 && records[len(records)-1].Header().Rrtype == dns.TypeCNAME && scopeOf(r) >= 0
	if err := s.validator.Validate(r, proofs); err != nil && r.Rcode != dns.RcodeServerFailure && (!alone || !strings.HasPrefix(err.Error(), "neither")) {
		return wrong(err)
	}
	for _, rr := range slices.Concat(r.Answer, r.Ns, without(r.Extra, dns.TypeOPT)) {
		if sig, ok := rr.(*dns.RRSIG); ok && sig.Hdr.Ttl > sig.OrigTtl {
			return wrong("a TTL exceeds the original TTL")
		}
	}
	for _, rr := range without(r.Extra, dns.TypeOPT, dns.TypeRRSIG) {
		if !slices.ContainsFunc(zonegen.Only(r.Extra, dns.TypeRRSIG), func(sig dns.RR) bool {
			return sig.Header().Name == rr.Header().Name && sig.(*dns.RRSIG).TypeCovered == rr.Header().Rrtype
		}) {
			return wrong("additional data is not signed")
		}
	}
	for _, rr := range zonegen.Only(r.Ns, dns.TypeNSEC) {
		n, _ := s.plain.Zone().Find(wireRR(s.t, rr).Owner)
		for it := n.All(); it.Next(); {
			if has := it.Set.Type; slices.Contains(rr.(*dns.NSEC).TypeBitMap, has) {
				continue
			} else if has != q.Qtype && has != dns.TypeCNAME && q.Qtype != dns.TypeANY || signed.outcome != resolver.NoData {
				return wrong("an NSEC denies " + dns.TypeToString[has])
			}
			proofs["nothing live"]++
		}
	}
	isLarge := func(name string) bool {
		owner := wireRR(s.t, &dns.NS{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeNS, Class: dns.ClassINET}, Ns: "."}).Owner
		return len(slices.Collect(wire.Records(s.plain.Zone().Set(owner, q.Qtype).Records))) > dnssec.MaxGroup
	}
	isMissing := func(line string) bool { return !slices.Contains(lines(records), line) }
	switch {
	case signed.resolver.TableMissing || signed.outcome == resolver.NoSignature:
		return wrong("a table is missing")
	case q.Qtype == dns.TypeANY:
		return ""
	case !slices.Equal(lines(records), lines(bare.Answer)) || bare.Rcode != r.Rcode:
		return wrong("the answer without DO differs")
	case r.Rcode != unsigned.Rcode || (len(records) == 0) != (len(unsigned.Answer) == 0) || scopeOf(r) != scopeOf(unsigned) && q.Qtype != dns.TypeHTTPS:
		return wrong("the outcome differs")
	case q.Qtype == dns.TypeHTTPS && slices.ContainsFunc(records, func(rr dns.RR) bool {
		return strings.Contains(rr.String(), "HTTPS\t1") && !strings.Contains(rr.String(), "hint")
	}):
		proofs["no hints"]++
	case slices.Equal(lines(records), lines(unsigned.Answer)):
	case (q.Qtype == dns.TypeMX || q.Qtype == dns.TypeSRV) && isLarge(q.Name):
		if slices.ContainsFunc(lines(unsigned.Answer), isMissing) {
			return wrong("a chosen host is missing")
		}
	default:
		got, want := zonegen.Only(records, q.Qtype), zonegen.Only(unsigned.Answer, q.Qtype)
		if proofs["group"]++; len(got) == 0 || len(got) > min(len(want), dnssec.MaxGroup) || got[0].String() != want[0].String() {
			return wrong("the records differ")
		}
	}
	return ""
}

// One changed address of 64 renews one table, and a full group does not leave a new address alone.
func TestGroupsAreStable(t *testing.T) {
	text := func(n int, changed string) *plainZone {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, "www A 10.0.0.%d\n", i+1)
		}
		return parsed(t, "example.", strings.Replace(b.String(), "10.0.0.5\n", changed+"\n", 1)+`www._steer TXT "v=steer2; check=none"`+"\n")
	}
	s := newSigning(t, text(64, "10.0.0.5"), steeredSnapshot(t, 1))
	_, signatures := s.edit(text(64, "10.9.9.9"))
	if tables := slices.DeleteFunc(signatures.Add, func(rr wire.RR) bool { return rr.Type != dnssec.TypeTable || rr.Owner[1] != 'g' }); len(tables) != 1 {
		t.Errorf("%d tables were renewed, want 1", len(tables))
	}
	s.edit(text(8, "10.0.0.5"))
	s.edit(text(9, "10.0.0.5"))
	p, firsts := pathOf(t, s.signed, func(string) bool { return false }), map[string]bool{}
	for draw := range uint64(100) {
		r, _ := p.ask(t, question("www.example.", dns.TypeA, dns.ClassINET, 0, false), resolver.Request{Draw: draw})
		if firsts[r.Answer[0].String()] = true; len(r.Answer) != 4 && len(r.Answer) != 5 {
			t.Fatalf("%d records, want 4 or 5", len(r.Answer))
		}
	}
	if len(firsts) != 9 {
		t.Errorf("%d of 9 records came first", len(firsts))
	}
}

// Without a usable table, the answer is the whole RRset, or SERVFAIL where that would be unsafe.
func TestWithoutTables(t *testing.T) {
	text := sketchHead + `all A 10.0.0.1
all A 10.1.0.1
all._steer TXT "v=steer2; answers=1; check=c; empty=none"
db A 10.0.0.1
db A 10.1.0.1
db._steer TXT "v=steer2; policy=failover; order=s0,s1; check=none"
p CNAME plain.test.
p._steer TXT "v=steer2; pool=n1; check=none"
`
	s := newSigning(t, parsed(t, "example.", text), steeredSnapshot(t, 10))
	z := s.signed.Zone()
	// tables replaces the RDATA of each table, or removes it.
	tables := func(change func(data []byte) []byte) *steer.Program {
		var c zone.Changeset
		z.Each(func(owner []byte, set *zone.RRset) bool {
			if data, _, _ := wire.NextRecord(set.Records); set.Type == dnssec.TypeTable && owner[1] == 'g' {
				rr := wire.RR{Owner: slices.Clone(owner), Type: set.Type, TTL: set.TTL, Data: data}
				if c.Del = append(c.Del, rr); change != nil {
					rr.Data = change(slices.Clone(data))
					c.Add = append(c.Add, rr)
				}
			}
			return true
		})
		return s.revised(s.compile(rebuilt(t, z)), &c)
	}
	const firstHash = 1 + 18 + len("\x07example\x00") + 1
	for name, tt := range map[string]struct {
		program *steer.Program
		after   time.Duration
	}{
		"missing":   {tables(nil), 0},
		"truncated": {tables(func(data []byte) []byte { return data[:len(data)-1] }), 0},
		"foreign":   {tables(func(data []byte) []byte { data[firstHash]++; return data }), 0},
		"expired":   {s.signed, 60 * 24 * time.Hour},
	} {
		for _, down := range []bool{false, true} {
			p := pathOf(t, tt.program, func(string) bool { return down })
			for owner, want := range map[string]string{"all": "NOERROR 2", "db": "SERVFAIL 0", "keep": "SERVFAIL 0", "p": "NOERROR 1", "kept": "SERVFAIL 0"} {
				r, _ := p.ask(t, question(owner+".example.", dns.TypeA, dns.ClassINET, 1232, true), resolver.Request{Now: uint32(signedAt.Add(tt.after).Unix())})
				got := fmt.Sprint(dns.RcodeToString[r.Rcode], " ", len(without(r.Answer, dns.TypeRRSIG)))
				if got != want || !p.resolver.TableMissing || r.Rcode == dns.RcodeServerFailure && len(r.IsEdns0().Option) == 0 {
					t.Errorf("%s, %s: %s, want %s; counted: %t", name, owner, got, want, p.resolver.TableMissing)
				} else if err := s.validator.Validate(r, map[string]int{}); err != nil && r.Rcode == dns.RcodeSuccess {
					t.Errorf("%s, %s: the response does not validate: %v", name, owner, err)
				}
			}
		}
	}
}

// The marker of a signed zone without steering is denied like any name that does not exist.
func TestMarkerIsHidden(t *testing.T) {
	s := newSigning(t, parsed(t, "example.", `s._site TXT "v=site1"`+"\n"), steeredSnapshot(t, 1))
	p := newPath(t)
	snap := *p.snapshot
	snap.Zones = snap.Zones.With(snapshot.Change{Put: []*snapshot.Served{snapshot.Serve(s.signed.Zone())}})
	p.snapshot = &snap
	r, _ := p.ask(t, question("_sigs.example.", dnssec.TypeTable, dns.ClassINET, 1232, true), resolver.Request{})
	if err := s.validator.Validate(r, map[string]int{}); err != nil || r.Rcode != dns.RcodeNameError {
		t.Errorf("a query for _sigs got validation error %v, want a valid NXDOMAIN:\n%v", err, r)
	}
}

func TestNoAllocationsSignedSteered(t *testing.T) {
	s := newSigning(t, steeredHosts(t, 10), steeredSnapshot(t, steeredPlaces))
	for _, dead := range []bool{false, true} {
		p := pathOf(t, s.signed, func(string) bool { return dead })
		for _, l := range steeredLoads() {
			m := l.ask(1)
			m.IsEdns0().SetDo()
			req, _ := m.Pack()
			n := uint64(0)
			if allocs := testing.AllocsPerRun(50, func() { n++; p.answer(req, resolver.Request{Draw: n}) }); allocs != 0 || p.resolver.TableMissing {
				t.Errorf("%s: %v allocations; a table is missing: %t", l.name, allocs, p.resolver.TableMissing)
			}
		}
	}
}

// BenchmarkSignedOverUnsigned compares steered answers of a signed zone ("other") with those of the
// unsigned zone ("one"). Both queries have DO set. The ratio should not exceed 1.3.
func BenchmarkSignedOverUnsigned(b *testing.B) {
	k := benchSnapshot(b)
	for _, sites := range []int{2, 4, 40} {
		s := newSigning(b, benchZone(b, sites), k)
		for _, name := range []string{"near", "all", "weighted", "sticky", "first"} {
			b.Run(fmt.Sprintf("%s-%d", name, sites), func(b *testing.B) {
				var runs []*steeredRun
				for _, program := range []*steer.Program{s.plain, s.signed} {
					run := newSteeredRun(b, pathOf(b, program, nil), name)
					m := ecs(name+".example.", dns.TypeA, 0, false)
					m.IsEdns0().SetDo()
					run.req, _ = m.Pack()
					runs = append(runs, run)
				}
				compareRuns(b, runs[0], runs[1])
			})
		}
	}
}
