package drill

import (
	"math"
	"net/netip"
	"slices"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/converge"
)

func TestPlanUsesTheDelaysOfSecondaries(t *testing.T) {
	const verdict = 0.95 // seconds
	provider, other := netip.MustParseAddrPort("203.0.113.80:53"), netip.MustParseAddrPort("203.0.113.81:53")
	atSite, member := netip.MustParseAddrPort("192.0.2.80:53"), netip.MustParseAddrPort("198.51.100.53:53")
	took := func(at netip.AddrPort, last, longest, lag time.Duration) Secondary {
		return Secondary{Delay: converge.Delay{Peer: at, Last: last * time.Second, Longest: longest * time.Second, Lag: lag * time.Second}}
	}
	refusing := func(s Secondary) Secondary { s.RefusesNotify = true; return s }
	silent := func(s Secondary) Secondary { s.Silent = true; return s }
	for _, tt := range []struct {
		name string
		seen []Secondary
		want Transfer
	}{
		{"not monitored here", nil, Transfer{Seconds: 2, Assumed: true}},
		{"no version yet", []Secondary{took(provider, 0, 0, 0)}, Transfer{Seconds: 2, Assumed: true}},
		{"quick", []Secondary{took(provider, 1, 1, 0)}, Transfer{Seconds: 2, Secondary: provider}},
		{"the slowest counts", []Secondary{took(other, 1, 1, 0), took(provider, 5, 39, 0)}, Transfer{Seconds: 39, Secondary: provider}},
		{"a version is on its way", []Secondary{took(provider, 30, 39, 20)}, Transfer{Seconds: 39, Secondary: provider}},
		{"behind", []Secondary{took(provider, 1, 1, 15)}, Transfer{Secondary: provider, Doubt: IsBehind}},
		{"polls", []Secondary{took(other, 1, 1, 0), took(provider, 900, 900, 0)}, Transfer{Secondary: provider, Doubt: IgnoresNotify}},
		{"refuses NOTIFY", []Secondary{refusing(took(provider, 20, 20, 0))}, Transfer{Secondary: provider, Doubt: IgnoresNotify}},
		{"obeys without an answer", []Secondary{refusing(took(provider, 1, 1, 0))}, Transfer{Seconds: 2, Secondary: provider}},
		{"silent", []Secondary{silent(took(provider, 1, 1, 0))}, Transfer{Secondary: provider, Doubt: IsSilent}},
		{"lost with the site", []Secondary{took(atSite, 900, 900, 0), took(provider, 1, 1, 0)}, Transfer{Seconds: 2, Secondary: provider}},
		{"a member steers", []Secondary{took(member, 900, 900, 0), took(provider, 1, 1, 0)}, Transfer{Seconds: 2, Secondary: provider}},
	} {
		o := options(t, publishLive(t, "www"), geography(t))
		o.Deployment = deploy("outside elsewhere")
		o.Deployment.Secondaries = func(wire.Domain) []Secondary { return slices.Clone(tt.seen) }
		p, err := Make(o)
		if err != nil || len(p.Followers) != 1 {
			t.Fatalf("%s: got %v and the plan %+v, want one follower", tt.name, err, p)
		}
		want := verdict + tt.want.Seconds
		if tt.want.Doubt != "" {
			want = 0
		}
		if f := p.Followers[0]; f.Transfer != tt.want || math.Abs(f.Converge.Server-want) > 0.01 {
			t.Errorf("%s: got %+v and %v seconds, want %+v and %v", tt.name, f.Transfer, f.Converge.Server, tt.want, want)
		}
	}
}
