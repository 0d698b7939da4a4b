package probe

import (
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
	"geodns/tests/harness/suite"
)

// Regression: one zone's unresponsive targets occupied every slot, which starved other zones'
// targets, or at least the shared ones.
func TestZonesShareProbes(t *testing.T) {
	for _, first := range []string{"other", "hostile"} {
		zonesShareProbes(t, first)
	}
}

// zonesShareProbes probes a zone alongside a hostile one. first is the zone that added the target
// first.
func zonesShareProbes(t *testing.T, first string) {
	other := 0
	run(t, 64, time.Minute, func(s *Schedule) {
		for range 1000 {
			s.Add(&Task{
				Every: time.Hour, Timeout: 50 * time.Minute, Zone: "hostile",
				Probe:  func(ctx context.Context) Result { <-ctx.Done(); return Result{} },
				Report: func(Result, time.Time) {},
			})
		}
		task := &Task{
			Every: time.Second, Timeout: time.Second, Zone: first,
			Probe:  func(context.Context) Result { return Result{OK: true} },
			Report: func(Result, time.Time) { other++ },
		}
		s.Add(task)
		s.Share(task, "other")
	})
	if other < 59 {
		t.Errorf("another zone was probed %d times in a minute, first named by %s", other, first)
	}
}

// Regression: thousands of checks from one zone on an address or its network delayed another zone's
// only check so much that it ran three times a minute.
func TestZonesTakeTurns(t *testing.T) {
	suite.Slow(t)
	node := netip.MustParseAddr("192.0.2.1")
	for _, tt := range []struct {
		name   string
		addr   func(i int) netip.Addr // address of the hostile zone's i-th check
		shared bool                   // the hostile zone added the same check first
	}{
		{"address", func(int) netip.Addr { return node }, false},
		{"network", func(i int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(2 + i%250)}) }, false},
		{"same check", func(int) netip.Addr { return node }, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			probes := 0
			run(t, 64, 10*time.Second, func(s *Schedule) {
				for i := range 5000 {
					s.Add(&Task{
						Every: time.Second, Timeout: time.Second, Zone: "hostile", Addr: tt.addr(i),
						Probe:  func(context.Context) Result { return Result{OK: true} },
						Report: func(Result, time.Time) {},
					})
				}
				task := &Task{
					Every: time.Second, Timeout: time.Second, Zone: "other", Addr: node,
					Probe:  func(context.Context) Result { return Result{OK: true} },
					Report: func(Result, time.Time) { probes++ },
				}
				if tt.shared {
					task.Zone = "hostile"
				}
				s.Add(task)
				s.Share(task, "other")
			})
			if probes < 9 {
				t.Errorf("the check of another zone ran %d times in 10 s, want each second", probes)
			}
		})
	}
}

// Regression: probing a zone with thousands of addresses used all the CPU.
func TestServerIsNotBusyWithProbes(t *testing.T) {
	suite.Slow(t)
	const seconds = 2
	var probes [2]atomic.Int64
	run(t, 4096, seconds*time.Second, func(s *Schedule) {
		for i := range 4000 {
			zone := min(i, 1) // the first task belongs to a separate zone
			s.Add(&Task{
				Every: 200 * time.Millisecond, Timeout: 100 * time.Millisecond, Zone: []string{"other", "hostile"}[zone],
				Addr:   netip.AddrFrom4([4]byte{9, byte(i >> 8), byte(i), 1}),
				Probe:  func(context.Context) Result { return Result{OK: true} },
				Report: func(Result, time.Time) { probes[zone].Add(1) },
			})
		}
	})
	if other, hostile := probes[0].Load(), probes[1].Load(); other < 5*seconds-1 || hostile > perServer*(seconds+1) {
		t.Errorf("in %d s %d probes of one zone, want five each second, and %d of the other, want %d each second at most", seconds, other, hostile, perServer)
	}
}

// Regression: thousands of checks on one address flooded it.
func TestAddressIsNotFlooded(t *testing.T) {
	probes, tasks := new(atomic.Int64), []*Task{}
	var s *Schedule
	run(t, 64, time.Minute, func(schedule *Schedule) {
		s = schedule
		s.Reached = limittest.Expect(t, limit.ProbeRate)
		for range 2000 {
			tasks = append(tasks, &Task{
				Every: 200 * time.Millisecond, Timeout: 100 * time.Millisecond, Addr: netip.MustParseAddr("192.0.2.1"),
				Probe:  func(context.Context) Result { return Result{OK: true} },
				Report: func(Result, time.Time) { probes.Add(1) },
			})
			s.Add(tasks[len(tasks)-1])
		}
	})
	if n := probes.Load(); n < 59*perAddress || n > 62*perAddress {
		t.Errorf("%d probes in a minute", n)
	}
	for _, t := range tasks {
		s.Remove(t)
	}
	if len(s.paces) > 0 {
		t.Errorf("%d rate limiters remain, want 0", len(s.paces))
	}
}

// Regression: many zones together could occupy every slot.
func TestManyZonesLeaveRoom(t *testing.T) {
	// No probes may starve a local zone, and slow probes may not starve a zone from the same
	// primary.
	for victim, timeout := range map[string]time.Duration{"local": slowAfter, "copy": time.Hour} {
		probes := 0
		run(t, 64, 4*time.Second, func(s *Schedule) {
			s.Primary = func(zone string) (primary netip.AddrPort) {
				if zone != "local" {
					primary = netip.MustParseAddrPort("192.0.2.1:53")
				}
				return primary
			}
			for i := range 100 {
				s.Add(&Task{
					Every: timeout, Timeout: timeout, Zone: fmt.Sprint(i),
					Probe: func(ctx context.Context) Result { <-ctx.Done(); return Result{} },
				})
			}
			s.Add(&Task{
				Every: time.Second, Timeout: time.Second, Zone: victim,
				Probe:  func(context.Context) Result { return Result{OK: true} },
				Report: func(Result, time.Time) { probes++ },
			})
		})
		if probes < 4 {
			t.Errorf("%s: %d probes in 4 s", victim, probes)
		}
	}
}

// Regression: a removed target held its slot until the probe timed out.
func TestRemoveCancelsProbe(t *testing.T) {
	var cause error
	run(t, 1, time.Minute, func(s *Schedule) {
		task := &Task{
			Every: time.Hour, Timeout: time.Hour,
			Probe: func(ctx context.Context) Result { <-ctx.Done(); cause = ctx.Err(); return Result{} },
		}
		s.Add(task)
		time.AfterFunc(time.Second, func() { s.Remove(task) })
	})
	if cause != context.Canceled {
		t.Errorf("the probe ended with: %v", cause)
	}
}
