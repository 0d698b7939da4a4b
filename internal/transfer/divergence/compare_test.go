package divergence

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

func parseZone(t *testing.T, serial uint32, records string) *zone.Zone {
	b := zone.NewBuilder()
	text := fmt.Sprintf("$ORIGIN example.\n$TTL 60\n@ SOA ns h %d 3600 600 604800 60\n@ NS ns.example.net.\n%s\n", serial, records)
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}, func(f zonefile.Finding) { t.Errorf("%q: got the finding %v, want none", records, f) })
	z, problems := b.Finish()
	if z == nil || err != nil {
		t.Fatalf("%q: got %v and %v, want a zone", records, err, problems)
	}
	return z
}

func TestCompare(t *testing.T) {
	const host, policy = "www A 192.0.2.1\n", "www._steer TXT v=steer2\n"
	const aliased = "www._alias._state TXT \"v=found1; to=a.example.net.\"\nwww A 192.0.2.9"
	for _, c := range []struct {
		theirs, ours string
		want         Contents
	}{
		{"@ MX 10 mx.example.net.", "@ MX 10 MX.EXAMPLE.NET.", Identical},
		{"www HTTPS 0 cdn.example.net.", "WWW HTTPS 0 CDN.example.net.", Identical},
		{"www SVCB 1 cdn alpn=h2", "www SVCB 1 CDN alpn=h2", Identical},
		{"www SVCB 1 cdn alpn=h2", "www SVCB 1 cdn alpn=H2", Different},
		{host, host + policy, Identical},
		{"_acme-challenge.www TXT token", "", Equivalent},
		{"@ DNSKEY 257 3 13 AAAA\n@ NSEC www A\n@ TYPE65534 \\# 1 00", "", Equivalent},
		{policy + "lon._state TXT drained", policy, Equivalent},
		{host + "lon._state TXT drained", host + policy + "lon._state TXT drained", Identical},
		{host, aliased, Equivalent},
		{host, "", Different},
		{"", host, Different},
		{"www 30 A 192.0.2.1", host, Different},
		{"@ TXT a", "@ TXT A", Different},
		{host + policy, host, Different},
		{"_acme-challenge CNAME other.example.net.", "", Different},
	} {
		if got := Compare(parseZone(t, 1, c.theirs), parseZone(t, 1, c.ours), slices.Values([]*zone.Zone{})); got != c.want {
			t.Errorf("Compare(%q, %q) = %d, want %d", c.theirs, c.ours, got, c.want)
		}
	}
}

// A copy that was sent without the hints of an ALIAS has lost nothing.
func TestCopyWithoutHints(t *testing.T) {
	const note = `_alias._state TXT "v=found1; target=w.test.; addr=192.0.2.1; steered=w.test.; in-service=192.0.2.1"`
	ours := parseZone(t, 1, note+"\n@ A 192.0.2.1\n@ HTTPS 1 . alpn=h2 ipv4hint=192.0.2.1\n")
	for parameters, want := range map[string]Contents{"alpn=h2": Identical, "alpn=h3": Different} {
		theirs := parseZone(t, 1, "@ A 192.0.2.1\n@ HTTPS 1 . "+parameters+"\n")
		if got := Summarise(theirs, ours).CompareWith(ours); got != want {
			t.Errorf("a copy with %s has the contents %d, want %d", parameters, got, want)
		}
	}
}
