package monitor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

func TestDrillLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		slots := b.m.Bind(program(t, "v=check2; type=tcp; port=80; every=10s", addr(1), addr(2)), nil)
		b.serve()
		time.Sleep(time.Minute)
		b.drilled.Store(true)
		time.Sleep(time.Minute)
		b.want(slots[0], health.Down, "during the drill")
		if got := b.m.Export()[0].Target.State; got != health.Up {
			t.Errorf("during the drill, the saved verdict is %v, want up", got)
		}

		b.set(true, addr(2))
		b.drilled.Store(false)
		b.m.ProbeDrilled()
		time.Sleep(time.Second)
		b.want(slots[0], health.Up, "after the drill")
		if got := b.m.Target(slots[0]); got.Troubled || !got.Judged.LastTransition.IsZero() {
			t.Errorf("after the drill, the verdict is %+v, want one that has never turned", got.Judged)
		}
		b.want(slots[1], health.Down, "after it has really died during the drill")
		if b.m.Target(slots[1]).Drilled {
			t.Error("a real failure counts as part of the drill, want it reported")
		}
	})
}

// drilledHoster is a web server for many names, whose probes a drill can intercept.
type drilledHoster struct {
	hoster
	over chan struct{}
}

func (h *drilledHoster) probe(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
	if !h.drilled.Load() {
		return h.hoster.probe(ctx, k, c)
	}
	select {
	case <-ctx.Done():
		return probe.Result{Reason: "drill", Simulated: true}
	case <-h.over:
		return probe.Result{Reason: "the drill is over", Simulated: true, Local: true}
	}
}

func TestDrillOfNamesThatTakeTurns(t *testing.T) {
	for _, tt := range []struct {
		what, tags, edit string
		names            int
		promise          time.Duration // as in a plan
	}{
		{"the default check", "", "", 60, 7 * time.Second},
		{"a slow check", "; every=10s", "", 60, 54500 * time.Millisecond},
		{"a slow check of few names", "; every=10s", "", 6, 54500 * time.Millisecond},
		{"a check that is edited meanwhile", "", "; timeout=1s", 60, 7 * time.Second},
	} {
		t.Run(tt.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &drilledHoster{hoster{reply: always(fine)}, make(chan struct{})}
				h.bench = run(t, nil, func(_ *bench, o *options) {
					o.Probe = h.probe
					o.Changed = func() {}
				})
				p := namesOf(t, tt.tags, 0, tt.names)
				check := &p.Checks[0]
				h.slots = h.m.Bind(p, nil)
				h.serve()
				synctest.Sleep(5 * check.Every)

				h.drilled.Store(true)
				synctest.Sleep(tt.promise)
				h.wantAll(health.Down, "at the promised time")
				if tt.edit != "" {
					h.edit(namesOf(t, tt.edit, 0, tt.names))
				}
				synctest.Sleep(20 * check.Every)

				h.drilled.Store(false)
				close(h.over)
				h.m.ProbeDrilled()
				synctest.Sleep(check.Every/health.Turns + time.Second)
				h.wantAll(health.Up, "one turn after the drill")
			})
		})
	}
}
