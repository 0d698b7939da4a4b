package send

import (
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

func noteLine(tags string) string {
	return `_alias._state.example. 0 TXT "v=found1; target=www.lb.test.; ` + tags + `"`
}

// hintedZone has a note as its ALIAS would get it, and the hints of the names that lead to that ALIAS.
func hintedZone(t *testing.T, serial uint32, note, hints string) *zone.Zone {
	return texts(t, serial,
		noteLine(note),
		"example. 60 A 192.0.2.2",
		"example. 60 HTTPS 1 . alpn=h2"+hints,
		"_8443._https.example. 60 HTTPS 1 ."+hints,
		"shop.example. 60 CNAME example.",
		"svc.example. 60 SVCB 1 SHOP.example."+hints,
		hostLine,
		"www.example. 60 HTTPS 1 . ipv4hint=192.0.2.1")
}

// Regression: the A records of an ALIAS lost a dead node at other software, but the hints kept it.
func TestHintsOfNarrowedAliasAreLeftOut(t *testing.T) {
	const (
		whole    = "addr=192.0.2.1; addr=192.0.2.2"
		bothUp   = whole + "; steered=www.lb.test.; in-service=192.0.2.1; in-service=192.0.2.2"
		oneDown  = whole + "; steered=www.lb.test.; in-service=192.0.2.2"
		hints    = " mandatory=ipv4hint ipv4hint=192.0.2.1,192.0.2.2"
		newHints = " ipv4hint=192.0.2.2"
	)
	type version struct{ note, written, sent string }
	build := func(serial uint32, v version) (ours, theirs *zone.Zone) {
		public := hintedZone(t, serial, v.note, v.sent)
		theirs, err := public.Apply(&zone.Changeset{Del: []wire.RR{record(t, noteLine(v.note))}})
		if err != nil {
			t.Fatal(err)
		}
		return withDigest(t, hintedZone(t, serial, v.note, v.written)), withDigest(t, theirs)
	}
	for name, c := range map[string]struct {
		from, to version
		kind     Kind
	}{
		"a node fails":     {version{bothUp, hints, ""}, version{oneDown, hints, ""}, Changes},
		"never narrowed":   {version{whole, hints, hints}, version{whole, newHints, newHints}, Changes},
		"narrowing begins": {version{whole, hints, hints}, version{bothUp, hints, ""}, Whole},
		"narrowing ends":   {version{bothUp, hints, ""}, version{whole, hints, hints}, Whole},
		"hints are edited": {version{bothUp, hints, ""}, version{bothUp, newHints, ""}, Whole},
	} {
		t.Run(name, func(t *testing.T) {
			from, had := build(1, c.from)
			to, want := build(2, c.to)
			s := newSender(journalOf(from, to))
			r := transfer(t, s, to, asked{typ: dns.TypeIXFR, serial: 1, plain: true})
			got, err := r.apply(set(had, false))
			if err != nil || r.out.Kind != c.kind {
				t.Fatalf("got %+v and %v, want %s", r.out, err, c.kind)
			}
			same(t, got, set(want, false))

			r = transfer(t, s, to, asked{typ: dns.TypeIXFR, serial: 1})
			if got, err = r.apply(set(from, false)); err != nil {
				t.Fatal(err)
			}
			same(t, got, set(to, false)) // geodns steers the hints itself
		})
	}
}
