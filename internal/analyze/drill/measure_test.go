package drill

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/steer/snapshot"
)

// loseSurvivors takes the other nodes of www and wide down after some time. It needs harmZone.
func (th *theatre) loseSurvivors(after time.Duration) {
	harmed := withFaults(*th.up, []string{"198.51.100.10", "198.51.100.21", "198.51.100.22"}, false)
	begin := time.Now()
	th.runner.server.Snapshot = func() *snapshot.Snapshot {
		if time.Since(begin) >= after && th.loss.Lost("192.0.2.10") {
			return harmed
		}
		return th.snapshot()
	}
}

// The deadline is 650 ms.
func TestHarmExcusesNoLateName(t *testing.T) {
	for _, tt := range []struct {
		what         string
		falls, fault time.Duration
		want         string
	}{
		{"left in time", 500 * time.Millisecond, 3 * time.Second, NotJudged},
		{"left late", time.Second, 3 * time.Second, Broken},
		{"never left", time.Hour, 3 * time.Second, Broken},
		{"had nowhere to go", time.Hour, 600 * time.Millisecond, NotJudged},
	} {
		synctest.Test(t, func(t *testing.T) {
			th := open(t, stageZone+harmZone)
			th.falls = tt.falls
			th.loseSurvivors(tt.fault)
			events, err := th.play(t.Context(), Order{For: time.Minute})
			r := reportOf(t, events)
			if got := of(t, r, "wide").Result; err != nil || got != tt.want || r.Harm == "" {
				t.Errorf("a name that %s is %s (harm %q, %v), want %s and harm", tt.what, got, r.Harm, err, tt.want)
			}
		})
	}
}

func TestHostsCountAsClientsChooseThem(t *testing.T) {
	const hosts = `a A 192.0.2.25
b A 198.51.100.25
equal MX 10 a
equal MX 10 b
equal._steer TXT "v=steer2; type=MX; check=web"
backup MX 20 a
backup MX 10 b
backup._steer TXT "v=steer2; type=MX; check=web"
weighted SRV 0 1 80 a
weighted SRV 0 3 80 b
weighted._steer TXT "v=steer2; type=SRV; check=web"
`
	synctest.Test(t, func(t *testing.T) {
		th := open(t, stageZone+hosts)
		th.falls = time.Hour
		events, err := th.play(t.Context(), Order{For: 30 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]float64{"equal": 0.5, "backup": 0, "weighted": 0.25} {
			counts := map[string]float64{}
			for _, a := range of(t, reportOf(t, events), name).During {
				counts[a.Site] = float64(a.N)
			}
			// With 1,200 draws or more, the margin is about seven standard deviations.
			if all := counts["lon"] + counts["nyc"]; all < 1200 || math.Abs(counts["lon"]/all-want) > 0.1 {
				t.Errorf("%s has the answers %v, want at least 1,200, and a share of %v for lon", name, counts, want)
			}
		}
	})
}

// Scripts that require this verdict of each name also drill a standby site.
func TestNameThatNeverUsedTheSiteHolds(t *testing.T) {
	const standby = `standby A 192.0.2.10
standby A 198.51.100.10
standby._steer TXT "v=steer2; policy=failover; order=nyc,lon; check=web"
`
	synctest.Test(t, func(t *testing.T) {
		events, err := open(t, stageZone+standby).play(t.Context(), Order{For: 2 * time.Second})
		r := reportOf(t, events)
		if got := of(t, r, "standby").Result; err != nil || got != Held || !r.OK() {
			t.Errorf("the verdict is %s (OK %t, %v), want %s, and a pass", got, r.OK(), err, Held)
		}
	})
}
