package conditions

import (
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// waiting is a failover with failback=manual and three targets, in slots 0 to 2, whose health the
// test controls.
type waiting struct {
	*SnapshotKeeper
	states []health.State
	heard  []time.Time
	silent map[uint32]bool // slots that don't answer at all
	rising map[uint32]bool // slots that are down, but pass their probes
	asked  int
	turns  atomic.Int64 // shows the race detector that the test and the SnapshotKeeper's timers take turns
}

func wait(t *testing.T) *waiting { return waitFor(t, "db") }

// waitFor sets up the failover with one or both of two checks. Slots are ordered by address, then
// by check.
func waitFor(t *testing.T, checks string) *waiting {
	slots := 3 * len(strings.Split(checks, ","))
	w := &waiting{states: slices.Repeat([]health.State{health.Up}, slots), heard: make([]time.Time, slots), silent: map[uint32]bool{}}
	w.SnapshotKeeper = New(snapshot.NewCurrent(), Options{
		Health: fakeHealth{verdicts: func() *health.Verdicts { return healthtest.Verdicts(w.states, nil) }, ask: func([]uint32) { w.asked++ }},
		Probes: &steer.ProbeResults{Last: func(slot uint32) (time.Time, health.Outcome) {
			w.turns.Add(1)
			if w.silent[slot] || w.states[slot] == health.Down && !w.rising[slot] {
				return w.heard[slot], health.Failed
			}
			return w.heard[slot], health.Passed
		}, Wait: time.Second},
	})
	s := snapshot.Steered(programOf(t, "a.example.", `db A 192.0.2.1
db A 192.0.2.2
db A 192.0.2.3
db._check TXT "v=check2; type=tcp; port=3306"
web._check TXT "v=check2; type=tcp; port=80"
db._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2,192.0.2.3; check=`+checks+`; failback=manual"
`))
	for local := range s.Steering.Targets {
		s.Steering.Slots = append(s.Steering.Slots, uint32(local))
	}
	w.answer()
	w.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
	w.started = true // as if the first verdicts had arrived
	return w
}

// answer simulates a fresh probe response from every target.
func (w *waiting) answer() {
	for i := range w.heard {
		w.heard[i] = time.Now()
	}
}

func (w *waiting) serves(t *testing.T, when, step string) {
	t.Helper()
	if got := activeSteps(w)[0].Step; got != step {
		t.Errorf("%s %s is answered, want %s", when, got, step)
	}
}

// Regression: a command issued while a failover was waiting for probes stopped it from ever
// requesting them again.
func TestAskedAfterCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wait(t)
		w.serves(t, "at first", "192.0.2.1")
		synctest.Sleep(time.Minute)
		w.states[0] = health.Down
		if w.ApplyVerdicts(); w.asked != 1 {
			t.Fatalf("asked %d times when the first step went down", w.asked)
		}
		if out, err := w.Failback(FailbackOrder{Name: "db.a.example", To: "192.0.2.3"}); err != nil || out.Refused {
			t.Fatalf("Failback = %+v, %v; want it accepted", out, err)
		}
		w.serves(t, "on command", "192.0.2.3")
		w.answer()
		w.ApplyVerdicts()
		synctest.Sleep(time.Minute)
		w.states[2] = health.Down
		if w.ApplyVerdicts(); w.asked != 2 {
			t.Errorf("asked %d times when the third step went down, too", w.asked)
		}
	})
}

// A drained target that still responds has not failed, so the failover does not wait for it to
// recover.
func TestDrainedIsNotGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wait(t)
		w.states[1], w.states[2] = health.Down, health.Down
		w.ApplyVerdicts()
		if out, err := w.Drain(DrainOrder{Name: "192.0.2.1", Force: true}); err != nil || out.Refused {
			t.Fatalf("Drain = %+v, %v; want it accepted", out, err)
		}
		w.serves(t, "with all others down", "192.0.2.1")
		synctest.Sleep(time.Minute)
		w.states[1] = health.Up
		w.answer()
		w.ApplyVerdicts()
		w.serves(t, "when another one returns", "192.0.2.2")
	})
}

// Each command overrides all earlier decisions.
func TestCommandsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wait(t)
		for i, to := range []string{"192.0.2.2", "192.0.2.3", "192.0.2.1"} {
			if out, err := w.Failback(FailbackOrder{Name: "db.a.example", To: to}); err != nil || out.Refused {
				t.Fatalf("Failback = %+v, %v; want a switch to %s", out, err, to)
			}
			if s := activeSteps(w)[0]; s.Step != to || s.Commands != uint64(i+1) || s.Turns != 0 {
				t.Errorf("after %d commands: %+v", i+1, s.FailoverState)
			}
		}
	})
}

// Regression: a failover waited indefinitely for a target that passed only one of its checks, even
// though the next target was up.
func TestHalfReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := waitFor(t, "db,web")
		for i := range w.states {
			w.states[i] = health.Down
		}
		w.ApplyVerdicts()
		synctest.Sleep(time.Minute)
		w.answer()
		w.silent[1] = true // 192.0.2.1 under the second check
		w.states[2], w.states[3] = health.Up, health.Up
		w.ApplyVerdicts()
		synctest.Sleep(9 * time.Second)
		w.serves(t, "after nine seconds", "192.0.2.1")
		synctest.Sleep(2 * time.Second)
		w.serves(t, "after ten seconds", "192.0.2.2")
	})
}

func activeSteps(k interface {
	UrgentSteps(int) ([]ActiveStep, int)
},
) []ActiveStep {
	list, _ := k.UrgentSteps(math.MaxInt)
	return list
}
