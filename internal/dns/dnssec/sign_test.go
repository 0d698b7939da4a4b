package dnssec_test

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"pgregory.net/rapid"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/dnssec/dnssectest"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
)

const (
	apex = "\x07example\x00"
	base = "@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n"
	day  = 24 * time.Hour
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func records(t rapid.TB, text string) (list []wire.RR) {
	t.Helper()
	_, err := zonefile.Parse(strings.NewReader("$ORIGIN example.\n$TTL 300\n"+text+"\n"), zonefile.Options{File: "zone"}, func(rr *wire.RR, _ zonefile.Pos) error {
		list = append(list, wire.RR{Owner: bytes.Clone(rr.Owner), Type: rr.Type, TTL: rr.TTL, Data: bytes.Clone(rr.Data)})
		return nil
	}, func(f zonefile.Finding) {
		if f.Severity == zonefile.Error {
			t.Fatalf("cannot parse the zone file: %s\n%s", f, text)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func zoneOf(t rapid.TB, text string) *zone.Zone {
	t.Helper()
	b := zone.NewBuilder()
	for _, rr := range records(t, text) {
		b.Add(&rr)
	}
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("cannot build the zone: %v", problems)
	}
	return z
}

// signed calls Sign, and checks the zone and that the changes lead to it.
func signed(t rapid.TB, r dnssec.Request) (*zone.Zone, *zone.Changeset) {
	t.Helper()
	z, c, err := dnssec.Sign(context.Background(), r)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := r.Zone.Apply(c); err != nil || !zone.Diff(again, z).Empty() || !r.Keys.Published(z) {
		t.Fatalf("the changes do not lead to the zone, or it lacks its keys: %v", err)
	}
	if err := dnssectest.Validate(z, r.Now); err != nil {
		t.Fatal(err)
	}
	return z, c
}

// After any edits, signing the changes gives the zone that signing afresh gives.
func TestIncrementalEqualsAfresh(t *testing.T) {
	names := rapid.SampledFrom([]string{"@", "a", "b", "a.a", "b.a", "a.a.a", "*", "*.a", "*x", "z", `\000`, "a.b.z", "_tcp", "x._site", "_sigs", "_map", "m._map", "ns1"})
	data := rapid.SampledFrom([]string{
		"A 192.0.2.1", "A 192.0.2.2", "60 A 192.0.2.3", "TXT public", `TXT "v=map1"`, "MX 1 Mail", "NS ns1", "NS a.a", "DNAME other.", "CNAME WWW",
		"DS 1 13 2 " + strings.Repeat("ab", 32), "CAA 0 issue x", `TYPE4000 \# 1 01`,
	})
	child := records(t, "a DS 7 13 2 "+strings.Repeat("cd", 32))
	rapid.Check(t, func(t *rapid.T) {
		r := dnssec.Request{Zone: zoneOf(t, base), Afresh: true, Keys: dnssectest.Keys(dnssec.Ed25519, 1), Now: start}
		z, _, _ := dnssec.Sign(context.Background(), r)
		for range 4 {
			r.Zone, r.Afresh, r.Changed = z, false, nil
			try := func(c *zone.Changeset) bool {
				next, err := r.Zone.Apply(c)
				if err == nil {
					r.Zone, r.Changed = next, slices.Concat(r.Changed, c.Del, c.Add)
				}
				return err == nil
			}
			for range rapid.IntRange(1, 6).Draw(t, "edits") {
				rr := records(t, names.Draw(t, "name")+" "+data.Draw(t, "data"))
				if !dnssec.Generated(z, rr[0].Owner, rr[0].Type) && !try(&zone.Changeset{Del: rr}) {
					try(&zone.Changeset{Add: rr})
				}
			}
			switch rapid.IntRange(0, 9).Draw(t, "also") {
			case 0:
				try(&zone.Changeset{Del: []wire.RR{z.SOA()}, Add: records(t, "@ SOA ns1 hostmaster 2 3600 600 604800 30")})
			case 1:
				r.Keys = dnssectest.Keys(dnssec.Ed25519, 2)
			case 2:
				r.Keys = new(*r.Keys)
				r.Keys.DS = child[len(r.Keys.DS):]
			case 3:
				for _, rr := range dnssec.Diff(r.Zone, zoneOf(t, base)).Del {
					try(&zone.Changeset{Del: []wire.RR{rr}})
				}
			}
			var err error
			if z, _, err = dnssec.Sign(context.Background(), r); err != nil {
				t.Fatal(err)
			}
			bare, err := z.Apply(dnssec.Unsign(z))
			if err != nil || bare.Signed() || bare.Records() != countUnsigned(z) {
				t.Fatalf("Unsign leaves generated records: %v", err)
			}
			afresh, _, err := dnssec.Sign(context.Background(), dnssec.Request{Zone: bare, Afresh: true, Keys: r.Keys, Now: start})
			if c := zone.Diff(z, afresh); err != nil || !c.Empty() {
				t.Fatalf("%v: only incremental: %q\nonly afresh: %q", err, zonefile.Lines(c.Del, 9), zonefile.Lines(c.Add, 9))
			}
		}
		if err := dnssectest.Validate(z, start); err != nil {
			t.Fatal(err)
		}
	})
}

func hosts(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "h%d A 192.0.2.1\n", i)
	}
	return b.String()
}

func TestOnlyChangesAreSigned(t *testing.T) {
	r := dnssec.Request{Zone: zoneOf(t, base+hosts(60)), Afresh: true, Keys: dnssectest.Keys(dnssec.Ed25519, 1), Now: start}
	z, _ := signed(t, r)
	r.Changed, r.Afresh, r.Now = records(t, "h5x A 192.0.2.1"), false, start.Add(time.Hour)
	r.Zone, _ = z.Apply(&zone.Changeset{Add: r.Changed})
	// The new name has an NSEC and two RRSIGs, and its predecessor a new NSEC and RRSIG.
	if _, c := signed(t, r); len(c.Add) != 5 || len(c.Del) != 2 {
		t.Errorf("removed %q, added %q", zonefile.Lines(c.Del, 9), zonefile.Lines(c.Add, 9))
	}
}

func TestAlgorithms(t *testing.T) {
	long, _ := rsa.GenerateKey(rand.Reader, 1024)
	p384, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	point, _ := p384.PublicKey.Bytes()
	for _, k := range []dnssec.Key{
		dnssectest.Key(dnssec.ECDSAP256, 1), dnssectest.Key(dnssec.Ed25519, 1),
		{DNSKEY: append([]byte{1, 1, 3, dnssec.ECDSAP384}, point[1:]...), Signer: p384},
		{DNSKEY: append([]byte{1, 1, 3, dnssec.RSASHA256, 3, 1, 0, 1}, long.N.Bytes()...), Signer: long},
		{DNSKEY: append([]byte{1, 1, 3, dnssec.RSASHA512, 3, 1, 0, 1}, long.N.Bytes()...), Signer: long},
	} {
		if dnssec.Tag(k.DNSKEY) == 0 {
			continue // miekg/dns cannot verify with this tag
		}
		n := 3
		if k.DNSKEY[3] == dnssec.ECDSAP256 {
			n = 200 // some r or s begins with a zero octet
		}
		r := dnssec.Request{Zone: zoneOf(t, base+hosts(n)), Afresh: true, Keys: &dnssec.Keys{DNSKEY: [][]byte{k.DNSKEY}, Entry: []dnssec.Key{k}, Data: k}, Now: start}
		first, _ := signed(t, r)
		if second, _, _ := dnssec.Sign(t.Context(), r); !zone.Diff(first, second).Empty() {
			t.Errorf("algorithm %d is not deterministic", k.DNSKEY[3])
		}
	}
}

// impostor claims one key and signs with another.
type impostor struct{ crypto.Signer }

func (impostor) Sign(r io.Reader, digest []byte, o crypto.SignerOpts) ([]byte, error) {
	return dnssectest.Key(dnssec.ECDSAP256, 2).Signer.Sign(r, digest, o)
}

func TestWrongKeys(t *testing.T) {
	other := dnssectest.Key(dnssec.ECDSAP256, 2)
	for want, spoil := range map[string]func(k *dnssec.Keys){
		"does not belong":      func(k *dnssec.Keys) { k.Data.Signer = other.Signer },
		"to the published key": func(k *dnssec.Keys) { k.Data.Signer = impostor{k.Data.Signer} },
		"restore its .private file from a backup": func(k *dnssec.Keys) {
			k.Data.Signer = impostor{k.Data.Signer}
			k.Entry[0] = k.Data
		},
		"is not published":     func(k *dnssec.Keys) { k.Data = other },
		"no private key":       func(k *dnssec.Keys) { k.Entry[0].Signer = nil },
		"no key signs":         func(k *dnssec.Keys) { k.Entry = nil },
		"different algorithms": func(k *dnssec.Keys) { k.DNSKEY = append(k.DNSKEY, dnssectest.Key(dnssec.Ed25519, 1).DNSKEY) },
		"two keys have the tag": func(k *dnssec.Keys) {
			b := k.Data.DNSKEY
			k.DNSKEY = append(k.DNSKEY, slices.Concat(b[:4], b[6:8], b[4:6], b[8:]))
		},
	} {
		k := dnssectest.Keys(dnssec.ECDSAP256, 1)
		spoil(k)
		if _, _, err := dnssec.Sign(t.Context(), dnssec.Request{Zone: zoneOf(t, base), Afresh: true, Keys: k, Now: start}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTables(t *testing.T) {
	const text = "* MX 1 B\n* MX 1 a\n* MX 0 c\n"
	group := records(t, text)
	owner := group[0].Owner
	specs := []dnssec.TableSpec{
		{Name: []byte("\x02g0" + dnssec.Label + apex), Owner: owner, Type: wire.TypeMX, TTL: 900, Records: [][]byte{group[0].Data, group[1].Data, group[2].Data}},
		{Name: []byte("\x02g1" + dnssec.Label + apex), Owner: owner, Type: wire.TypeMX, Deny: true},
	}
	r := dnssec.Request{Zone: zoneOf(t, base+text), Afresh: true, Keys: dnssectest.Keys(dnssec.ECDSAP256, 1), Now: start}
	r.Tables = func([]wire.RR) ([]dnssec.TableSpec, [][]byte) { return specs, nil }
	z, _ := signed(t, r)
	check := func(name []byte, mask int, set ...dns.RR) {
		t.Helper()
		n, _ := z.Find(name)
		s, _ := n.Set(dnssec.TypeTable)
		table, _ := dnssec.ParseTable(s.Records[2:])
		sig := dnssectest.Record(owner, wire.TypeRRSIG, 1, slices.Concat(table.Head, table.Signature(mask))).(*dns.RRSIG)
		if sig.Labels != 1 || !dnssectest.Verifies(sig, set, []dns.RR{dnssectest.Record([]byte(apex), wire.TypeDNSKEY, 1, r.Keys.DNSKEY[0])}, r.Now) {
			t.Errorf("%v does not validate %v", sig, set)
		}
	}
	for mask := 1; mask < 8; mask++ {
		var set []dns.RR
		for i, rr := range group {
			if mask>>i&1 != 0 {
				set = append(set, dnssectest.Record(owner, rr.Type, 1, rr.Data))
			}
		}
		check(specs[0].Name, mask, set...)
	}
	nsec, _ := dns.NewRR("*.example. 60 NSEC ns1.example. RRSIG NSEC")
	check(specs[1].Name, 1, nsec)

	r.Zone, r.Afresh, r.Now = z, false, start.Add(time.Hour)
	if _, c := signed(t, r); !c.Empty() {
		t.Errorf("unchanged tables are signed again: %q", zonefile.Lines(c.Add, 9))
	}
	r.Now, specs = start.Add(11*day), specs[:1]
	r.Renew, _ = dnssec.Due(z, r.Keys, r.Now)
	if z, _ = signed(t, r); dnssec.Inspect(z).Renewal.Before(r.Now.Add(7 * day)) {
		t.Errorf("a table is neither renewed nor removed: %+v", dnssec.Inspect(z))
	}

	specs = nil
	for i := range dnssec.MaxTableSignatures/255 + 1 {
		specs = append(specs, dnssec.TableSpec{Name: fmt.Appendf(nil, "\x05g%04d%s", i, dnssec.Label+apex), Records: make([][]byte, 8)})
	}
	if _, _, err := dnssec.Sign(t.Context(), r); err == nil || !strings.Contains(err.Error(), "limit 1000000") {
		t.Errorf("too many tables: %v", err)
	}
}

func FuzzParseTable(f *testing.F) {
	f.Add(slices.Concat([]byte{1}, make([]byte, 19), []byte{2}, make([]byte, 16), []byte{0, 1, 7, 8, 9}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if table, ok := dnssec.ParseTable(data); ok && !bytes.HasSuffix(data, table.Signature(1<<len(table.Hashes)-1)) {
			t.Error("the last signature does not end the table")
		}
	})
}

// Renewals are spread, and a signature always outlives the copies of the zone. So is a new key.
func TestRenewalsAreSpread(t *testing.T) {
	suite.Slow(t)
	const names, expire = 600, 14 * day
	text := strings.Replace(base, "604800", "14d", 1) + hosts(names)
	r := dnssec.Request{Zone: zoneOf(t, text), Afresh: true, Keys: dnssectest.Keys(dnssec.Ed25519, 1), Now: start}
	r.Zone, _, _ = dnssec.Sign(t.Context(), r)
	r.Afresh = false
	step := func() (again time.Duration) {
		if r.Renew, again = dnssec.Due(r.Zone, r.Keys, r.Now); len(r.Renew) > names/2 {
			t.Fatalf("%d names are renewed together on %v", len(r.Renew), r.Now)
		}
		r.Zone, _, _ = dnssec.Sign(t.Context(), r)
		return again
	}
	for ; r.Now.Before(start.Add(11 * day)); r.Now = r.Now.Add(4 * time.Hour) {
		if step(); len(r.Renew) > 0 && r.Now.Before(start.Add(7*day)) {
			t.Fatalf("renewed as early as %v", r.Now)
		}
		if left := dnssec.Inspect(r.Zone).Expires.Sub(r.Now); left < expire+day {
			t.Fatalf("only %v are left on %v", left, r.Now)
		}
	}
	old, next := r.Keys.Data, dnssectest.Key(dnssec.Ed25519, 2)
	r.Keys = &dnssec.Keys{DNSKEY: [][]byte{old.DNSKEY, next.DNSKEY}, Entry: []dnssec.Key{old, next}, Data: next}
	steps := 1
	for ; step() < time.Hour; steps++ {
	}
	if err := dnssectest.Validate(r.Zone, r.Now); err != nil || steps < 3 || dnssec.Inspect(r.Zone).Signatures[dnssec.Tag(old.DNSKEY)] != 0 {
		t.Errorf("after %d steps: %v, %+v", steps, err, dnssec.Inspect(r.Zone))
	}
}

func TestCheckClock(t *testing.T) {
	z, _ := signed(t, dnssec.Request{Zone: zoneOf(t, base), Afresh: true, Keys: dnssectest.Keys(dnssec.Ed25519, 1), Now: start})
	for since, ok := range map[time.Duration]bool{-2 * day: false, -time.Hour: true, 29 * day: true, 31 * day: false} {
		if err := dnssec.CheckClock(dnssec.SignedAt(z), start.Add(since)); (err == nil) != ok {
			t.Errorf("after %v: %v", since, err)
		}
	}
	if n := testing.AllocsPerRun(10, func() { dnssec.Managed(z) }); n != 0 {
		t.Errorf("Managed allocates %v times", n)
	}
}

func countUnsigned(z *zone.Zone) (n int) {
	for owner, s := range z.Each {
		if !dnssec.Generated(z, owner, s.Type) {
			n += s.Count()
		}
	}
	return n
}
