package page

import (
	"context"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// refresh is the minimum time for which a value is cached.
	refresh = 500 * time.Millisecond
	// burst is the CPU time that an unused budget accumulates.
	burst = time.Second
)

// budget limits CPU use to a percentage of one core. It measures CPU time rather than wall time, so
// that lock contention or system load does not delay later updates. It is safe for concurrent use.
type budget struct {
	percent float64
	cpu     func() time.Duration // the CPU time of the current thread

	mu   sync.Mutex
	paid time.Time // the earliest time at which more work is allowed
}

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // cannot fail on Linux
	return time.Duration(t.Nano())
}

// wait returns the time until more work is allowed.
func (b *budget) wait() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(0, time.Until(b.paid))
}

// charged runs work and deducts its CPU time from b.
func charged[T any](b *budget, work func() T) T {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	start := b.cpu()
	value := work()
	cost := b.cpu() - start

	b.mu.Lock()
	defer b.mu.Unlock()
	if saved := time.Duration(float64(burst) * 100 / b.percent); time.Since(b.paid) > saved {
		b.paid = time.Now().Add(-saved)
	}
	b.paid = b.paid.Add(time.Duration(float64(cost) * 100 / b.percent))
	return value
}

// lazy defers work until its result is first needed.
func lazy[T any](b *budget, work func() T) func() T {
	return sync.OnceValue(func() T { return charged(b, work) })
}

// turn is a mutex that supports cancellation while waiting.
type turn chan struct{}

// do runs f under the mutex and reports whether it ran.
func (t turn) do(ctx context.Context, f func()) bool {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		f()
		return true
	case <-ctx.Done():
		return false
	}
}

// cache rebuilds a value on demand, as often as its budget allows.
type cache[T any] struct {
	budget *budget
	build  func() T

	turn  turn
	value T
	at    time.Time
}

func newCache[T any](b *budget, build func() T) *cache[T] {
	return &cache[T]{budget: b, build: build, turn: make(turn, 1)}
}

// get returns the value and the time it was built. ok is false if ctx is cancelled while waiting.
func (c *cache[T]) get(ctx context.Context) (value T, at time.Time, ok bool) {
	ok = c.turn.do(ctx, func() {
		// The first value is built even without a budget, because there is no older one to show.
		if c.at.IsZero() || (time.Since(c.at) >= refresh && c.budget.wait() == 0) {
			c.value = charged(c.budget, c.build)
			c.at = time.Now()
		}
		value, at = c.value, c.at
	})
	return value, at, ok
}
