package refresh

import (
	"context"
	"sync"
	"time"
)

// Run refreshes zones until ctx is done, then waits for attempts in flight. Call it once.
func (r *Refresher) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	r.loop.Run(ctx, func() time.Duration { return r.step(ctx, &jobs) })
}

// step runs the work that is due and returns how long to sleep.
func (r *Refresher) step(ctx context.Context, jobs *sync.WaitGroup) time.Duration {
	r.mu.Lock()
	now := time.Now()
	var expired []*entry
	for it := r.agenda.Take(now); it != nil; it = r.agenda.Take(now) {
		switch of := it.Value.(type) {
		case *primary:
			r.list(of, now)
		case *pollQueue:
			r.startPolls(of, now)
		case *entry:
			if r.due(of, now) {
				expired = append(expired, of)
			}
		}
	}
	r.dispatch(ctx, jobs, now)
	sleep := r.agenda.Wait(now)
	changed := r.changedLinks
	r.changedLinks = nil
	r.mu.Unlock()
	for _, e := range expired {
		r.o.Copies.Expire(e.apex)
		e.serving.Unlock()
	}
	if len(changed) > 0 && r.o.OnLinkChange != nil {
		r.o.OnLinkChange(changed...)
	}
	return sleep
}

// endExpired calls Expire for a zone that expired before it was added.
func (r *Refresher) endExpired(e *entry) {
	e.serving.Lock()
	defer e.serving.Unlock()
	r.mu.Lock()
	still := e.expired && !e.gone
	r.mu.Unlock()
	if still {
		r.o.Log.Warn("zone expired while the server was stopped: answering SERVFAIL until it is transferred again",
			"event", "zone-expired", "zone", e.apex.String(), "expired", e.expires)
		r.o.Copies.Expire(e.apex)
	}
}

func (e *entry) expire() {
	e.expired = true
	e.state.Held = false
	e.ahead = nil
}

// due handles a zone's timers and reports whether its copy has just expired. If so, it returns with
// e.serving locked.
func (r *Refresher) due(e *entry, now time.Time) (expired bool) {
	next := time.Time{}
	if !e.expires.IsZero() && !e.expired && !now.Before(e.expires) {
		// Postpone the expiry if a new version is being installed.
		if expired = e.serving.TryLock(); expired {
			e.expire()
			e.due = now // retry immediately, since a primary may have recovered
			r.o.Log.Error("zone expired: answering SERVFAIL until it is transferred again", "event", "zone-expired",
				"zone", e.apex.String(), "refreshed", e.state.LastOK, "error", e.state.LastError)
		} else {
			next = now.Add(busy)
		}
	}
	if !e.lost.IsZero() && !now.Before(e.lost) {
		r.markLost(e, now)
	}
	if !e.poll.IsZero() && !now.Before(e.poll) {
		r.queuePoll(e, now)
	}
	if e.at == idle && !now.Before(e.due) {
		r.begin(e, now)
	}
	if next.IsZero() {
		next = e.next()
	}
	r.agenda.Set(&e.Item, next)
	return expired
}
