package monitor

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// This file edits and restarts the checks of names that take turns.

func (h *hoster) edit(p *steer.Program) {
	old := h.slots
	h.slots = h.m.Bind(p, nil)
	h.m.Unbind(old)
}

// restarted returns a new process that has saved verdicts.
func restarted(t *testing.T, saved []SavedVerdict, p *steer.Program, reply func(int) probe.Result) *hoster {
	h := &hoster{bench: &bench{t: t}, reply: reply}
	h.m = options{Probe: h.probe, Options: Options{Changed: func() {}, MaxInFlight: 64, Log: slog.New(slog.DiscardHandler)}}.monitor()
	h.m.Restore(saved)
	h.slots = h.m.Bind(p, nil)
	var running sync.WaitGroup
	running.Go(func() { h.m.Run(t.Context()) })
	t.Cleanup(running.Wait) // the clock stops when the test ends, which would strand a probe in flight
	return h
}

// During a trial, a broken name stays down, and takes no other name with it.
func TestTrialBesideABrokenName(t *testing.T) {
	for _, names := range []int{6, 20} {
		t.Run(fmt.Sprint(names), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := host(t, names, only(2, gateway))
				synctest.Sleep(20 * time.Second)
				h.edit(namesOf(t, "; path=/typo", 0, names))
				for range 45 {
					synctest.Sleep(time.Second)
					if down, v := h.in(health.Down), h.m.Verdicts(); !slices.Equal(down, []int{2}) || v.Any(health.Flaky) {
						t.Fatalf("the names %v are down, and one is flaky: %t; want only name 2 down", down, v.Any(health.Flaky))
					}
				}
			})
		})
	}
}

func TestNameThatBreaksDuringATrialLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 10, always(fine))
		h.edit(namesOf(t, "; path=/typo", 0, 10))
		synctest.Sleep(10 * time.Second)
		h.change(func(name int) probe.Result { return [...]probe.Result{gateway, fine}[name%2] })
		synctest.Sleep(10 * time.Second)
		if down := h.in(health.Down); !slices.Equal(down, []int{0, 2, 4, 6, 8}) {
			t.Errorf("the names %v are down, want the even ones", down)
		}
	})
}

// A restart does not undo the good probes of names that are recovering.
func TestRecoveryContinuesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 10, always(timedOut))
		synctest.Sleep(10 * time.Second)
		h.change(always(fine))
		synctest.Sleep(20 * time.Second)
		saved := h.m.Export()
		synctest.Sleep(25 * time.Second)
		h = restarted(t, saved, namesOf(t, "", 0, 10), always(fine))
		synctest.Sleep(5 * time.Second)
		h.wantAll(health.Up, "5 s after the restart")
	})
}

// host= replaces several names by one, which takes the verdict of a name that works.
func TestAddedHostInheritsTheBestVerdict(t *testing.T) {
	for broken := range 3 {
		synctest.Test(t, func(t *testing.T) {
			h := host(t, 3, only(broken, gateway))
			synctest.Sleep(5 * time.Second)
			h.edit(program(t, "v=check2; type=http; host=n7", addr(1)))
			synctest.Sleep(time.Second)
			h.wantAll(health.Up, fmt.Sprint("after the edit, when name ", broken, " was down"))
		})
	}
}

func TestNameAddedWhileStoppedIsNoEdit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saved := host(t, 1, always(fine)).m.Export()
		h := restarted(t, saved, namesOf(t, "", 1, 1), only(1, gateway))
		synctest.Sleep(5 * time.Second)
		h.wantAll(health.Down, "although the removed name worked")
	})
}

// An earlier edit frees the low slots, so the new target comes before the ones that it replaces.
func TestAddedHostIsOnTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, 1, only(7, gateway))
		h.edit(namesOf(t, "; path=/ready", 0, 1))
		synctest.Sleep(2 * time.Second)
		h.edit(program(t, "v=check2; type=http; path=/ready; host=n7", addr(1)))
		synctest.Sleep(10 * time.Second)
		h.wantAll(health.Up, "during the trial")
	})
}

// A machine that was down at the edit returns during the trial, also if it has many names.
func TestMachineReturnsDuringATrial(t *testing.T) {
	const names = fewNames + 1
	// A second node passed the check before, so the edit goes on trial.
	withSecondNode := func(tags string) *steer.Program {
		p := namesOf(t, tags, 0, names+1)
		p.Targets[names].Addr = addr(2)
		return p
	}
	synctest.Test(t, func(t *testing.T) {
		h := restarted(t, nil, withSecondNode(""), func(name int) probe.Result { return [...]probe.Result{timedOut, fine}[name/names] })
		synctest.Sleep(15 * time.Second)
		h.edit(withSecondNode("; path=/typo"))
		h.change(always(fine))
		synctest.Sleep(time.Minute)
		h.wantAll(health.Up, "a minute after the machine came back")
	})
}
