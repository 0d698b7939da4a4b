package zonemd

import (
	"bytes"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/zonegen"
)

// records reads the records of a master file.
func records(t testing.TB, text, origin string) (list []wire.RR) {
	t.Helper()
	apex, err := zonefile.ParseNameLower(origin, []byte{0})
	if err != nil {
		t.Fatal(err)
	}
	_, err = zonefile.Parse(strings.NewReader(text), zonefile.Options{File: "test.zone", Origin: apex}, func(rr *wire.RR, _ zonefile.Pos) error {
		list = append(list, wire.RR{Owner: bytes.Clone(rr.Owner), Type: rr.Type, TTL: rr.TTL, Data: bytes.Clone(rr.Data)})
		return nil
	}, func(f zonefile.Finding) {
		if f.Severity == zonefile.Error {
			t.Errorf("parsing the zone: %v", f)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// compile builds a zone from records. It skips out-of-zone records and fails the test on any other
// error.
func compile(t testing.TB, list []wire.RR) *zone.Zone {
	t.Helper()
	b := zone.NewBuilder()
	for i := range list {
		if p := b.Add(&list[i]); p != nil && !p.Warning && p.Rule != "out-of-zone" {
			t.Fatalf("adding a record at %s: %v", wire.NameString(list[i].Owner), p)
		}
	}
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("building the zone: %v", problems)
	}
	return z
}

func load(t testing.TB, text, origin string) *zone.Zone {
	t.Helper()
	return compile(t, records(t, text, origin))
}

func file(t testing.TB, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// vectors are the zones of RFC 8976 appendix A.
var vectors = []struct{ file, origin string }{
	{"testdata/a1.zone", "example."},
	{"testdata/a2.zone", "example."},
	{"testdata/a3.zone", "example."},
	{"testdata/a4.zone", "uri.arpa."},
	{"testdata/a5.zone", "root-servers.net."},
}

// published returns the digests at a zone's apex, by hash algorithm.
func published(z *zone.Zone) map[uint8][]byte {
	set, _ := z.ApexNode().Set(Type)
	m := map[uint8][]byte{}
	for _, d := range parseSet(set.Records) {
		if unsupported(d.scheme, d.algorithm) == "" {
			m[d.algorithm] = d.sum
		}
	}
	return m
}

func TestVectors(t *testing.T) {
	digests := 0
	for _, v := range vectors {
		z := load(t, file(t, v.file), v.origin)
		if r := Verify(z); r.Status != OK {
			t.Errorf("%s: Verify = %s (%s), want ok", v.file, r.Status, r.Text)
		}
		for algorithm, want := range published(z) {
			got, err := Digest(z, SchemeSimple, algorithm)
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s, hash %d: %x, %v; want %x", v.file, algorithm, got, err, want)
			}
			digests++
		}
	}
	if digests != 6 {
		t.Errorf("%d digests compared; the RFC has 6", digests)
	}
}

// Record reproduces the RFC's ZONEMD for each test vector, regardless of any existing ZONEMD.
func TestRecord(t *testing.T) {
	for _, v := range vectors {
		all := records(t, file(t, v.file), v.origin)
		full := compile(t, all)
		bare := compile(t, without(all, func(r *wire.RR) bool {
			return bytes.Equal(r.Owner, full.Apex()) && (r.Type == Type || wire.Covered(r.Type, r.Data) == Type)
		}))
		for algorithm, want := range published(full) {
			rr, err := Record(bare, algorithm)
			if err != nil {
				t.Fatal(err)
			}
			got := parseSet(wire.AppendRecord(nil, rr.Data))
			if len(got) != 1 || got[0].serial != full.Serial() || got[0].scheme != SchemeSimple || got[0].algorithm != algorithm || !bytes.Equal(got[0].sum, want) {
				t.Errorf("%s: Record has the data %x, want the zone's serial and the digest %x", v.file, rr.Data, want)
			}
			soa, _ := full.ApexNode().Set(wire.TypeSOA)
			if rr.Type != 63 || rr.TTL != soa.TTL || !bytes.Equal(rr.Owner, full.Apex()) {
				t.Errorf("%s: Record = %+v, want type 63 at the apex, with the SOA's TTL", v.file, rr)
			}
			next, err := bare.Apply(&zone.Changeset{Add: []wire.RR{rr}})
			if err != nil {
				t.Fatal(err)
			}
			if r := Verify(next); r.Status != OK {
				t.Errorf("%s: Verify = %s (%s), want ok", v.file, r.Status, r.Text)
			}
		}
	}
}

func without(list []wire.RR, drop func(*wire.RR) bool) (out []wire.RR) {
	for i := range list {
		if !drop(&list[i]) {
			out = append(out, list[i])
		}
	}
	return out
}

func TestDigestRefuses(t *testing.T) {
	z := load(t, file(t, "testdata/a1.zone"), "example.")
	for _, c := range []struct {
		scheme, algorithm uint8
		want              string
	}{{2, 1, "scheme 2"}, {1, 0, "hash algorithm 0"}, {1, 240, "hash algorithm 240"}} {
		_, err := Digest(z, c.scheme, c.algorithm)
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "example.") {
			t.Errorf("Digest with scheme %d and algorithm %d = %v, want an error that names the zone and %s", c.scheme, c.algorithm, err, c.want)
		}
	}
	if _, err := Record(z, 3); err == nil {
		t.Error("Record accepted hash algorithm 3, want an error")
	}
}

// TestVerify uses the zone from RFC 8976 A.1 with various ZONEMD records.
func TestVerify(t *testing.T) {
	const (
		right = "c68090d90a7aed716bc459f9340e3d7c1370d4d24b7e2fc3a1ddc0b9a87153b9a9713b3c9ae5cc27777f98b8e730044c"
		wrong = "c68090d90a7aed716bc459f9340e3d7c1370d4d24b7e2fc3a1ddc0b9a87153b9a9713b3c9ae5cc27777f98b8e730044d"
		base  = "@ 86400 SOA ns1 admin 2018031900 1800 900 604800 86400\n@ 86400 NS ns1\n@ 86400 NS ns2\nns1 3600 A 203.0.113.63\nns2 3600 AAAA 2001:db8::63\n"
	)
	short := `@ ZONEMD \# 17 78499d3c 01 01 ` + strings.Repeat("00", 11)
	tests := []struct {
		name, records string
		want          Status
		text          string
	}{
		{"none", "", None, "no ZONEMD"},
		{"below the apex only", "ns1 ZONEMD 2018031900 1 1 " + right, None, "no ZONEMD"},
		{"right", "@ ZONEMD 2018031900 1 1 " + right, OK, "SHA-384"},
		{"wrong", "@ ZONEMD 2018031900 1 1 " + wrong, Mismatch, "SHA-384 digest"},
		{"older", "@ ZONEMD 2018031899 1 1 " + right, SerialMismatch, "serial 2018031899, but the SOA has 2018031900"},
		{"scheme", "@ ZONEMD 2018031900 2 1 " + right, Unsupported, "scheme 2"},
		{"hash", "@ ZONEMD 2018031900 1 240 " + right, Unsupported, "hash algorithm 240"},
		{"too short to be one", short, Mismatch, "shorter than 18 bytes"},
		{"too short for its hash", "@ ZONEMD 2018031900 1 1 " + right[:40], Mismatch, "20 bytes instead of 48"},
		{"longer than its hash", "@ ZONEMD 2018031900 1 1 " + right + "00", Mismatch, "49 bytes instead of 48"},
		{"that of the other hash", "@ ZONEMD 2018031900 1 2 " + right, Mismatch, "48 bytes instead of 64"},
		// RFC 8976 4: records with a duplicate scheme and hash are ignored.
		{"twice", "@ ZONEMD 2018031900 1 1 " + right + "\n@ ZONEMD 2018031900 1 1 " + wrong, Unsupported, "2 ZONEMD records have scheme 1 and hash algorithm 1"},
		{"right, and unknown", "@ ZONEMD 2018031900 9 9 " + right + "\n@ ZONEMD 2018031900 1 1 " + right, OK, "SHA-384"},
		{"right, and short", short + "\n@ ZONEMD 2018031900 1 2 " + wrong + "\n@ ZONEMD 2018031900 1 1 " + right, OK, "SHA-384"},
		{"older, and unknown", "@ ZONEMD 2018031900 9 9 " + right + "\n@ ZONEMD 1 1 1 " + right, SerialMismatch, "serial 1,"},
		{"older, and wrong", "@ ZONEMD 2018031900 1 1 " + wrong + "\n@ ZONEMD 1 1 2 " + right, Mismatch, "do not match"},
	}
	for _, tt := range tests {
		z := compile(t, quiet(t, base+tt.records+"\n"))
		r := Verify(z)
		if r.Status != tt.want || !strings.Contains(r.Text, tt.text) {
			t.Errorf("%s: %s: %s; want %s: ..%s..", tt.name, r.Status, r.Text, tt.want, tt.text)
		}
	}
}

// quiet parses records that may be deliberately invalid. It reads ZONEMD as an unknown type, so
// that the digest is not validated.
func quiet(t *testing.T, text string) []wire.RR {
	t.Helper()
	var out []string
	for _, line := range strings.Split(text, "\n") {
		f := strings.Fields(line)
		if len(f) == 6 && f[1] == "ZONEMD" {
			var data [6]byte
			for i, max := range []int{4, 1, 1} {
				n := number(t, f[2+i])
				for k := range max {
					data[[]int{0, 4, 5}[i]+k] = byte(n >> (8 * (max - 1 - k)))
				}
			}
			sum, err := hex.DecodeString(f[5])
			if err != nil {
				t.Fatal(err)
			}
			line = f[0] + ` TYPE63 \# ` + itoa(len(data)+len(sum)) + " " + hex.EncodeToString(data[:]) + f[5]
		}
		out = append(out, line)
	}
	return records(t, "$TTL 300\n"+strings.Join(out, "\n"), "example.")
}

// A root zone that was stripped of its signatures cannot match its digest, and the error must
// explain why. A recomputed digest does match.
func TestRootZone(t *testing.T) {
	suite.Slow(t)
	list := records(t, zonegen.Delegations(1), ".")
	z := compile(t, list)
	if r := Verify(z); r.Status != Mismatch || !strings.Contains(r.Text, "RRSIG records are missing") {
		t.Errorf("Verify without signatures = %s (%s), want a mismatch that names them", r.Status, r.Text)
	}
	for _, algorithm := range []uint8{SHA384, SHA512} {
		if got, want := digests(z, algorithm)[0], slowDigest(t, list, z.Apex(), algorithm); !bytes.Equal(got, want) {
			t.Errorf("hash %d: %x, want %x", algorithm, got, want)
		}
	}
	set, _ := z.ApexNode().Set(Type)
	old, _, _ := wire.NextRecord(set.Records)
	rr, err := Record(z, SHA384)
	if err != nil {
		t.Fatal(err)
	}
	c := &zone.Changeset{Del: []wire.RR{{Owner: z.Apex(), Type: Type, TTL: set.TTL, Data: old}}, Add: []wire.RR{rr}}
	next, err := z.Apply(c)
	if err != nil {
		t.Fatal(err)
	}
	if r := Verify(next); r.Status != OK {
		t.Errorf("Verify with a new digest = %s (%s), want ok", r.Status, r.Text)
	}
}
