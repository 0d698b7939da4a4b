package monitor

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
)

// onePeerReaches makes the only other site report a slot's target up, which is a tie.
func (b *bench) onePeerReaches(slot uint32) {
	tie := health.Tally{}.WithSite(health.Count{Up: 1}, false)
	b.m.SetTallies([]health.TargetID{b.m.Target(slot).ID}, []health.Tally{tie})
}

func (b *bench) wantReached(slot uint32, want bool, when string) {
	b.t.Helper()
	if v := b.m.Verdicts(); v.Reached(slot) != want || v.State(slot) != health.Down {
		b.t.Errorf("%s: the target is %v and Reached is %t, want down and %t", when, v.State(slot), v.Reached(slot), want)
	}
}

func TestPeerMustReachForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.EnableVoting(false)
		slot := b.m.Bind(program(t, "v=check2; type=tcp; port=80; every=1s; timeout=1s; fall=1", addr(1)), nil)[0]
		b.serve()
		b.onePeerReaches(slot)
		b.set(true, addr(1))
		synctest.Sleep(2 * time.Second)
		b.wantReached(slot, false, "while the peer may be about to find it down too")
		synctest.Sleep(6 * time.Second)
		b.wantReached(slot, true, "after the peer's next probes")
		b.tell(slot, health.Down)
		b.wantReached(slot, false, "once nobody reaches it")
	})
}

func TestPeerCountsAtOnceAtStartup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.EnableVoting(false)
		b.set(true, addr(1))
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		b.onePeerReaches(slot)
		b.serve()
		b.wantReached(slot, true, "at the first answer")
	})
}

func TestDampedTargetIsReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		slot := b.m.Bind(program(t, "v=check2; type=tcp; port=80; every=1s; timeout=1s; fall=1; rise=2", addr(1)), nil)[0]
		b.serve()
		for _, dead := range []bool{true, false, true} {
			b.set(dead, addr(1))
			synctest.Sleep(10 * time.Second)
		}
		b.wantReached(slot, false, "while it is dead")
		b.set(false, addr(1))
		synctest.Sleep(3 * time.Second)
		b.wantReached(slot, true, "after rise= good probes")
	})
}

func TestFlakyTargetIsReachedUntilItDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.set(true, addr(1))
		p := program(t, "v=check2; type=tcp; port=80; every=1s; timeout=1s; fall=2; rise=30", addr(1))
		slot := b.m.Bind(p, nil)[0]
		b.serve()
		probeOnce := func(fails bool) {
			b.set(fails, addr(1))
			synctest.Sleep(time.Until(b.m.Target(slot).Next))
		}
		synctest.Sleep(time.Minute)
		probeOnce(false)
		b.wantReached(slot, false, "after one good probe")
		for i := range 16 {
			probeOnce(i%2 == 0)
		}
		for range health.FlakyPatience - 1 {
			probeOnce(true)
			b.wantReached(slot, true, "while it is flaky")
		}
		probeOnce(true)
		b.wantReached(slot, false, "after a long run of failures")
	})
}

// Damping ends on one server after the other, so the target is up here while the peers still vote it down.
func TestTargetStaysReachedWhenDampingEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.EnableVoting(false)
		slot := b.m.Bind(program(t, "v=check2; type=tcp; port=80; every=1s; timeout=1s; fall=1; rise=2", addr(1)), nil)[0]
		b.serve()
		for _, dead := range []bool{true, false, true} {
			b.set(dead, addr(1))
			synctest.Sleep(10 * time.Second)
		}
		b.tell(slot, health.Down)
		b.set(false, addr(1))
		synctest.Sleep(3 * time.Second)
		for b.m.Target(slot).Judged.State != health.Up {
			synctest.Sleep(time.Second)
		}
		b.wantReached(slot, true, "once it is up for this server")
	})
}
