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
	"geodns/internal/steer/snapshot"
)

// Two zones are added to a running server. The second comes after the first probe of their node has timed out.
func TestFirstProbeOfAddedZonesMovesNothing(t *testing.T) {
	for _, failback := range []string{"10m", "manual"} {
		synctest.Test(t, func(t *testing.T) {
			var probes atomic.Int32
			c := &cluster{}
			c.override = func(ctx context.Context, k monitor.Key, _ *steertxt.Check) (probe.Result, bool) {
				fails := k.Addr == c.first && probes.Add(1) < 4
				if fails {
					<-ctx.Done()
				}
				return probe.Result{Reason: "timeout", Silent: true}, fails
			}
			c.start(t, 0, slog.New(slog.DiscardHandler))
			c.mon.AwaitFirstResults(t.Context(), 0)
			for _, apex := range []string{"a.example.", "b.example."} {
				s := snapshot.Steered(programOf(t, apex, `www A 192.0.2.1
www A 192.0.2.2
web._check TXT "v=check2; type=tcp; port=80; every=5s; timeout=2s; fall=4"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; check=web; failback=`+failback+`"
`))
				s.Steering.Slots = c.mon.Bind(s.Steering.Program, nil)
				c.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
				synctest.Sleep(2500 * time.Millisecond)
				c.wantAnswer(t, "failback="+failback+", while the first node fails", "[192.0.2.2]")
			}
			synctest.Sleep(30 * time.Second)
			steps := activeSteps(c)
			if got, want := fmt.Sprintln(steps[0].Step, steps[1].Step), "192.0.2.1 192.0.2.1\n"; got != want {
				t.Errorf("failback=%s: the active steps are %q, want %q", failback, got, want)
			}
		})
	}
}
