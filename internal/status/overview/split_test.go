package overview

import (
	"testing"
	"time"

	"geodns/internal/control"
)

// Regression: no headline said that a failover sent its clients to two steps at once.
func TestFailoverWithSplitFamilies(t *testing.T) {
	const crossed = "10.1.0.1 fd00:2::1"
	for _, tt := range []struct{ tags, down, want string }{
		{"order=a,b", crossed, "db.example sends IPv4 clients to b, and IPv6 clients to a."},
		{"order=a,b", "fd00:1::1 10.2.0.1", "db.example sends IPv4 clients to a, and IPv6 clients to b."},
		{"order=a,b", "10.1.0.1", ""},
		{"order=a,b", "fd00:1::1 fd00:2::1", ""},
		{"order=a,b; failback=manual", crossed, ""},
		{"order=10.1.0.1,10.2.0.1,fd00:1::1,fd00:2::1", crossed, ""}, // each family has its own order
	} {
		o := scene{records: dualSites + "policy=failover; " + tt.tags + "\"\n", after: time.Hour, edit: func(in *Input) {
			failing(in, tt.down)
			activateSecondStep(in)
		}}.overview(t)
		got := ""
		for _, x := range where(o.Incidents, func(x control.Incident) bool { return x.Kind == "failover-split" && x.Cause == "" }) {
			got += x.Headline
		}
		if got != tt.want {
			t.Errorf("%s without %s: got the headline %q, want %q", tt.tags, tt.down, got, tt.want)
		}
	}
}
