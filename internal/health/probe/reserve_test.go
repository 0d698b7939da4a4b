package probe

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// The node admits one request a second, and each name begins with a redirect.
func TestRotaReachesPagesUnderRateLimit(t *testing.T) {
	for _, names := range []int{2, 8, 60} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var admittedAt time.Time
			var longest time.Duration
			pageAt := time.Now()
			s := NewSchedule(100)
			for range names {
				task := &Task{Every: time.Second, Timeout: time.Second, Rota: "node", Report: func(Result, time.Time) {}}
				var redirectedAt time.Time
				task.Probe = func(context.Context) Result {
					mu.Lock()
					defer mu.Unlock()
					if time.Since(admittedAt) >= time.Second {
						admittedAt = time.Now()
						if time.Since(redirectedAt) < shortcutLasts {
							pageAt = admittedAt
							return Result{OK: true}
						}
						redirectedAt = admittedAt
						task.interrupted.Store(true)
					}
					longest = max(longest, time.Since(pageAt))
					return Result{}
				}
				s.Add(task)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*shortcutLasts)
			defer cancel()
			s.Run(ctx)
			if longest == 0 || longest > 3*time.Second {
				t.Errorf("with %d names, a refusal came %v after the last page, want refusals, and all within 3s", names, longest)
			}
		})
	}
}
