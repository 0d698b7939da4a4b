package monitor

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// halfFailing makes every second probe fail while on is set.
func halfFailing(on *atomic.Bool) func(*bench, *options) {
	var probes atomic.Int64
	return func(b *bench, o *options) {
		o.Probe = func(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
			if probes.Add(1)%2 == 0 && on.Load() {
				return probe.Result{Reason: "status 500"}
			}
			return b.probe(ctx, k, c)
		}
	}
}

// wantFlaky checks whether a target is reported as flaky, and whether the last publication avoids it.
func (b *bench) wantFlaky(slot uint32, reported, avoided bool, when string) {
	b.t.Helper()
	list := b.publications()
	v := list[len(list)-1].v
	if got := b.m.Target(slot).Flaky; (got != nil) != reported || v.Flaky(slot) != avoided || v.State(slot) != health.Up {
		b.t.Errorf("%s: reported %+v, avoided %t, %v; want reported %t, avoided %t, up", when, got, v.Flaky(slot), v.State(slot), reported, avoided)
	}
}

func TestEveryCheckReportsFlakyAndOneTagKeepsItIn(t *testing.T) {
	for tags, avoided := range map[string]bool{"": true, "; flaky=report": false} {
		synctest.Test(t, func(t *testing.T) {
			var failing atomic.Bool
			b := run(t, nil, halfFailing(&failing))
			slot := b.m.Bind(program(t, webCheck+tags, addr(1)), nil)[0]
			b.serve()
			failing.Store(true)
			synctest.Sleep(10 * time.Second)
			b.wantFlaky(slot, false, false, "after five failures")
			synctest.Sleep(10 * time.Second)
			b.wantFlaky(slot, true, avoided, "after ten failures")
			failing.Store(false)
			synctest.Sleep(20 * time.Second)
			b.wantFlaky(slot, true, avoided, "after 20 good probes")
			synctest.Sleep(12 * time.Second)
			b.wantFlaky(slot, false, false, "after 30 good probes")
		})
	}
}

func TestAddingTheTagKeepsTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		b := run(t, nil, halfFailing(&failing))
		old := b.m.Bind(program(t, webCheck, addr(1)), nil)
		b.serve()
		failing.Store(true)
		synctest.Sleep(20 * time.Second)
		slot := b.m.Bind(program(t, webCheck+"; flaky=out", addr(1)), nil)[0]
		b.m.Unbind(old)
		synctest.Sleep(2 * quiet)
		b.wantFlaky(slot, true, true, "at once")
	})
}

func TestFlakyNeedsMostSites(t *testing.T) {
	const steady, flaky = health.Up, health.Down
	for _, c := range []struct {
		name      string
		flakyHere bool
		peers     []health.State
		avoided   bool
	}{
		{name: "alone", flakyHere: true, avoided: true},
		{name: "a lossy link, two sites", flakyHere: true, peers: []health.State{steady}},
		{name: "a lossy link, three sites", flakyHere: true, peers: []health.State{steady, steady}},
		{name: "a peer's lossy link", peers: []health.State{flaky, steady}},
		{name: "two of three, with this one", flakyHere: true, peers: []health.State{flaky, steady}, avoided: true},
		{name: "two of three, without this one", peers: []health.State{flaky, flaky}, avoided: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var failing atomic.Bool
			b := run(t, nil, halfFailing(&failing))
			b.m.EnableVoting(false)
			slot := b.m.Bind(program(t, webCheck+"; flaky=out", addr(1)), nil)[0]
			b.serve()
			roster := b.m.Roster()[:2] // the signs follow
			var tally health.Tally
			for _, s := range c.peers {
				tally = tally.WithSite(health.Count{}.With(s), false)
			}
			b.m.SetTallies(roster[1:], []health.Tally{tally})
			failing.Store(c.flakyHere)
			synctest.Sleep(30 * time.Second)
			b.wantFlaky(slot, c.flakyHere || c.avoided, c.avoided, c.name)
			want := []health.State{health.Up, steady}
			if c.flakyHere {
				want[1] = flaky
			}
			if got := b.m.Ballots(roster); !slices.Equal(got, want) {
				t.Errorf("%s: the ballots on health and flakiness are %v, want %v", c.name, got, want)
			}
		})
	}
}

// Failures behind a lost uplink say nothing about the node.
func TestIsolationMakesNoNodeFlaky(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored(""))
		slot := b.m.Bind(program(t, webCheck+"; flaky=out", addr(1)), nil)[0]
		b.serve()
		outside := append(slices.Clone(anchorAddrs), addr(1))
		for range 3 {
			synctest.Sleep(4 * time.Second)
			b.silence(true, outside...)
			synctest.Sleep(9 * time.Second)
			b.wantFlaky(slot, false, false, "while the uplink is cut")
			b.silence(false, outside...)
		}
	})
}

// Nothing would ever clear the history of a target whose check no longer counts failures.
func TestAnAgentCheckInheritsNoFlakiness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		b := run(t, nil, halfFailing(&failing))
		old := b.m.Bind(program(t, webCheck, addr(1)), nil)
		b.serve()
		failing.Store(true)
		synctest.Sleep(20 * time.Second)
		failing.Store(false)
		slot := b.m.Bind(program(t, "v=check2; type=agent; port=81; every=1s", addr(1)), nil)[0]
		b.m.Unbind(old)
		synctest.Sleep(5 * time.Second)
		b.wantFlaky(slot, false, false, "after the edit")
	})
}
