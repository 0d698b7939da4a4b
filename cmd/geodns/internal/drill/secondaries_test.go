package drill

import (
	"net/netip"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
)

func TestPlanSaysWhatItKnowsOfSecondaries(t *testing.T) {
	provider := netip.MustParseAddrPort("203.0.113.80:53")
	for _, tt := range []struct {
		transfer drill.Transfer
		want     []string
	}{
		{drill.Transfer{Seconds: 39, Secondary: provider}, []string{"note: the slowest outside secondary is 203.0.113.80:53: the plan allows 39"}},
		{drill.Transfer{Seconds: 2, Assumed: true}, []string{"note: the plan assumes that outside secondaries obey NOTIFY"}},
		{drill.Transfer{Secondary: provider, Doubt: drill.IgnoresNotify}, []string{
			"! a.example., b.example.: no time is promised, because the secondary 203.0.113.80:53 seems to ignore NOTIFY",
			"except for the names marked ! above",
			"2 names with an ALIAS may stay at the site",
		}},
	} {
		p := &drill.Plan{Site: "lon", Worst: drill.Converge{Name: "www.example. A", Server: 4, TTL: 30, Total: 34}}
		for _, name := range []string{"a.example.", "b.example."} {
			p.Followers = append(p.Followers, drill.Follower{Name: name, Type: "A", Transfer: tt.transfer})
		}
		var text strings.Builder
		planText(term.NewPrinter(&text), p, unabridged)
		for _, want := range tt.want {
			if !strings.Contains(text.String(), want) {
				t.Errorf("with %+v, the plan is\n%s\nwant %q", tt.transfer, &text, want)
			}
		}
	}
}
