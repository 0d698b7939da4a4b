package send

import (
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
)

const (
	hostLine = "www.example. 60 A 192.0.2.1"
	siteLine = `lon._site.example. 60 TXT "v=site1"`
)

func withDigest(t *testing.T, z *zone.Zone) *zone.Zone {
	t.Helper()
	rr, err := zonemd.Record(z, zonemd.SHA384)
	if err == nil {
		z, err = z.Apply(&zone.Changeset{Add: []wire.RR{rr}})
	}
	if err != nil {
		t.Fatal(err)
	}
	return z
}

func journalOf(from, to *zone.Zone) *journal {
	c := zone.Diff(from, to)
	return &journal{changes: []Change{{From: from.Serial(), To: to.Serial(), Del: c.Del, Add: c.Add}}}
}

func TestDigestMatchesThePublicView(t *testing.T) {
	steered := func(serial uint32) *zone.Zone { return texts(t, serial, hostLine, siteLine) }
	public := func(serial uint32) *zone.Zone { return texts(t, serial, hostLine) }
	sealed := func(z *zone.Zone) *zone.Zone { return withDigest(t, z) }
	for _, c := range []struct {
		name                string
		from, to, had, want *zone.Zone
	}{
		{"a new version", sealed(steered(1)), sealed(steered(2)), sealed(public(1)), sealed(public(2))},
		{"steering begins", sealed(public(1)), sealed(steered(2)), sealed(public(1)), sealed(public(2))},
		{"steering ends", sealed(steered(1)), sealed(public(2)), sealed(public(1)), sealed(public(2))},
		{"the digest begins", steered(1), sealed(steered(2)), public(1), sealed(public(2))},
		{"the digest ends", sealed(steered(1)), steered(2), sealed(public(1)), public(2)},
	} {
		for maxHeld, kind := range map[int]Kind{maxHeld: Changes, 0: Whole} {
			s := newSender(journalOf(c.from, c.to))
			s.maxHeld = maxHeld
			r := transfer(t, s, c.to, asked{typ: dns.TypeIXFR, serial: 1, plain: true})
			got, err := r.apply(set(c.had, false))
			if err != nil || r.out.Kind != kind {
				t.Fatalf("%s: got %+v and %v, want %s", c.name, r.out, err, kind)
			}
			same(t, got, set(c.want, false))
		}
	}
}

func TestWrongDigestStaysWrong(t *testing.T) {
	damaged, err := withDigest(t, texts(t, 1, siteLine)).Apply(&zone.Changeset{Add: []wire.RR{record(t, hostLine)}})
	if err != nil {
		t.Fatal(err)
	}
	r := transfer(t, newSender(nil), damaged, asked{typ: dns.TypeAXFR, plain: true})
	if got := zonemd.Verify(compile(t, r.rrs[:len(r.rrs)-1])); got.Status != zonemd.Mismatch {
		t.Errorf("the public view of a damaged zone has the status %s, want a mismatch", got.Status)
	}
}

// The NSEC chain of a zone that is signed elsewhere needs the hidden names, so they come and go with the signatures.
func TestOtherSignerChangesTheView(t *testing.T) {
	signed := texts(t, 2, siteLine, "example. 60 NSEC lon._site.example. NS SOA RRSIG NSEC", "lon._site.example. 60 NSEC example. TXT RRSIG NSEC",
		"example. 300 RRSIG SOA 13 1 300 20300101000000 20200101000000 1 example. AAAA")
	for _, c := range [][2]*zone.Zone{{texts(t, 1, siteLine), signed}, {signed, texts(t, 3, siteLine)}} {
		from, to := c[0], c[1]
		r := transfer(t, newSender(journalOf(from, to)), to, asked{typ: dns.TypeIXFR, serial: from.Serial(), plain: true})
		hasSite := slices.ContainsFunc(r.rrs, func(rr wire.RR) bool { return strings.Contains(string(rr.Data), "v=site1") })
		if r.out.Kind != Whole || hasSite != (to == signed) {
			t.Errorf("the transfer of serial %d has %s, want the whole zone, with the site only if it is signed", to.Serial(), list(r))
		}
	}
}
