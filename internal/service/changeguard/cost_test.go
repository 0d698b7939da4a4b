package changeguard

import (
	"fmt"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// The first update after a start or an edit reads the whole zone, but parses a repeated policy only once.
func TestTallyParsesPolicyOnce(t *testing.T) {
	const names = 2000
	var text strings.Builder
	text.WriteString("$TTL 60\n@ SOA ns h 1 3600 600 604800 60\n@ NS ns\n")
	for i := range names {
		fmt.Fprintf(&text, "h%d A 192.0.2.1\nh%[1]d._steer TXT \"v=steer2; policy=failover; order=lon,nyc; check=none\"\n", i)
	}
	for _, owner := range []string{"one", "other"} {
		fmt.Fprintf(&text, "%s._steer TXT \"v=steer2; policy=all; with=sites.example.; check=none\"\n", owner)
	}
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text.String()), zonefile.Options{Origin: []byte("\x07example\x00")},
		func(rr *wire.RR, _ zonefile.Pos) error {
			b.Add(rr)
			return nil
		}, func(f zonefile.Finding) { t.Errorf("cannot parse the zone: %v", f) })
	z, problems := b.Finish()
	if err != nil || z == nil {
		t.Fatalf("cannot build the zone: %v, %v", err, problems)
	}
	var read *tally
	if allocations := testing.AllocsPerRun(1, func() { read = newTally(z, nil) }); allocations > names*4 {
		t.Errorf("reading %d steered names takes %.0f allocations, want at most 4 for each", names, allocations)
	}
	if owners := read.pointers.to[declarationsOf([]byte("\x05sites\x07example\x00"))]; len(owners) != 2 {
		t.Errorf("the with= zone is used by %v, want both names that have the policy", owners)
	}
}
