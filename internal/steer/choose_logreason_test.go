package steer_test

import (
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// pairedSites lacks the last tags of its policy, and the closing quote.
const pairedSites = `www A 192.0.2.1
www A 192.0.2.2
www A 198.51.100.1
www AAAA 2001:db8:1::1
www AAAA 2001:db8:2::1
lon._site TXT "v=site1; net=192.0.2.0/24; net=2001:db8:1::/48"
nyc._site TXT "v=site1; net=198.51.100.0/24; net=2001:db8:2::/48"
web._check TXT "v=check2; type=tcp; port=80"
www._steer TXT "v=steer2; check=web; `

// reasonsOf returns the query log's reason for an answer from pairedSites, and its summary.
func reasonsOf(t *testing.T, tags string, f steer.Family, down string) (reason, summary string) {
	t.Helper()
	b, v := bound(t, pairedSites+tags+"\"\n", strings.Fields(down)...)
	in := &steer.Inputs{LiveProgram: b, Verdicts: v, NoClient: true}
	r := b.Rules()[0]
	c := steer.NewChooser()
	res := c.Address(in, r, f, nil)
	return string(c.AppendReason(nil, in, r, typeOf(f), &res)), report.Summary(b.Program, r, typeOf(f), &res)
}

// Regression: a pair of addresses was skipped with "no-record" for AAAA, because its first part is an IPv4 address.
func TestReasonForSkippedPair(t *testing.T) {
	const tags = "policy=failover; order=192.0.2.1+2001:db8:1::1,198.51.100.1+2001:db8:2::1"
	const want = "skipped=192.0.2.1+2001:db8:1::1:down "
	for _, down := range []string{"192.0.2.1", "2001:db8:1::1"} {
		for _, f := range []steer.Family{steer.V4, steer.V6} {
			if got, _ := reasonsOf(t, tags, f, down); !strings.Contains(got, want) {
				t.Errorf("%s without %s: got %q, want %q in it", wire.TypeString(typeOf(f)), down, got, want)
			}
		}
	}
}

// Regression: the summary said "below-floor" of a policy without floor=. Programs read the log's keyword, so that stays.
func TestSummaryNamesOnlyConfiguredFloor(t *testing.T) {
	for _, tt := range []struct{ tags, down, want string }{
		{"policy=failover; order=lon,nyc", "2001:db8:1::1 2001:db8:2::1", ": live in only one address family"},
		{"floor=2", "192.0.2.1 198.51.100.1", ": below-floor"},
	} {
		reason, summary := reasonsOf(t, tt.tags, steer.V4, tt.down)
		if !strings.Contains(summary, tt.want) || !strings.Contains(reason, "stage=below-floor") {
			t.Errorf("%s: got the summary %q and the reason %q, want %q and stage=below-floor", tt.tags, summary, reason, tt.want)
		}
	}
}
