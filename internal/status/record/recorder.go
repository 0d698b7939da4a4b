package record

import (
	"context"
	"log/slog"
	"os/user"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lasting"
)

const (
	// stall is the time between two steps from which the server counts as absent.
	stall = 12 * Second
	// maxWaitingSights limits the sights that wait for a slow disk. The oldest are lost first.
	maxWaitingSights = 8
	// startWait covers the first survey, and the step that writes it.
	startWait = 5 * time.Second
)

// Recorder writes one server's part of the record. Set its exported fields, and then call Run.
type Recorder struct {
	Archive  *Archive
	Listener *Listener
	Log      *slog.Logger
	Server   string

	mu     sync.Mutex
	sights []*Sight

	writtenTo atomic.Int64
	failure   lasting.Fault
}

// See hands over a sight, and never waits for the disk.
func (r *Recorder) See(s *Sight) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sights = append(r.sights[max(0, len(r.sights)+1-maxWaitingSights):], s)
}

func (r *Recorder) takeSights() (sights []*Sight) {
	r.mu.Lock()
	defer r.mu.Unlock()
	sights, r.sights = r.sights, nil
	return sights
}

// WrittenTo returns the time until which the server's lines say all that it has seen, or 0.
func (r *Recorder) WrittenTo() Time { return Time(r.writtenTo.Load()) }

// AwaitStart waits briefly until the start is on record, so that a story includes the absence before it.
func (r *Recorder) AwaitStart() {
	for limit := time.Now().Add(startWait); r.WrittenTo() == 0 && time.Now().Before(limit); {
		time.Sleep(startWait / 100)
	}
}

// Run records until ctx is done.
func (r *Recorder) Run(ctx context.Context, start Start) {
	w := newWriter(r.Archive, r.Server, start)
	stepped := TimeOf(time.Now())
	for running := true; running; {
		running = due.Rest(ctx, time.Second)
		now := TimeOf(time.Now())
		if now-stepped > stall || now < stepped-stall {
			w.resume(stepped, now)
		}
		stepped = now
		sights := r.takeSights()
		if w.latest == nil && sights == nil {
			continue
		}
		day := w.day
		for _, s := range sights {
			w.step(now, s, nil)
		}
		w.step(now, nil, nameUsers(r.Listener.take()))
		if !running {
			w.stop(now)
		}
		r.writtenTo.Store(int64(now))
		r.flush()
		if w.day != day {
			r.Archive.prune(now)
		}
	}
}

func (r *Recorder) flush() {
	err := r.Archive.flush()
	switch r.failure.Update(lasting.KindOf(err)) {
	case lasting.Began:
		r.Log.Warn("cannot store the history: its newest entries will be lost at a restart", "event", "history-write-failed",
			"error", err, "remedy", "free disk space, or let the server's user write to that directory")
	case lasting.Ended:
		r.Log.Info("the history is being stored again", "event", "history-write-resumed")
	}
}

// nameUsers replaces the IDs of users, which mean nothing on another server, or after a year.
func nameUsers(events []Event) []Event {
	for i := range events {
		e := &events[i]
		if e.User == "" {
			continue
		}
		if u, err := user.LookupId(e.User); err == nil {
			e.User = u.Username
		} else {
			e.User = "uid " + e.User
		}
	}
	return events
}
