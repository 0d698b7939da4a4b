package conditions

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/steer/monitor"
)

const flakyEvery = 10 * time.Second

// withFlakyStandby runs a test on failovers whose standby fails every second probe. It is up in some of them.
// In the others an outage has marked it down, and it never passes rise= probes in a row.
func withFlakyStandby(t *testing.T, test func(*testing.T, *cluster)) {
	for n := range 8 {
		failback, flaky, down := []string{"10m", "manual"}[n&1], []string{"", "; flaky=out"}[n>>1&1], n&4 != 0
		t.Run(fmt.Sprintf("failback=%s%s, down: %t", failback, flaky, down), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var probes atomic.Int32
				c := &cluster{}
				c.override = func(_ context.Context, k monitor.Key, _ *steertxt.Check) (probe.Result, bool) {
					return probe.Result{}, k.Addr != c.first && probes.Add(1)%2 == 0
				}
				c.cutOff.Store(down)
				c.start(t, 0, slog.New(slog.DiscardHandler))
				c.serve(t, fmt.Sprintf(`web._check TXT "v=check2; type=tcp; port=80; every=%v; fall=3; rise=2%s"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; check=web; failback=%s"
`, flakyEvery, flaky, failback))
				synctest.Sleep(flakyEvery)
				c.cutOff.Store(false)
				synctest.Sleep(20 * flakyEvery)
				test(t, c)
			})
		})
	}
}

func TestDeadStepIsLeftForFlakyOne(t *testing.T) {
	withFlakyStandby(t, func(t *testing.T, c *cluster) {
		c.dead.Store(true)
		synctest.Sleep(12 * flakyEvery)
		c.wantAnswer(t, "after the active step died", "[192.0.2.2]")
	})
}

func TestCommonOutageDoesNotMoveToFlakyStep(t *testing.T) {
	for _, probes := range []time.Duration{4, 12} {
		withFlakyStandby(t, func(t *testing.T, c *cluster) {
			for _, dead := range []bool{true, false} {
				c.dead.Store(dead)
				c.cutOff.Store(dead)
				synctest.Sleep(probes * flakyEvery)
				c.wantAnswer(t, fmt.Sprintf("%d probes after both steps became dead: %t", probes, dead), "[192.0.2.1]")
			}
		})
	}
}
