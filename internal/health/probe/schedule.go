package probe

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/limit"
)

// Task is a target that is probed periodically.
type Task struct {
	// Every is the interval between probe starts, randomly shortened a little so that targets don't
	// synchronise. Timeout limits each probe.
	Every, Timeout time.Duration
	// Prepare, if set, runs before each probe. Its time does not count towards Timeout.
	Prepare func(context.Context)
	// Probe makes one attempt. The context ends after Timeout.
	Probe func(context.Context) Result
	// Report receives each result and its start time. It may be called once more shortly after
	// Remove.
	Report func(r Result, began time.Time)
	// Late, if set, lets a probe keep listening after its timeout, and is called if it then passes: see Overtime.
	Late func()
	// Zone is the first zone to use the task (see Share). The task counts towards that zone's limit
	// on concurrent probes. If Zone is empty, no such limit applies.
	Zone string
	// Addr is the probed address, used for rate limiting. If it is zero, there is no rate limit.
	Addr netip.Addr
	// ProbeGroup, if not empty, names the tasks with which this one takes turns: only health.Turns of them start in each
	// interval. They must have the same Every. The turns go to each Lane in rotation.
	ProbeGroup string
	Lane       atomic.Uint32
	// YieldsTo is for a task outside a probe group. It names the probe group whose reservations the task waits for: see reserve.go.
	YieldsTo string
	// SkipsRedirects lets an HTTP probe start where the previous one was redirected to: see shortcut.go.
	SkipsRedirects atomic.Bool
	shortcut       atomic.Pointer[shortcut]
	interrupted    atomic.Bool // the probe has followed a redirect, and then got 429: see reserve.go

	next     due.Item  // the next probe
	zones    []account // zones that use the task; see Share
	charged  account   // account charged for the probe in flight
	paces    [4]*pace  // rate limiters for the probe group, address, network and server
	passed   int       // number of rate limiters passed so far
	queued   string    // the list in which it last waited at a rate limiter
	started  bool      // a probe has been sent
	running  bool      // a probe is in flight
	again    bool      // probe again as soon as the current probe finishes
	parked   bool      // see Park
	resting  bool      // it is parked, and no probe is due or in flight
	gone     bool
	overtime int    // see overtimeCount
	cancel   func() // cancels the probe in flight; nil if there is none
}

// Schedule starts probes when they are due. It uses one goroutine, plus one per probe in flight.
type Schedule struct {
	// Primary, if set before the first Add, returns the server that a zone is transferred
	// from, or zero for a local zone.
	Primary func(zone string) netip.AddrPort
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts

	slots chan struct{} // semaphore for probes in flight

	mu       sync.Mutex
	queue    due.Queue // of tasks, and of the gates of rate limiters
	paces    map[paceKey]*pace
	inFlight map[account]int
	overtime int // the probes that listen beyond their timeout; they have no slot
	loop     due.Loop
	probing  sync.WaitGroup
}

const (
	// jitter shortens each interval by a random fraction of up to 1/jitter.
	jitter = 10
	// restart is the retry delay when the limit on concurrent probes has been reached.
	restart = 10 * time.Millisecond
	// crowdedFor is the minimum retry delay when a zone has too many probes in flight.
	crowdedFor = 100 * time.Millisecond
	// lateness sets the stall threshold. If this process notices a deadline more than
	// Timeout/lateness late, the failure doesn't count against the target.
	lateness = 2
)

// NewSchedule returns a Schedule with the given limit on probes in flight.
func NewSchedule(most int) *Schedule {
	return &Schedule{
		slots: make(chan struct{}, most), loop: due.NewLoop(), paces: map[paceKey]*pace{}, inFlight: map[account]int{},
	}
}

// Add schedules a task. Its first probe is due immediately.
func (s *Schedule) Add(t *Task) {
	s.mu.Lock()
	t.next.Value, t.zones = t, []account{s.accountOf(t.Zone)}
	s.queue.Set(&t.next, time.Now())
	s.join(t)
	s.mu.Unlock()
	s.loop.Wake()
}

// Remove stops a task. A probe in flight is cancelled and not reported.
func (s *Schedule) Remove(t *Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !t.gone {
		s.leave(t)
	}
	if t.cancel != nil {
		t.cancel()
	}
	t.gone = true
	s.queue.Set(&t.next, time.Time{})
}

// Soon starts the next probe immediately, or as soon as the one in flight finishes. A task that waits in
// its probe group moves to its current Lane.
func (s *Schedule) Soon(t *Task) {
	s.mu.Lock()
	if !t.gone {
		if t.running {
			t.again = true
		} else if t.next.Scheduled() || t.resting {
			t.resting = false
			s.queue.Set(&t.next, time.Now())
		} else if t.passed == 0 && t.ProbeGroup != "" {
			t.paces[0].changeLane(t)
		}
	}
	s.mu.Unlock()
	s.loop.Wake()
}

// Park suspends or resumes a task's periodic probes, after the one that is already planned. Soon and Rouse still start one.
func (s *Schedule) Park(t *Task, parked bool) {
	s.mu.Lock()
	t.parked = parked
	s.mu.Unlock()
	if !parked {
		s.Rouse(t, time.Now())
	}
}

// Rouse plans one probe of a parked task, unless one is planned or in flight already.
func (s *Schedule) Rouse(t *Task, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.resting && !t.gone {
		t.resting = false
		s.queue.Set(&t.next, at)
		s.loop.Wake()
	}
}

