package monitor

import (
	"fmt"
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
					sleep(8 * time.Second) // as in TestDeadMachineLeavesAllNames
					h.wantAll(health.Down, "8 s after the machine failed")
				})
			})
		}
	}
}
