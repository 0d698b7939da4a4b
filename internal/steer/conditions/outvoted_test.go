package conditions

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
)

// The deciding server reaches the active step throughout, and two other sites report on it.
func TestManualFailoverLeavesOutvotedStep(t *testing.T) {
	const up, down, silent = health.Up, health.Down, health.Unknown
	type report struct {
		state health.State
		lasts time.Duration
	}
	for name, test := range map[string]struct {
		reports []report
		want    string
	}{
		"only its own site can reach it":          {[]report{{up, time.Minute}, {down, 2500 * time.Millisecond}}, "[192.0.2.2]"},
		"the same, since before the fleet met":    {[]report{{silent, time.Minute}, {down, 3 * time.Minute}}, "[192.0.2.2]"},
		"the others recover after a partition":    {[]report{{up, time.Minute}, {silent, time.Minute}, {down, 160 * time.Second}, {up, time.Hour}}, "[192.0.2.1]"},
		"a partition is too short to be detected": {[]report{{up, time.Minute}, {down, 1500 * time.Millisecond}, {up, time.Minute}}, "[192.0.2.1]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{}
			c.start(t, 0, slog.New(slog.DiscardHandler))
			c.mon.EnableVoting(false)
			c.serve(t, `web._check TXT "v=check2; type=tcp; port=80; every=5s; timeout=2s; rise=2"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual; check=web"
`)
			for _, r := range test.reports {
				one := health.Count{}.With(r.state)
				c.mon.SetTallies([]health.TargetID{c.mon.Target(0).ID}, []health.Tally{health.Tally{}.WithSite(one, false).WithSite(one, false)})
				synctest.Sleep(r.lasts)
			}
			if got := fmt.Sprint(c.answers()); got != test.want {
				t.Errorf("%s: the answer is %s, want %s", name, got, test.want)
			}
		})
	}
}

// For a while, no packet leaves the site of the deciding server and the active step. The server still hears
// the others, who need longer than it does to see the repair.
func TestManualFailoverStaysAfterOneWayPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{}
		c.start(t, 0, slog.New(slog.DiscardHandler))
		c.mon.EnableVoting(false)
		c.serve(t, `web._check TXT "v=check2; type=tcp; port=80; every=10s; timeout=2s; rise=3"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual; check=web"
`)
		report := func(active health.State, cutOff bool, lasts time.Duration) {
			tally := func(s health.State) health.Tally {
				one := health.Count{}.With(s)
				all := health.Tally{}.WithSite(one, false).WithSite(one, false)
				all.OneWay = cutOff && s == health.Down
				return all
			}
			c.cutOff.Store(cutOff)
			c.mon.SetTallies([]health.TargetID{c.mon.Target(0).ID, c.mon.Target(1).ID}, []health.Tally{tally(active), tally(health.Up)})
			synctest.Sleep(lasts)
		}
		report(health.Up, false, time.Minute)
		report(health.Up, true, 25*time.Second)
		report(health.Down, true, 10*time.Minute)
		report(health.Down, false, 11*time.Second)
		c.ApplyVerdicts() // a node with a faster check has recovered
		synctest.Sleep(19 * time.Second)
		report(health.Up, false, time.Minute)
		if got := fmt.Sprint(c.answers()); got != "[192.0.2.1]" {
			t.Errorf("the failover moved to %s when the partition ended", got)
		}
	})
}
