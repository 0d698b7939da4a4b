package monitor

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/tests/harness/suite"
)

// twins is a Monitor with bundles and one without. Neither runs: the test gives both the same results at the same times.
type twins struct {
	t       *testing.T
	pair    [2]*Monitor
	slots   []uint32
	inFleet bool
	bundled int // the most targets that were in bundles at once
}

func newTwins(t *testing.T, names int, inFleet bool) *twins {
	w := &twins{t: t, inFleet: inFleet}
	for i := range w.pair {
		m := options{Options: Options{MaxInFlight: 1, Log: slog.New(slog.DiscardHandler)}}.monitor()
		m.probeGroups.neverBundles = i == 1
		if inFleet {
			m.EnableVoting(false)
		}
		w.slots = m.Bind(namesOf(t, "", 0, names), nil)
		w.pair[i] = m
	}
	return w
}

func (w *twins) each(act func(*Monitor)) {
	for _, m := range w.pair {
		act(m)
	}
}

// targetState is all that a later verdict or a report can depend on.
type targetState struct {
	Target
	Evidence evidence
	Symptoms symptoms
	Flaky    health.Flakiness
	DueAt    time.Time
	Began    time.Time
	Outcome  health.Outcome
}

func (w *twins) stateOf(m *Monitor, slot uint32) targetState {
	s := targetState{Target: m.Target(slot)}
	s.Began, s.Outcome = m.LastProbe(slot)
	t := m.targets.bySlot[slot]
	s.Evidence, s.Symptoms, s.Flaky, s.DueAt = t.evidence, t.symptoms, t.flaky.own, t.turn.dueAt
	if w.inFleet && s.Judged.State == health.Up {
		s.Judged.Successes = 0 // a bundle does not count the other servers' turns
	}
	return s
}

// compare reads only one target in full, because reading refreshes it.
func (w *twins) compare(slot uint32, when string) {
	w.t.Helper()
	if got, want := w.pair[0].Verdicts(), w.pair[1].Verdicts(); !reflect.DeepEqual(got, want) {
		w.t.Fatalf("%s: the verdicts are %+v, want %+v", when, got, want)
	}
	if ids := w.pair[0].Roster(); !reflect.DeepEqual(w.pair[0].Ballots(ids), w.pair[1].Ballots(ids)) {
		w.t.Fatalf("%s: the ballots are %v, want %v", when, w.pair[0].Ballots(ids), w.pair[1].Ballots(ids))
	}
	if got, want := w.stateOf(w.pair[0], slot), w.stateOf(w.pair[1], slot); !reflect.DeepEqual(got, want) {
		w.t.Fatalf("%s: slot %d is\n%+v, want\n%+v", when, slot, got, want)
	}
	group := w.pair[0].targets.bySlot[slot].turn.probeGroup
	w.bundled = max(w.bundled, len(group.targets)-len(group.single.targets))
}

// sweepResting sweeps as if each probed target's task rested between its turns, which takes a schedule that runs.
func sweepResting(m *Monitor) {
	m.probeGroups.reviewBundles(time.Now())
	m.machines.review(time.Now())
	for t := range m.targets.all {
		if t.turn.bundle == nil && t.seat.machine.takesTurns() && t.turn.probed {
			t.judged.Seen = time.Now()
		}
	}
	m.sweep()
}

// randomPhase returns how a node replies for some time. It mostly works, so that bundles form.
func randomPhase(rnd *rand.Rand, names int) func(name int) probe.Result {
	faults := []probe.Result{
		gateway, timedOut, expired,
		{Reason: "refused", Closed: true},
		{Reason: "no socket", Local: true},
		{Reason: "drill", Simulated: true},
		{Reason: "status 429", Status: 429},
	}
	fault, broken := faults[rnd.IntN(len(faults))], rnd.IntN(names)
	fails := []func(name int) bool{
		func(int) bool { return true },
		func(int) bool { return rnd.IntN(8) == 0 },
		func(name int) bool { return name == broken },
		func(int) bool { return false },
	}[min(rnd.IntN(6), 3)]
	return func(name int) probe.Result {
		if fails(name) {
			return fault
		}
		return fine
	}
}

func (w *twins) playRandomly(rnd *rand.Rand, seed uint64) {
	reply := always(fine)
	every := w.pair[0].Target(0).Rule.Every
	for step := range 4000 {
		name := rnd.IntN(len(w.slots))
		slot := w.slots[name]
		began := time.Now()
		time.Sleep(every/8 + time.Duration(rnd.Int64N(int64(every/4)))) // on the test's clock
		r := reply(name)
		w.each(func(m *Monitor) { m.report(m.targets.bySlot[slot], r, began) })
		other := w.slots[rnd.IntN(len(w.slots))]
		switch act := rnd.IntN(400); {
		case act < 10:
			reply = randomPhase(rnd, len(w.slots))
		case act < 12:
			w.each(func(m *Monitor) { m.Ask([]uint32{other}) })
		case act < 14:
			w.each(func(m *Monitor) { m.reportLate(m.targets.bySlot[other]) })
		case act < 16:
			w.each(func(m *Monitor) { m.Unbind(m.Bind(namesOf(w.t, "", name, 1), nil)) })
		case act < 18: // the damping ends
			time.Sleep(health.DampingWindow) // on the test's clock
		case act < 20: // the results stop
			for range rnd.IntN(12) {
				time.Sleep(sweep) // on the test's clock
				w.each(sweepResting)
			}
		case act < 40 && w.inFleet:
			one := health.Count{}.With(health.StateOf(rnd.IntN(8) > 0))
			tally := health.Tally{}.WithSite(one, false).WithSite(one, false)
			w.each(func(m *Monitor) {
				m.SetTallies([]health.TargetID{m.targets.bySlot[other].poll.id}, []health.Tally{tally})
			})
		}
		if time.Since(w.pair[0].pauses.swept) >= sweep {
			w.each(sweepResting)
		}
		w.compare(w.slots[rnd.IntN(len(w.slots))], fmt.Sprintf("seed %d, step %d", seed, step))
	}
}

func TestBundledNamesFareLikeSingleOnes(t *testing.T) {
	suite.Slow(t)
	for seed := range suite.Seeds(t, suite.Count(t, 6, 200)) {
		synctest.Test(t, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			w := newTwins(t, health.Turns+1+rnd.IntN(30), seed%2 == 0)
			w.playRandomly(rnd, seed)
			if w.bundled == 0 {
				t.Errorf("seed %d: no target was in a bundle, want some", seed)
			}
		})
	}
}

// A name that only borrows successes is neither judged nor saved by itself.
func TestIdleWorkFollowsTheNode(t *testing.T) {
	suite.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		const names, most = 2000, 100
		h := host(t, names, always(fine))
		synctest.Sleep(2 * time.Minute)
		h.m.Export()
		synctest.Sleep(10 * time.Second)
		if changed := len(h.m.ExportChanged()); changed > most {
			t.Errorf("%d of %d names were judged in 10 idle seconds, want at most %d", changed, names, most)
		}
		for _, v := range h.m.Export() {
			if age := time.Since(v.Target.Seen); age > 2*h.m.Target(0).Rule.Every {
				t.Fatalf("a saved verdict is %v old, want that of the last interval", age)
			}
		}
	})
}
