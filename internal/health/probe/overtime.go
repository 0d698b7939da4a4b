package probe

import (
	"context"
	"time"
)

// A probe that times out fails on time, but may then keep listening. A late reply tells a busy node from one that hangs.

const (
	// patience is about how long a visitor waits for a page. A probe listens for so long in all, or for twice its timeout.
	patience = 10 * time.Second
	// maxOvertime limits the probes of one task or probe group that listen beyond their timeout.
	maxOvertime = 8
	// overtimeShare limits them in all, to the schedule's slots divided by this number.
	overtimeShare = 4
)

// flight is a probe that a Schedule has started. Only the probe's goroutine uses it.
type flight struct {
	limited  bool // the node still replies 429 to the task's probe group
	schedule *Schedule
	task     *Task
	began    time.Time
	// untimed is the probe's context without its timeout, and running ends with the schedule.
	untimed, running context.Context
	stall            *stallDetector
	// endOvertime is set once the probe has been reported as failed, and keeps listening.
	endOvertime func()
}

type flightKey struct{}

// flightOf returns the probe to which ctx belongs, or nil unless a Schedule still waits for its result.
func flightOf(ctx context.Context) *flight {
	f, _ := ctx.Value(flightKey{}).(*flight)
	return f
}

// Overtime reports a timeout as the result of the probe to which ctx belongs, and returns the context in which the probe
// may go on. If the probe then passes, the schedule calls Task.Late. If ok is false, nothing was reported.
func Overtime(ctx context.Context, timeout *Result) (longer context.Context, ok bool) {
	f := flightOf(ctx)
	if f == nil || f.task.Late == nil || f.untimed.Err() != nil || !f.schedule.reserveOvertime(f.task) {
		return ctx, false
	}
	longer, f.endOvertime = context.WithDeadline(f.running, f.began.Add(max(patience, 2*f.task.Timeout)))
	f.schedule.finish(f.untimed, f.task, timeout, f.began, f.stall.late())
	return longer, true
}

// finishOvertime ends a probe that has kept listening.
func (f *flight) finishOvertime(passed bool) {
	f.endOvertime()
	f.schedule.mu.Lock()
	f.schedule.overtime--
	*f.task.overtimeCount()--
	f.schedule.mu.Unlock()
	if passed {
		f.task.Late()
	}
}

// reserveOvertime reports whether one more probe of a task may keep listening, and counts it.
func (s *Schedule) reserveOvertime(t *Task) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	count := t.overtimeCount()
	if *count >= maxOvertime || s.overtime >= cap(s.slots)/overtimeShare {
		return false
	}
	*count++
	s.overtime++
	return true
}

// overtimeCount returns the count that maxOvertime limits. Schedule.mu guards it.
func (t *Task) overtimeCount() *int {
	if probeGroup := t.paces[0]; probeGroup != nil {
		return &probeGroup.overtime
	}
	return &t.overtime
}

// listenFor names the step for which the probe reads next, and so lets that read go into overtime. Libraries that read
// from goroutines of their own also watch the probe's first context, so their probes end at the timeout.
func (r *attempt) listenFor(doing string) {
	if !r.c.HTTP2 && r.c.Type.ListensLate() {
		r.awaited = doing
	}
}

// keepListening is called when a read has timed out. It reports whether the read may go on.
func (r *attempt) keepListening(c *conn, err error) bool {
	if decided := r.awaited == "" || r.res.RTT != 0; decided {
		return false
	}
	timeout := r.failure(r.withRedirect(r.failed(r.awaited, err)))
	longer, ok := Overtime(r.ctx, &timeout)
	if ok {
		r.ctx = longer
		c.rebind(longer)
	}
	return ok
}
