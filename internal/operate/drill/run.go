package drill

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"geodns/internal/geo/place"
	"geodns/internal/operate/forecast"
	"geodns/internal/steer"
	"geodns/internal/steer/world"
)

// The default duration of a drill, and its limits.
const (
	DefaultFor = 5 * time.Minute
	MinFor     = time.Second
	MaxFor     = time.Hour
	// maxReturn limits the wait for recovery.
	maxReturn = 10 * time.Minute
)

// Order is a request to run a drill.
type Order struct {
	Site Site
	For  time.Duration
	How  FailureMode
	// Force runs the drill even if a name would lose its last live node.
	Force bool
	// Weighting applies to the plan: see Options.
	Weighting forecast.Weighting
}

func (o *Order) check() error {
	switch {
	case o.For < MinFor || o.For > MaxFor:
		return fmt.Errorf("--for must be between %v and %v, not %v; for example, --for 5m", MinFor, MaxFor, o.For)
	case o.How != HowTimeout && o.How != HowRefused:
		return fmt.Errorf("invalid --how %q: must be timeout or refused", o.How)
	}
	return nil
}

// Server holds a Runner's dependencies.
type Server struct {
	World   func() *world.World
	Refused func(a netip.Addr, own bool) bool // reports whether probing an address is forbidden
	Table   func() *place.Table               // returns nil without geolocation data
	// PerSecond returns the measured query rate, or 0 if unknown.
	PerSecond func() float64
	Log       *slog.Logger
}

// Runner runs drills, one at a time.
type Runner struct {
	Setup

	loss   *Loss
	server Server

	mu      sync.Mutex
	current *drill // the running drill, or nil
	closed  string // reason for refusing new drills; empty until Close
}

type drill struct {
	state State
	plan  *Plan
	sampler
	stop   chan string // receives the reason for each stop request
	events chan Event
}

// NewRunner returns a Runner that simulates outages through l.
func NewRunner(l *Loss, s Server) *Runner { return &Runner{loss: l, server: s} }

// Now returns the state of the running drill, or false if none is running.
func (r *Runner) Now() (State, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == nil {
		return State{}, false
	}
	return r.current.state, true
}

// Stop ends the running drill and returns its state, or false if none is running. The final report
// is delivered to the caller of Run.
func (r *Runner) Stop(why string) (State, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == nil {
		return State{}, false
	}
	select {
	case r.current.stop <- why:
	default: // already stopping
	}
	return r.current.state, true
}

// Close ends the running drill without waiting for recovery, and refuses new drills.
func (r *Runner) Close(why string) {
	r.mu.Lock()
	r.closed = why
	r.mu.Unlock()
	// The first Stop ends the outage, and the second ends the wait for recovery.
	r.Stop(why)
	r.Stop(why)
}

// Reopen undoes Close.
func (r *Runner) Reopen() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = ""
}

// Run simulates the loss of a site and reports progress through emit. It ends when the time is up,
// Stop is called, ctx is cancelled or emit fails. The site is always restored before Run returns.
func (r *Runner) Run(ctx context.Context, o Order, emit func(Event) error) error {
	if err := o.check(); err != nil {
		return err
	}
	plan, err := r.Plan(o.Site, nil, o.Weighting, nil)
	if err != nil {
		return err
	}
	if plan.Targets == 0 {
		return fmt.Errorf("no nodes are probed at %s, so a drill would have no effect: add a check= tag to the site's steering policies, "+
			"or run geodns status to see which addresses are excluded from probing", o.Site.Name)
	}
	if plan.Lost > 0 && !o.Force {
		return emit(Event{Plan: plan, Refused: true})
	}
	d := &drill{
		plan: plan, sampler: *newSampler(plan), stop: make(chan string, 2), events: make(chan Event, 4),
		state: State{Site: o.Site.Name, Zone: o.Site.Zone, How: o.How},
	}
	lost := plan.scene.lose(o.How)
	if err := r.begin(d, lost, o.For); err != nil {
		return err
	}
	return r.follow(ctx, d, lost, emit)
}

// begin starts the outage unless a drill is already running.
func (r *Runner) begin(d *drill, x *lost, lasts time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.closed != "":
		return errors.New("cannot start a drill: " + r.closed)
	case r.current != nil:
		return fmt.Errorf("a drill is already running for site %s; end it with geodns drill stop", r.current.state.Site)
	}
	for range sampleEvery / lookEvery {
		d.last = nil // force a fresh sample
		d.sample(r.server.World(), time.Now(), 0, before)
	}
	d.state.Since = time.Now()
	d.state.Until = d.state.Since.Add(lasts)
	if !r.loss.begin(x) {
		return errors.New("a drill is already running")
	}
	r.current = d
	r.server.Log.Warn("drill started: simulating probe failures for the site", "event", "drill-started",
		"site", d.state.Site, "how", string(d.state.How),
		"until", d.state.Until.UTC().Format(time.RFC3339), "targets", d.plan.Targets)
	return nil
}

