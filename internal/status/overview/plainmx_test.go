package overview

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const (
	// mx1 is in London, and mx2 in New York.
	steeredMail = twoMX + "mx2 A 10.0.2.25\n_steer TXT \"v=steer2; type=MX; check=web; backup=delivers\"\n"
	shopAtMX1   = steeredMail + "shop MX 10 mx1\n"

	shopIsStuck   = "shop.example MX is not steered and still points there."
	shopFallsBack = "shop.example MX is not steered, but senders also try the other mail servers."
)

// Regression: a name with unsteered MX records was reported as if its web site were down, and drain --wait timed out.
func TestUnsteeredMX(t *testing.T) {
	for _, tt := range []struct{ name, records, down, want string }{
		{"another site", "shop MX 10 mx2\n", "", shopFallsBack},
		{"a host in another zone", "shop MX 20 mx.test.\n", "", shopFallsBack},
		{"no other host", "", "", shopIsStuck},
		{"the same site", "shop MX 20 mx3\nmx3 A 10.0.1.26\n@ MX 30 mx3\n", "", shopIsStuck},
		{"a host without addresses", "shop MX 20 mx3\n", "", shopIsStuck},
		{"a host without IPv4", "shop MX 20 mx3\nmx3 AAAA 2001:db8::26\n", "", shopIsStuck},
		{"a host that is down", "shop MX 10 mx2\n@ MX 30 mx3\nmx3 A 10.0.2.36\n", "10.0.2.25", shopIsStuck},
	} {
		synctest.Test(t, func(t *testing.T) {
			sc := scene{records: shopAtMX1 + tt.records, down: tt.down, drained: "lon", after: time.Hour}
			got := SwitchOff(sc.input(t), "", "lon")
			safe := tt.want == shopFallsBack
			if got.Safe != safe || !strings.Contains(got.Why, tt.want) || safe && got.Condition != got.Why {
				t.Errorf("%s: got %+v, want safe=%t, because %s", tt.name, got, safe, tt.want)
			}
		})
	}
}

func TestUnsteeredMXInOutage(t *testing.T) {
	for records, want := range map[string][2]string{
		shopAtMX1:                      {"Only those of unsteered names.", shopIsStuck},
		shopAtMX1 + "shop MX 10 mx2\n": {"Users are served from New York.", shopFallsBack},
	} {
		got := fmt.Sprint(scene{records: records, down: "10.0.1.", after: time.Hour}.overview(t).Incidents)
		if !strings.Contains(got, want[0]) || !strings.Contains(got, want[1]) {
			t.Errorf("got %s\nwant %q", got, want)
		}
	}
}
