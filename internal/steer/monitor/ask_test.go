package monitor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
)

// Only a probe started after the call satisfies Ask. Regression: a probe already in flight was
// accepted, which left a failover waiting until another verdict changed.
func TestAskDuringProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, func(_ *bench, o *options) {
			o.Probe = func(context.Context, Key, *steertxt.Check) probe.Result {
				time.Sleep(200 * time.Millisecond)
				return probe.Result{OK: true, Reason: "fine"}
			}
		})
		slots := b.m.Bind(program(t, webCheck, addr(1)), nil)
		b.serve()
		synctest.Sleep(time.Minute)
		for b.m.schedules.network.Next(b.m.targets.bySlot[slots[0]].task) != (time.Time{}) {
			synctest.Sleep(10 * time.Millisecond)
		}
		asked := time.Now()
		b.m.Ask(slots)
		synctest.Sleep(time.Second)
		list := b.publications()
		if last := list[len(list)-1].at; last.Before(asked.Add(200 * time.Millisecond)) {
			t.Errorf("the last publication came %s after Ask, want one after the new probe's 200ms", last.Sub(asked))
		}
	})
}

// A request that stayed open would make a new Snapshot after every probe of its target.
func TestAskEnds(t *testing.T) {
	node := addr(1)
	for name, prepare := range map[string]func(*bench){
		"the target responds":         func(*bench) {},
		"the target is down":          func(b *bench) { b.dead[node] = true },
		"the target cannot be probed": func(b *bench) { b.local[node] = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := run(t, nil, func(b *bench, _ *options) { prepare(b) })
				slots := b.m.Bind(program(t, webCheck, node), nil)
				b.serve()
				synctest.Sleep(time.Minute)
				before := len(b.publications())
				b.m.Ask(slots)
				synctest.Sleep(time.Minute)
				if got := len(b.publications()) - before; got != 1 {
					t.Errorf("Ask caused %d publications, want 1", got)
				}
			})
		})
	}
}
