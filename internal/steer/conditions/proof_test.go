package conditions

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/report"
)

func (c *cluster) wantAnswer(t *testing.T, when, want string) {
	t.Helper()
	if got := fmt.Sprint(c.answers()); got != want {
		t.Errorf("%s: the answer is %s, want %s", when, got, want)
	}
}

// The active site has a second node, which is drained and works. That must not turn a failure into a drain.
func TestDrainedNodeDoesNotWaiveProof(t *testing.T) {
	for _, failback := range []string{"10m", "manual"} {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{}
			c.override = func(_ context.Context, k monitor.Key, _ *steertxt.Check) (probe.Result, bool) {
				return probe.Result{OK: true}, k.Addr == netip.MustParseAddr("192.0.2.3")
			}
			c.start(t, 0, slog.New(slog.DiscardHandler))
			c.serve(t, `www A 192.0.2.3
lon._site TXT "v=site1; net=192.0.2.1/32; net=192.0.2.3/32"
spare._node TXT "v=node2; addr=192.0.2.3; drain=yes"
web._check TXT "v=check2; type=tcp; port=80; every=1s; fall=6"
www._steer TXT "v=steer2; policy=failover; order=lon,192.0.2.2; check=web; failback=`+failback+`"
`)
			synctest.Sleep(time.Minute)
			c.dead.Store(true)
			synctest.Sleep(3 * time.Second)
			c.cutOff.Store(true)
			synctest.Sleep(time.Minute)
			c.wantAnswer(t, "failback="+failback+", after both sites failed", "[192.0.2.1]")
		})
	}
}

const timedFailover = `web._check TXT "v=check2; type=tcp; port=80; every=1s; timeout=1s; fall=3"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; check=web; failback=10m"
`

// On a tie a server goes by its own probes, also if the standby has recently lost one.
func TestTieDoesNotHoldUnsharedFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var loseOne atomic.Bool
		c := &cluster{}
		c.override = func(_ context.Context, k monitor.Key, _ *steertxt.Check) (probe.Result, bool) {
			return probe.Result{}, k.Addr != c.first && loseOne.Swap(false)
		}
		c.start(t, 0, slog.New(slog.DiscardHandler))
		c.mon.EnableVoting(false)
		c.serve(t, timedFailover)
		peerReaches := health.Tally{}.WithSite(health.Count{Up: 1}, false)
		c.mon.SetTallies([]health.TargetID{c.mon.Target(0).ID, c.mon.Target(1).ID}, []health.Tally{peerReaches, peerReaches})
		synctest.Sleep(time.Minute)
		loseOne.Store(true)
		synctest.Sleep(5 * time.Second)
		c.dead.Store(true)
		synctest.Sleep(5 * time.Second)
		c.wantAnswer(t, "after this server lost the active step", "[192.0.2.2]")
	})
}

func TestStatusNamesTheWaitForProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{}
		c.start(t, 0, slog.New(slog.DiscardHandler))
		c.mon.EnableVoting(false)
		c.serve(t, timedFailover)
		peersReach := health.Tally{Sites: health.Count{Up: 2}, Servers: health.Count{Up: 2}}
		c.mon.SetTallies([]health.TargetID{c.mon.Target(1).ID}, []health.Tally{peersReach})
		c.cutOff.Store(true)
		synctest.Sleep(time.Minute)
		c.dead.Store(true)
		synctest.Sleep(4 * time.Second)
		step := activeSteps(c)[0]
		const want = "another choice is up; switches when new probes show that it works and that 192.0.2.1 still fails"
		if got := report.SwitchCondition(step.Rule, &step.FailoverState); got != want {
			t.Errorf("while only the peers reach the standby, the status says %q, want %q", got, want)
		}
		synctest.Sleep(6 * time.Second)
		c.wantAnswer(t, "after the peers' next probes", "[192.0.2.2]")
	})
}

// The old writer is still writable, but fenced off from all sites except this server's.
func TestFencedWriterStaysOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var promoted atomic.Bool
		c := &cluster{}
		c.override = func(_ context.Context, k monitor.Key, _ *steertxt.Check) (probe.Result, bool) {
			return probe.Result{OK: true}, k.Addr != c.first && promoted.Load()
		}
		c.start(t, 0, slog.New(slog.DiscardHandler))
		c.mon.EnableVoting(false)
		c.serve(t, `sql._check TXT "v=check2; type=mysql; use=db; role=writable; every=1s"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual; check=sql"
`)
		fenced := health.Tally{Sites: health.Count{Down: 2}, Servers: health.Count{Down: 2}}
		synctest.Sleep(time.Minute)
		c.mon.SetTallies([]health.TargetID{c.mon.Target(0).ID}, []health.Tally{fenced})
		promoted.Store(true)
		synctest.Sleep(time.Minute)
		c.wantAnswer(t, "after the promotion", "[192.0.2.2]")
		promoted.Store(false)
		synctest.Sleep(time.Minute)
		c.wantAnswer(t, "while the new writer is read-only", "[192.0.2.2]")
	})
}
