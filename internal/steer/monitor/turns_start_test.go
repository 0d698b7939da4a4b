package monitor

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/tests/harness"
)

// Regression: after one or two good probes, the other names counted as unknown to the machine, and each waited for its own turns.
func TestMachineThatFailsAtOnceLeavesAllNames(t *testing.T) {
	for _, passes := range []int{0, 1, 2, 3, 4, 12} {
		for _, fault := range []probe.Result{gateway, timedOut} {
			t.Run(fmt.Sprint(passes, " ", fault.Reason), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					left := passes
					h := startHoster(t, 80, func(int) probe.Result {
						if left--; left < 0 {
							return fault
						}
						return fine
					})
					harness.Within(time.Minute, 10*time.Millisecond, func() bool {
						h.mu.Lock()
						defer h.mu.Unlock()
						return left < 0
					})
					synctest.Sleep(8 * time.Second) // as in TestDeadMachineLeavesAllNames
					h.wantAll(health.Down, "8 s after the machine failed")
				})
			})
		}
	}
}

// restart returns a new server with the verdicts of h, which are a minute old.
func (h *hoster) restart(t *testing.T, reply func(int) probe.Result) *hoster {
	saved := h.m.Export()
	synctest.Sleep(time.Minute)
	next := startHoster(t, 0, reply)
	next.m.Restore(saved)
	next.slots = next.m.Bind(namesOf(t, "", 0, len(h.slots)), nil)
	return next
}

// Regression: after a restart during an outage, each name counted as broken by itself, and waited for its own turns.
func TestMachineThatWasDownAtTheStartReturnsToItsNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := always(probe.Result{Reason: "connection refused", Closed: true})
		h := host(t, 500, always(fine))
		h.change(refused)
		synctest.Sleep(20 * time.Second)
		h = h.restart(t, refused)
		h.serve()
		synctest.Sleep(20 * time.Second)
		h.wantAll(health.Down, "while the machine is down")
		h.change(always(fine))
		synctest.Sleep(time.Minute)
		h.wantAll(health.Up, "a minute after the repair")
	})
}

// Regression: the start waited in vain for the turn of a broken name, and then said that it counts as live.
func TestStartDoesNotWaitForBrokenNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		someFail := func(name int) probe.Result {
			if name%50 == 49 {
				return gateway
			}
			return fine
		}
		h := host(t, 200, someFail)
		synctest.Sleep(10 * time.Minute)
		h = h.restart(t, someFail)
		if late := h.serve(); late > 0 {
			t.Errorf("the start has waited in vain for %d names, want none", late)
		}
		synctest.Sleep(time.Minute)
		if got := h.in(health.Down); !slices.Equal(got, []int{49, 99, 149, 199}) {
			t.Errorf("the names %v are down, want the four broken ones", got)
		}
	})
}
