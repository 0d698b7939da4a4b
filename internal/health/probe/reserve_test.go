package probe

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// The node admits one request a second, and each name begins with a redirect.
func TestProbeGroupReachesPagesUnderRateLimit(t *testing.T) {
	for _, names := range []int{2, 8, 60} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var admittedAt time.Time
			var longest time.Duration
			pageAt := time.Now()
			s := NewSchedule(100)
			for range names {
				task := &Task{Every: time.Second, Timeout: time.Second, ProbeGroup: "node", Report: func(Result, time.Time) {}}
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

// probeAfterRefusal runs a probe group whose first probe gets 429 after a redirect, and adds another task just after that probe.
func probeAfterRefusal(t *testing.T, other *Task, observe func(f *flight, elapsed time.Duration)) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSchedule(100)
		start := time.Now()
		refused := &Task{Every: time.Hour, Timeout: time.Second, ProbeGroup: "node", Report: func(Result, time.Time) {}}
		refused.Probe = func(context.Context) Result {
			if time.Since(start) > 0 {
				return Result{OK: true}
			}
			refused.interrupted.Store(true)
			return Result{Status: http.StatusTooManyRequests}
		}
		other.Every = time.Second
		other.Timeout = time.Second
		other.Report = refused.Report
		other.Probe = func(ctx context.Context) Result {
			observe(flightOf(ctx), time.Since(start))
			return Result{OK: true}
		}
		s.Add(refused)
		time.AfterFunc(time.Millisecond, func() { s.Add(other) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s.Run(ctx)
	})
}

func TestTaskOutsideProbeGroupYieldsToReservation(t *testing.T) {
	first := time.Hour
	probeAfterRefusal(t, &Task{YieldsTo: "node"}, func(_ *flight, elapsed time.Duration) { first = min(first, elapsed) })
	if first != resumeAfter {
		t.Errorf("the task first ran after %v, want it to follow the resumed probe after %v", first, resumeAfter)
	}
}

func TestProbeGroupForgetsRateLimit(t *testing.T) {
	var last time.Duration
	probeAfterRefusal(t, &Task{ProbeGroup: "node"}, func(f *flight, elapsed time.Duration) {
		if f.limited {
			last = elapsed
		}
	})
	if last < 4*time.Second || last > 5*time.Second {
		t.Errorf("the probe group counted as limited until %v after one 429, want 4s to 5s", last)
	}
}
