package monitor

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// checkTable compares the recorded verdicts with the targets. The mere passage of time is recorded
// by the next sweep.
func (b *bench) checkTable() {
	m := b.m
	m.mu.Lock()
	defer m.mu.Unlock()
	v, quiet, calm := m.recorder.table.Verdicts(), true, true
	for i, t := range m.targets.bySlot {
		if t == nil {
			t = &target{}
		}
		slot := uint32(i)
		state, troubled := v.State(slot), v.Troubled(slot)
		lingers := !t.poll.calmAt.IsZero() || !t.flaky.since.IsZero()
		if state != t.voted() && (state != health.Joining || t.joining.IsZero()) || state != health.Joining && t.joining.After(time.Now()) ||
			troubled != (t.judged.Troubled(time.Now()) || lingers) && troubled != t.judged.Troubled(m.pauses.swept) ||
			v.Drained(slot) != t.request.drain || v.Share(slot) != health.WholeShare-t.request.reduction {
			b.t.Errorf("slot %d is %v (troubled: %t), but its target is %+v", slot, state, troubled, t.judged)
		}
		quiet, calm = quiet && state < health.Down && !t.request.drain && !t.flaky.avoided, calm && !troubled
	}
	if v.Quiet() != quiet || v.Calm() != calm {
		b.t.Errorf("quiet: %t, calm: %t; want %t and %t", v.Quiet(), v.Calm(), quiet, calm)
	}
}

func TestExtendAndRetire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := run(t, nil), suite.Rand(t, 1)
		const check = "v=check2; type=tcp; port=80; every=1s; timeout=500ms"
		b.m.Bind(program(t, check, addr(0), addr(1)), nil)
		b.serve()
		p, used := program(t, check), map[int]uint32{}
		var slots []uint32
		for range 300 {
			n := r.IntN(40)
			if local, ok := used[n]; ok {
				b.m.Retire(slots, []uint32{local})
				delete(used, n)
			} else {
				used[n], p.Targets = uint32(len(slots)), append(p.Targets, steer.Target{Addr: addr(n), Own: true})
				slots = b.m.Extend(slots, p, func() []steer.Arrival { return []steer.Arrival{steer.Joins} })
			}
			b.checkTable()
			b.set(r.IntN(4) == 0, addr(r.IntN(40)))
			synctest.Sleep(300 * time.Millisecond)
			list, _ := b.m.Targets(0)
			_, want := used[n]
			if got := slices.ContainsFunc(list, func(x Target) bool { return x.Addr == addr(n) }); got != (want || n < 2) {
				t.Fatalf("%v is probed: %t", addr(n), got)
			}
		}
		if b.m.Unbind(slots); b.m.Counts().Targets != 2 || len(b.m.bindings.byFirstSlot) != 1 {
			t.Errorf("%d targets and %d bindings are left, want 2 and 1", b.m.Counts().Targets, len(b.m.bindings.byFirstSlot))
		}
		if b.checkTable(); testing.AllocsPerRun(5, func() { b.m.Verdicts() }) > 0 {
			t.Error("unchanged verdicts were rebuilt")
		}
	})
}