// follow runs the drill in a goroutine and forwards its events, so that a slow reader can't delay
// it.
func (r *Runner) follow(ctx context.Context, d *drill, x *lost, emit func(Event) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	begun := d.state
	running.Go(func() {
		defer close(d.events)
		r.execute(ctx, d, x)
	})
	if err := emit(Event{Plan: d.plan}); err != nil {
		return err
	}
	if err := emit(Event{Begun: &begun}); err != nil {
		return err
	}
	for e := range d.events {
		if err := emit(e); err != nil {
			return err
		}
	}
	return nil
}

// execute runs the outage and recovery phases, then sends the report.
func (r *Runner) execute(ctx context.Context, d *drill, x *lost) {
	end := r.phase(ctx, d, during, d.state.Until)
	ended := time.Now()
	r.loss.finish(x)
	r.mu.Lock()
	d.state.Over = true
	r.mu.Unlock()
	r.server.Log.Warn("drill ended: probes resumed", "event", "drill-ended", "site", d.state.Site, "why", end,
		"lasted", ended.Sub(d.state.Since).Round(time.Millisecond).String(), "probes-not-sent", x.intercepted.Load())
	d.last = nil
	r.phase(ctx, d, after, ended.Add(d.recoveryTimeout()))
	report := d.report(ended, end, x.intercepted.Load())
	if report.Back {
		r.loss.forget()
	}
	r.server.Log.Info("drill evaluated", "event", "drill-evaluated", "site", d.state.Site, "held", report.Held, "back", report.Back)
	r.mu.Lock()
	r.current = nil
	r.mu.Unlock()
	d.events <- Event{Report: report}
}

// phase samples answers until the outage or recovery phase ends, and returns the reason it ended.
func (r *Runner) phase(ctx context.Context, d *drill, ph phase, until time.Time) string {
	begin := time.Now()
	if ph == during {
		begin = d.state.Since
	}
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	next := begin.Add(time.Second)
	for {
		now := time.Now()
		d.sample(r.server.World(), now, now.Sub(begin), ph)
		switch {
		case !now.Before(until):
			return "the drill ended on schedule"
		case ph == after && d.allRecovered():
			return "all names recovered"
		case !now.Before(next):
			next = next.Add(time.Second)
			d.emit(now.Sub(begin), until.Sub(now), ph, r.server.PerSecond())
		}
		select {
		case <-tick.C:
		case why := <-d.stop:
			// Capture changes made just before the stop.
			d.sample(r.server.World(), time.Now(), time.Since(begin), ph)
			return why
		case <-ctx.Done():
			return "the client disconnected"
		}
	}
}

// emit queues a progress event, or drops it if the reader has fallen behind.
func (d *drill) emit(since, left time.Duration, ph phase, perSecond float64) {
	t := Tick{Seconds: since.Seconds(), Left: left.Seconds(), Over: ph == after, Answers: d.recent(), PerSecond: perSecond}
	t.Names, t.Gone, t.Back = d.progress()
	if len(d.events) < cap(d.events)-1 { // reserve one slot for the report
		d.events <- Event{Tick: &t}
	}
}

// recoveryTimeout returns the worst-case recovery time, assuming maximum flap damping.
func (d *drill) recoveryTimeout() (most time.Duration) {
	for _, w := range d.watches {
		for i, away := range w.subject.Unreachable.Targets {
			if !away {
				continue
			}
			c := &w.subject.Before.Checks[w.subject.Before.Targets[i].Check]
			most = max(most, steer.HealthRule(&c.Check).LongestRecovery()+time.Second)
		}
	}
	return min(most, maxReturn)
}

func (d *drill) report(ended time.Time, end string, probes uint64) *Report {
	rep := &Report{
		State: d.state, Ended: ended, End: end, Targets: d.plan.Targets, Probes: probes,
		Names: []Measured{}, NamesAll: d.plan.NamesAll, Held: true, Back: d.allRecovered(),
	}
	lasted := ended.Sub(d.state.Since)
	for _, x := range d.watches {
		m := x.result(lasted)
		// An expected failover that couldn't be verified counts as a failure.
		if x.judged() && m.Verdict != Held {
			rep.Held = false
		}
		rep.Names = append(rep.Names, m)
	}
	return rep
}