// Rests reports whether a task is parked, and has no probe planned or in flight.
func (s *Schedule) Rests(t *Task) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return t.resting
}

// Next returns when a task's next probe is due. The time is zero while a probe is in flight, and in
// the past while the task is queued.
func (s *Schedule) Next(t *Task) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.running {
		return time.Time{}
	}
	return t.next.At
}

// Run starts probes until the context ends, then waits for the cancelled probes to return.
func (s *Schedule) Run(ctx context.Context) {
	defer s.probing.Wait()
	s.loop.Run(ctx, func() time.Duration { return s.start(ctx) })
}

// start launches the probes that are due and returns the time until the next one.
func (s *Schedule) start(ctx context.Context) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		now := time.Now()
		item := s.queue.Take(now)
		if item == nil {
			return s.queue.Wait(now)
		}
		if p, gate := item.Value.(*pace); gate { // a rate limiter has room for its next task
			s.open(p, now)
			continue
		}
		t := item.Value.(*Task)
		if s.awaitReservation(t, now) {
			continue
		}
		if !s.pass(t, now) { // the task waits at a rate limiter, which queues it again
			if takesTurns := t.passed == 0; !takesTurns { // a probe group is the first limiter, and no sign of overload
				s.Reached.Add(limit.ProbeRate)
			}
			continue
		}
		if s.crowded(t) {
			s.Reached.Add(limit.ProbesInFlight)
			s.queue.Set(item, now.Add(max(crowdedFor, t.Timeout/10)))
			continue
		}
		select {
		case s.slots <- struct{}{}:
		default: // all slots are taken, so the task keeps its place in the queue
			s.Reached.Add(limit.ProbesInFlight)
			s.queue.Set(item, item.At)
			return restart
		}
		t.running = true
		t.started = true
		t.passed = 0
		s.count(t, 1)
		removable, cancel := context.WithCancel(ctx)
		t.cancel = cancel
		f := &flight{schedule: s, task: t, began: now, untimed: removable, running: ctx, limited: t.isLimited(now)}
		s.probing.Go(func() { s.probe(f) })
	}
}

// probe runs a task once, reports the result and schedules the next probe.
//
// An HTTP probe only just fits into a stack of 8 KiB, and costs a tenth more CPU time if the stack must grow
// while it connects. So the functions between here and the connection keep few copies of a Result.
func (s *Schedule) probe(f *flight) {
	t := f.task
	if t.Prepare != nil {
		t.Prepare(f.untimed)
		f.began = time.Now()
	}
	f.untimed = context.WithValue(f.untimed, flightKey{}, f)
	limited, cancel := context.WithTimeout(f.untimed, t.Timeout)
	defer cancel()
	f.stall = newStallDetector(limited)
	r := t.Probe(limited)
	if f.endOvertime != nil {
		f.finishOvertime(r.OK)
		return
	}
	s.finish(f.untimed, t, &r, f.began, f.stall.late())
}

// finish reports a probe's result and schedules the next probe. late is from the probe's stallDetector.
func (s *Schedule) finish(ctx context.Context, t *Task, r *Result, began time.Time, late time.Duration) {
	s.mu.Lock()
	<-s.slots
	s.count(t, -1)
	gone := ctx.Err() != nil // the task was removed, or the schedule has stopped
	t.cancel()
	t.cancel = nil
	t.noteRefusal(r)
	s.updateReservation(t, time.Now())
	s.mu.Unlock()
	if gone {
		return
	}
	// Report before rescheduling, to keep results in order. Don't hold the lock: the callback may
	// add or remove tasks.
	t.Report(discountStall(*r, late, t.Timeout), began)
	s.mu.Lock()
	defer s.mu.Unlock()
	t.running = false
	t.resting = t.parked && !t.again
	if t.gone || t.resting {
		return
	}
	early := time.Duration(rand.Int64N(int64(t.Every)/jitter + 1))
	next := began.Add(t.Every - early)
	if t.again {
		next = time.Now()
		t.again = false
	}
	s.queue.Set(&t.next, next)
	s.loop.Wake()
}

// stallDetector detects whether this process was running at a probe's deadline. A process that was
// suspended or starved of CPU may have sent its request too late. A late return from the probe does
// not prove a stall, because an unkillable program has the same effect.
type stallDetector struct {
	deadline time.Time
	stop     func() bool
	woken    chan time.Time // when the deadline was noticed
}

func newStallDetector(limited context.Context) *stallDetector {
	c := &stallDetector{woken: make(chan time.Time, 1)}
	c.deadline, _ = limited.Deadline()
	c.stop = context.AfterFunc(limited, func() { c.woken <- time.Now() })
	return c
}

// late returns the delay between the deadline and the moment this process noticed it. Call it
// before cancelling the context.
func (c *stallDetector) late() time.Duration {
	at := time.Now()
	if !c.stop() {
		at = <-c.woken
	}
	return at.Sub(c.deadline)
}

// discountStall turns a timeout into a local failure if this process was stalled.
func discountStall(r Result, late, timeout time.Duration) Result {
	if r.Silent && !r.Local && late > timeout/lateness {
		r.Local = true
		r.Reason = clean(fmt.Sprintf("result ignored because this machine stalled for %s: %s", late.Round(time.Millisecond), r.Reason))
	}
	return r
}
