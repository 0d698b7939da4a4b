package probe

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
)

// run runs a schedule for the given duration with a fake clock.
func run(t *testing.T, most int, lasting time.Duration, f func(*Schedule)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := NewSchedule(most)
		ctx, cancel := context.WithTimeout(t.Context(), lasting)
		defer cancel()
		f(s)
		s.Run(ctx)
	})
}

// Jitter shortens an interval by at most a tenth and never lengthens it.
func TestScheduleIntervals(t *testing.T) {
	const every = 5 * time.Second
	var began []time.Time
	run(t, 10, time.Minute, func(s *Schedule) {
		s.Add(&Task{
			Every: every, Timeout: time.Second,
			Probe:  func(context.Context) Result { time.Sleep(300 * time.Millisecond); return Result{OK: true} },
			Report: func(_ Result, at time.Time) { began = append(began, at) },
		})
	})
	if len(began) < 12 || len(began) > 14 {
		t.Errorf("%d probes in a minute", len(began))
	}
	for i := 1; i < len(began); i++ {
		if gap := began[i].Sub(began[i-1]); gap > every || gap < every-every/jitter {
			t.Errorf("%s between two probes", gap)
		}
	}
}

// A probe's context expires after its timeout.
func TestScheduleTimeout(t *testing.T) {
	var took time.Duration
	run(t, 1, 3*time.Second, func(s *Schedule) {
		s.Add(&Task{
			Every: 10 * time.Second, Timeout: 2 * time.Second,
			Probe: func(ctx context.Context) Result {
				start := time.Now()
				<-ctx.Done()
				took = time.Since(start)
				return Result{}
			},
			Report: func(Result, time.Time) {},
		})
	})
	if took != 2*time.Second {
		t.Errorf("a probe had %s, want 2s", took)
	}
}

// The concurrency limit is enforced without dropping any probes.
func TestScheduleBound(t *testing.T) {
	const most, tasks = 4, 40
	under, highest := 0, 0
	seen := map[int]int{}
	mu := make(chan struct{}, 1)
	run(t, most, 30*time.Second, func(s *Schedule) {
		s.Reached = limittest.Expect(t, limit.ProbesInFlight)
		for i := range tasks {
			s.Add(&Task{
				Every: 10 * time.Second, Timeout: 5 * time.Second,
				Probe: func(context.Context) Result {
					mu <- struct{}{}
					under++
					highest = max(highest, under)
					<-mu
					time.Sleep(100 * time.Millisecond)
					mu <- struct{}{}
					under--
					<-mu
					return Result{OK: true}
				},
				Report: func(Result, time.Time) { mu <- struct{}{}; seen[i]++; <-mu },
			})
		}
	})
	if highest != most {
		t.Errorf("%d probes at once, want %d", highest, most)
	}
	for i := range tasks {
		if seen[i] < 3 {
			t.Errorf("target %d was probed %d times in 30 s", i, seen[i])
		}
	}
}

// A removed target is no longer probed, and Soon brings a probe forward.
func TestScheduleRemoveAndSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSchedule(10)
		ctx, cancel := context.WithCancel(t.Context())
		count := 0
		task := &Task{
			Every: time.Hour, Timeout: time.Second,
			Probe:  func(context.Context) Result { return Result{OK: true} },
			Report: func(Result, time.Time) { count++ },
		}
		s.Add(task)
		done := make(chan struct{})
		go func() { s.Run(ctx); close(done) }()
		synctest.Wait()
		s.Soon(task)
		synctest.Wait()
		if count != 2 {
			t.Errorf("%d probes, want the first and the one that was asked for", count)
		}
		s.Remove(task)
		s.Soon(task)
		time.Sleep(3 * time.Hour)
		if count != 2 {
			t.Errorf("%d probes after Remove", count)
		}
		cancel()
		<-done
	})
}

// A timeout does not count against a target if this process noticed the deadline more than half a
// timeout late. A probe that is merely slow to return still counts.
func TestScheduleLate(t *testing.T) {
	const timeout = 200 * time.Millisecond
	for _, tt := range []struct {
		name    string
		stopped bool          // the deadline has not been noticed yet
		woken   time.Duration // otherwise, when it was noticed, relative to the start
		late    time.Duration
	}{
		{"in time", true, 0, 0},
		{"noticed in time", false, timeout, 0},
		{"noticed late", false, timeout + 3*time.Second, 3 * time.Second},
	} {
		began := time.Now()
		c := stallDetector{deadline: began.Add(timeout), stop: func() bool { return tt.stopped }, woken: make(chan time.Time, 1)}
		c.woken <- began.Add(tt.woken)
		if got := max(c.late(), 0); got != tt.late {
			t.Errorf("%s: %v late, want %v", tt.name, got, tt.late)
		}
	}
	for _, tt := range []struct {
		name  string
		probe func(context.Context) Result
		local bool
	}{
		{"fails at once", func(context.Context) Result { return Result{Reason: "refused"} }, false},
		{"fails in the end", func(ctx context.Context) Result { <-ctx.Done(); return Result{Silent: true, Reason: "timeout"} }, false},
		{"fails long after the end", func(ctx context.Context) Result {
			<-ctx.Done()
			time.Sleep(time.Second)
			return Result{Silent: true, Reason: "it could not be killed"}
		}, false},
	} {
		run(t, 1, 500*time.Millisecond, func(s *Schedule) {
			s.Add(&Task{
				Every: time.Hour, Timeout: timeout, Probe: tt.probe,
				Report: func(r Result, _ time.Time) {
					if r.Local != tt.local {
						t.Errorf("%s: the result is %+v, want Local %t", tt.name, r, tt.local)
					}
				},
			})
		})
	}
}

// A stall turns a timeout into a local failure.
func TestExcuse(t *testing.T) {
	const timeout = 200 * time.Millisecond
	for _, tt := range []struct {
		r     Result
		late  time.Duration
		local bool
	}{
		{Result{Silent: true, Reason: "timeout"}, 100 * time.Millisecond, false},
		{Result{Silent: true, Reason: "timeout"}, 101 * time.Millisecond, true},
		{Result{Reason: "status 503"}, time.Minute, false},
		{Result{OK: true, Reason: "fine"}, time.Minute, false},
		{Result{Local: true, Reason: "no socket"}, time.Minute, true},
	} {
		got := discountStall(tt.r, tt.late, timeout)
		if got.Local != tt.local || got.OK != tt.r.OK {
			t.Errorf("discountStall(%+v, %v) = %+v, want Local %t and OK unchanged", tt.r, tt.late, got, tt.local)
		}
		if excused := got.Reason != tt.r.Reason; excused != (got.Local && !tt.r.Local) {
			t.Errorf("%+v, %v late: the reason is %q", tt.r, tt.late, got.Reason)
		}
	}
}

// Data that has arrived is still read after the deadline. Without data, the read times out.
func TestReadLate(t *testing.T) {
	for _, said := range []string{"503", ""} {
		at := serve(t, loopback4, func(c net.Conn) {
			_, _ = io.WriteString(c, "x"+said)
			_, _ = c.Read(make([]byte, 1)) // until the other end closes
		})
		c, err := net.Dial("tcp", at.String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, _ = c.Read(make([]byte, 1)) // the rest arrives in the same segment
		_ = c.SetDeadline(time.Unix(1, 0))
		buf := make([]byte, 10)
		n, err := read(c.(*net.TCPConn), buf)
		if string(buf[:n]) != said || timedOut(err) != (said == "") {
			t.Errorf("read %q and %v, want %q", buf[:n], err, said)
		}
	}
}
