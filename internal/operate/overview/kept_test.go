package overview

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/operate/handout"
)

// In both zones, mx1 is in London, and some senders cannot do without it.
const (
	twoMX     = "@ MX 10 mx1\n@ MX 20 mx2\nmx1 A 10.0.1.25\n"
	forwards  = twoMX + "mx2 A 10.0.2.25\n_steer TXT \"v=steer1; type=MX; check=web; backup=forwards\"\n"
	onlyIPv4  = twoMX + "mx2 AAAA 2001:db8::25\n_steer TXT \"v=steer1; type=MX; check=web\"\n"
	mx1IsKept = "mx1.example stays in the answers for example, because some clients have no better host."
)

// Regression: the status said that no users were sent to an MX host that was still in the answer.
func TestKeptHostIsNotCalledRemoved(t *testing.T) {
	falseClaims := []string{
		"Stopped sending", "Took it out", "Moved its traffic", "Other nodes serve", "Users are served",
		"New answers are good", "Not any more", "No recent answer", "Yes, since",
	}
	for zone, records := range map[string]string{"forwards": forwards, "IPv4": onlyIPv4} {
		for _, sc := range []scene{
			{name: "node down", down: "10.0.1.25"},
			{name: "site down", down: "10.0.1."},
			{name: "drained", drained: "lon"},
			{name: "drained and down", drained: "lon", down: "10.0.1."},
		} {
			for _, sc.after = range []time.Duration{time.Minute, time.Hour} {
				sc.records = records
				got := fmt.Sprint(sc.overview(t).Incidents)
				isFalse := slices.ContainsFunc(falseClaims, func(claim string) bool { return strings.Contains(got, claim) })
				if isFalse || !strings.Contains(got, mx1IsKept) {
					t.Errorf("%s, %s for %s: got %s\nwant %q, and none of %q", zone, sc.name, sc.after, got, mx1IsKept, falseClaims)
				}
			}
		}
	}
}

func TestKeptHostConcernsOnlyItsNode(t *testing.T) {
	o := scene{records: onlyIPv4, down: "10.0.1.25", drained: "nyc", after: time.Hour}.overview(t)
	i := slices.IndexFunc(o.Incidents, func(x control.Incident) bool { return x.Kind == kindDrain })
	if got := o.Incidents[i].Answer(control.SwitchOffQuestion); !strings.HasPrefix(got.Short, "Yes") {
		t.Errorf("for New York, got %q, want a yes", got.Short+" "+got.Long)
	}
}

func TestSwitchOffOfKeptHostHasCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := SwitchOff(scene{records: forwards, drained: "lon", after: time.Hour}.input(t), "", "lon")
		if !got.Safe || !strings.Contains(got.Condition, mx1IsKept) {
			t.Errorf("got %+v, want it safe, on a condition that names mx1", got)
		}
	})
}

// A kept host can be live, if it is flaky. Counted twice, it would hide a dead host in a secondary's answer.
func TestLiveKeptHostCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := scene{records: onlyIPv4 + "@ MX 30 mx3\nmx3 A 10.0.2.25\n", down: "10.0.2.25", after: time.Hour}.input(t)
		in.Secondaries = func([]byte) []netip.AddrPort { return []netip.AddrPort{simPeer()} }
		in.Ask = func(context.Context, netip.AddrPort, netip.Addr, string, wire.Type) (handout.Reply, error) {
			return handout.Reply{Records: 3}, nil
		}
		s := newSurvey(in)
		dead := s.byAddr[netip.MustParseAddr("10.0.2.25")]
		dead.names[0].census.Kept = []string{"mx1.example."}
		if got := s.exposure([]*node{dead}).elsewhere; !strings.Contains(got, "still points") {
			t.Errorf("got %q, want a secondary that still points to mx3", got)
		}
	})
}
