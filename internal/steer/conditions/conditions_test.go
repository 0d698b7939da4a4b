package conditions

import (
	"context"
	"fmt"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer/snapshot"
)

// A verdict slot must not keep a zone's data in memory after the zone is removed.
func TestZonesAreLetGo(t *testing.T) {
	k := New(snapshot.NewCurrent(), Options{Health: fakeHealth{verdicts: func() *health.Verdicts { return healthtest.Verdicts(make([]health.State, 4), nil) }}})
	serve := func() *snapshot.Served {
		s := snapshot.Steered(manyFailovers(t, 0, 2))
		for local := range s.Steering.Targets {
			s.Steering.Slots = append(s.Steering.Slots, uint32(local))
		}
		k.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
		return s
	}
	first := serve()
	serve()
	k.Serve(snapshot.Change{Remove: []wire.Domain{first.Domain()}})
	for _, x := range k.away {
		if x.program != nil {
			t.Error("a zone that is served no more is still there")
		}
	}
}

// Regression: each version of a zone leaked its scheduled failback until it was due.
func TestDueTimesAreLetGo(t *testing.T) {
	states := make([]health.State, 2)
	k := New(snapshot.NewCurrent(), Options{Health: fakeHealth{verdicts: func() *health.Verdicts { return healthtest.Verdicts(states, nil) }}})
	serve := func(origin string, hours int) {
		s := snapshot.Steered(programOf(t, origin, "db A 192.0.2.1\ndb A 192.0.2.2\ndb._check TXT \"v=check2; type=tcp; port=3306\"\n"+
			fmt.Sprintf("db._steer TXT \"v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; check=db; failback=%dh\"\n", hours)))
		s.Steering.Slots = []uint32{0, 1}
		k.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
	}
	states[0] = health.Down
	serve("a.example.", 1)
	serve("b.example.", 24)
	states[0] = health.Up
	for range 200 {
		serve("b.example.", 24)
	}
	if n := k.due.Len(); n != 2 {
		t.Errorf("%d updates are scheduled for two failovers, want 2", n)
	}
}

func TestTimerStopsWithRun(t *testing.T) {
	k := New(snapshot.NewCurrent(), Options{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	k.EndStartup()
	k.Run(ctx)
	if k.ApplyVerdicts(); k.timer.Stop() {
		t.Error("the timer still runs")
	}
}
