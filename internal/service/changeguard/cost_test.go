package changeguard

import (
	"fmt"
	"strings"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

func parse(t *testing.T, records string) *zone.Zone {
	const head = "$TTL 60\n@ SOA ns h 1 3600 600 604800 60\n@ NS ns\n"
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(head+records), zonefile.Options{Origin: []byte("\x07example\x00")},
		func(rr *wire.RR, _ zonefile.Pos) error {
			b.Add(rr)
			return nil
		}, func(f zonefile.Finding) { t.Errorf("cannot parse the zone: %v", f) })
	z, problems := b.Finish()
	if err != nil || z == nil {
		t.Fatalf("cannot build the zone: %v, %v", err, problems)
	}
	return z
}

// The first update after a start or an edit reads the whole zone, but parses a repeated policy only once.
func TestTallyParsesPolicyOnce(t *testing.T) {
	const names = 2000
	var text strings.Builder
	for i := range names {
		fmt.Fprintf(&text, "h%d A 192.0.2.1\nh%[1]d._steer TXT \"v=steer2; policy=failover; order=lon,nyc; check=none\"\n", i)
	}
	for _, owner := range []string{"one", "other"} {
		fmt.Fprintf(&text, "%s._steer TXT \"v=steer2; policy=all; with=sites.example.; check=none\"\n", owner)
	}
	z := parse(t, text.String())
	var read *tally
	if allocations := testing.AllocsPerRun(1, func() { read = newTally(z, nil) }); allocations > names*4 {
		t.Errorf("reading %d steered names takes %.0f allocations, want at most 4 for each", names, allocations)
	}
	if owners := read.pointers.to[declarationsOf([]byte("\x05sites\x07example\x00"))]; len(owners) != 2 {
		t.Errorf("the with= zone is used by %v, want both names that have the policy", owners)
	}
}

// Regression: each update that added a policy examined all MX records of its zone.
func TestOnlySomePoliciesConcernAllMail(t *testing.T) {
	const records = "shop MX 10 mx\nmx A 192.0.2.1\n"
	for tags, want := range map[string]int{"": 0, "empty=all": 0, "empty=none": 1, "empty=sorry.example.": 1, "cname=lon:mx.test.": 1, "pool=a": 1} {
		p := &publish.Proposal{Kind: publish.KindUpdate}
		p.Before.Zone = parse(t, records)
		p.After.Zone = parse(t, records+`mx._steer TXT "v=steer2; policy=all; check=none; `+tags+`"`+"\n")
		if got := newTally(p.Before.Zone, nil).scope(p, reachOf(p.Before.Zone, p.After.Zone, changedNames(p))).Mail; len(got) != want {
			t.Errorf("a policy with %q concerns the mail of %q, want that of %d names", tags, got, want)
		}
	}
}
