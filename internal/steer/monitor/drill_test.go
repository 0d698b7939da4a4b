package monitor

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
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
		if got := b.m.Target(slots[0]); got.Troubled || !got.Judged.Turned.IsZero() {
			t.Errorf("after the drill, the verdict is %+v, want one that has never turned", got.Judged)
		}
		b.want(slots[1], health.Down, "after it has really died during the drill")
		if b.m.Target(slots[1]).Drilled {
			t.Error("a real failure counts as part of the drill, want it reported")
		}
	})
}
