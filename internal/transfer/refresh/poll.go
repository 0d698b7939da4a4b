package refresh

import (
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/failoversync"
	"geodns/internal/transfer/fetch"
)

// Each monitored zone is polled once per pulse interval; polls that exceed the rate limit are
// queued. A zone bypasses the queue when its answers start to depend on a reachable primary (see
// Verify), or when its primaries stop responding.

const (
	// A pollQueue starts one poll per pollGap on average, and at most pollBurst at once.
	pollGap   = 18 * time.Millisecond
	pollBurst = 100
)

// pollQueue limits the rate of polls with a token bucket.
type pollQueue struct {
	due.Item
	waiting queue
	full    time.Time // when the bucket is full again
}

// planPoll schedules a zone's next poll, unless one is pending.
func (e *entry) planPoll(at time.Time) {
	if e.poll.IsZero() && e.pollQueue == nil {
		e.poll = at
	}
}

func (e *entry) cancelPoll() {
	e.pollQueue.remove(e)
	e.poll, e.pollQueue = time.Time{}, nil
}

// queuePoll adds the zone to the poll queue of its first primary.
func (r *Refresher) queuePoll(e *entry, now time.Time) {
	e.cancelPoll()
	if len(e.primaries) == 0 {
		return
	}
	p := r.peer(e.primaries[0].Addr)
	q := &p.settled
	if e.link != failoversync.Connected || e.state.LastError != "" || r.o.Copies.Unsettled(e.apex) {
		q = &p.unsettled
	}
	e.pollQueue = &q.waiting
	q.waiting.push(e)
	if !q.Scheduled() {
		q.Value = q
		r.agenda.Set(&q.Item, now)
	}
}

// startPolls starts as many queued polls as the rate allows.
func (r *Refresher) startPolls(q *pollQueue, now time.Time) {
	for q.full = due.Later(q.full, now); q.waiting.len() > 0; q.full = q.full.Add(pollGap) {
		if q.full.Sub(now) >= pollBurst*pollGap {
			r.agenda.Set(&q.Item, now.Add(10*pollGap)) // batch several polls per wake-up
			return
		}
		r.dueNow(q.waiting.pop(), now)
	}
}

// pollAlike polls a batch of zones that have the same primary and link state as e, whose state is
// about to change. The cause, such as clock skew, may affect them too. Each zone that changes state
// triggers another batch.
func (r *Refresher) pollAlike(e *entry) {
	if len(e.primaries) == 0 || e.gone || e.link == failoversync.Connecting {
		return
	}
	p := r.peer(e.primaries[0].Addr)
	q := &p.settled
	if e.link == failoversync.Lost {
		q = &p.unsettled
	}
	q.full = time.Time{}
	r.startPolls(q, time.Now())
}

// dueNow starts a routine round, unless one is in progress.
func (r *Refresher) dueNow(e *entry, now time.Time) {
	e.cancelPoll()
	e.due = now
	r.schedule(e)
}

// Verify polls a zone immediately if it is waiting in a poll queue. Call it when Copies.Unsettled
// becomes true. It does not block.
func (r *Refresher) Verify(apex wire.Domain) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.zones[apex]; e != nil && e.pollQueue != nil {
		r.requestRefresh(e, check, time.Now())
		r.loop.Wake()
	}
}

// pollOrphans starts a refresh round for each monitored zone whose primaries are all dead, so that
// the loss is detected on time. These rounds send nothing until a primary recovers.
func (r *Refresher) pollOrphans(now time.Time) {
	for _, e := range r.zones {
		if e.at == asking || !r.isMonitored(e) ||
			slices.ContainsFunc(e.primaries, func(p fetch.Primary) bool { return !r.peer(p.Addr).dead() }) {
			continue
		}
		if e.link == failoversync.Connected {
			// Measure from the primaries' last response for any zone, not from this zone's last
			// poll.
			last := e.lastContact
			for _, p := range e.primaries {
				last = due.Later(last, r.peer(p.Addr).alive)
			}
			e.lost = due.First(e.lost, last.Add(LostAfter))
		}
		r.dueNow(e, now)
	}
}
