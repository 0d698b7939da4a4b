package conditions

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/monitor/monitortest"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

// roundTrip is the response time of the simulated nodes and anchors.
const roundTrip = 10 * time.Millisecond

// cluster is a real schedule, monitor and SnapshotKeeper for a name with two simulated nodes.
type cluster struct {
	*SnapshotKeeper
	first netip.Addr
	// dead makes the first node refuse connections, or hang if hangs is set.
	dead  atomic.Bool
	hangs bool
	// cutOff makes the probes of all other nodes fail.
	cutOff atomic.Bool
	// firstDelay is how much longer the first node takes to respond.
	firstDelay time.Duration
	// override, if not nil, can replace the result of a probe.
	override func(context.Context, monitor.Key, *steertxt.Check) (r probe.Result, replaced bool)
	mon      *monitor.Monitor
}

func (c *cluster) probe(ctx context.Context, k monitor.Key, check *steertxt.Check) probe.Result {
	if c.override != nil {
		if r, replaced := c.override(ctx, k, check); replaced {
			return r
		}
	}
	first := k.Addr == c.first
	dead := first && c.dead.Load() || !first && c.cutOff.Load() // a probe that reached the live node passes
	if dead && c.hangs {
		<-ctx.Done()
		return probe.Result{Reason: "timeout", Silent: true}
	}
	if time.Sleep(roundTrip); first {
		time.Sleep(c.firstDelay)
	}
	if check != nil && check.Role == steertxt.RoleWritable && !first {
		return probe.Result{Role: steertxt.RoleReplica}
	}
	return probe.Result{OK: !dead}
}

// start wires the parts as the daemon does, and runs them until the test ends.
func (c *cluster) start(t *testing.T, anchors int, log *slog.Logger) {
	c.first = netip.MustParseAddr("192.0.2.1")
	anchor := monitor.Anchor{Probe: func(ctx context.Context) probe.Result { return c.probe(ctx, monitor.Key{}, nil) }}
	c.mon = monitor.New(monitor.Options{
		Prober: monitortest.Prober(c.probe), Changed: func() { c.ApplyVerdicts() },
		MaxInFlight: 16, Anchors: slices.Repeat([]monitor.Anchor{anchor}, anchors), Log: log,
	})
	c.SnapshotKeeper = New(snapshot.NewCurrent(), Options{
		Health: fakeHealth{verdicts: c.mon.Verdicts, ask: c.mon.Ask}, Probes: c.mon.Results(3 * time.Second), Log: log,
	})
	c.EndStartup()
	go c.mon.Run(t.Context())
	go c.Run(t.Context())
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for the probes in flight
}

func (c *cluster) serve(t *testing.T, records string) {
	s := snapshot.Steered(programOf(t, "a.example.", "www A 192.0.2.1\nwww A 192.0.2.2\n"+records))
	s.Steering.Slots = c.mon.Bind(s.Steering.Program, nil)
	c.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
}

// answers returns the addresses that a query would get from the current Snapshot.
func (c *cluster) answers() []netip.Addr {
	snap := c.Snapshot()
	b := snap.Zones.Get([]byte("\x01a\x07example\x00")).Steering
	_, list := report.Answers(b, b.Rule(0), steer.V4, snap.Verdicts, steer.NewChooser())
	return list
}

// A dead node is out of the answers within fall x every + timeout + 100 ms, whenever it dies.
func TestFailoverDeadline(t *testing.T) {
	suite.Slow(t)
	const ms, phases = time.Millisecond, 8
	const failover = "policy=failover; order=192.0.2.1,192.0.2.2"
	for _, check := range []struct {
		every, timeout time.Duration
		fall           int
	}{{200 * ms, 150 * ms, 2}, {200 * ms, 200 * ms, 1}, {800 * ms, 800 * ms, 3}, {5000 * ms, 2000 * ms, 3}} {
		limit := time.Duration(check.fall)*check.every + check.timeout + 100*ms
		tags := fmt.Sprintf("every=%v; timeout=%v; fall=%d", check.every, check.timeout, check.fall)
		for _, policy := range []string{"policy=all", failover, failover + "; failback=manual"} {
			for n := range 4 * phases {
				hangs, anchors, phase := n&1 == 1, n&2, time.Duration(n/4)
				synctest.Test(t, func(t *testing.T) {
					c := &cluster{hangs: hangs}
					c.start(t, anchors, slog.New(slog.DiscardHandler))
					c.serve(t, fmt.Sprintf("web._check TXT \"v=check2; type=tcp; port=80; %s\"\nwww._steer TXT \"v=steer2; %s; check=web\"\n", tags, policy))
					synctest.Sleep(2 * check.every)
					// Phase 0, just after a probe began, is the worst.
					for c.mon.Target(0).Next.IsZero() {
						synctest.Sleep(ms)
					}
					synctest.Sleep(time.Until(c.mon.Target(0).Next) + phase*check.every/phases)
					if !slices.Contains(c.answers(), c.first) {
						t.Fatalf("%s, %s: the live node is not in the answer", tags, policy)
					}
					c.dead.Store(true)
					synctest.Sleep(limit)
					if got := fmt.Sprint(c.answers()); got != "[192.0.2.2]" {
						t.Fatalf("%s, %s, hangs %t, %d anchors, phase %d/%d: the answer is %s, %v after 192.0.2.1 died", tags, policy, hangs, anchors, phase, phases, got, limit)
					}
				})
			}
		}
	}
}

// A secondary gets the primary's decision with a new zone, and must not raise the writer alarm
// merely because the replica responds first.
func TestWriterAlarmAwaitsVerdicts(t *testing.T) {
	for _, dead := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{firstDelay: time.Second}
			c.dead.Store(dead)
			c.start(t, 0, slog.New(slog.DiscardHandler))
			s := snapshot.Steered(programOf(t, "a.example.", `www A 192.0.2.1
www A 192.0.2.2
sql._check TXT "v=check2; type=mysql; use=db; role=writable; every=5s; timeout=4s"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual; check=sql"
www._state TXT "v=state1; active=192.0.2.1; turns=1"
`))
			s.Steering.Copy, s.Steering.Slots = true, c.mon.Bind(s.Steering.Program, nil)
			c.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
			for _, want := range []bool{false, dead} {
				synctest.Sleep(900 * time.Millisecond)
				if side := activeSteps(c)[0]; side.Step != "192.0.2.1" || side.Alarm.IsZero() == want {
					t.Errorf("the writer is dead: %t; %+v", dead, side.FailoverState)
				}
			}
		})
	}
}
