package update

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"

	"geodns/internal/base/limit"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// MaxWaiting limits the queued updates per zone, excluding the batch being stored.
const MaxWaiting = 4096

// maxBatchRecords limits the records per batch, so that a backlog does not become one huge edit. A
// single update may exceed it.
const maxBatchRecords = 1 << 16

// ErrBusy means that the zone's update queue is full.
var ErrBusy = fmt.Errorf("more than %d updates are queued for the zone; reduce the update rate, or batch changes into one message",
	MaxWaiting)

// Edit is a function that changes a zone, such as publish.Publisher.Edit. It calls edit at most
// once.
type Edit func(apex wire.Domain, edit func(cur *zone.Zone) []publish.Version) error

// Failed is called when updates fail with SERVFAIL. It is called once per group, with the number of
// updates and the cause.
type Failed func(apex wire.Domain, updates int, err error)

// Updater applies each zone's updates in arrival order. Updates that arrive during a write are
// batched, because storing a batch takes no longer than storing one. Zones do not block each other.
type Updater struct {
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts

	edit   Edit
	failed Failed
	most   func() int64 // zone size limit (see zone.Zone.Size)

	mu     sync.Mutex
	queues map[wire.Domain]*queue // active queues by apex
}

// queue holds a zone's pending updates.
type queue struct {
	apex    wire.Domain
	waiting []*job
	// full is true if an update was rejected since the last batch was taken.
	full bool
}

type job struct {
	req    *Request
	by     string
	grants Grants
	done   func(wire.Rcode, error)

	refusal error
	// depends is true if the job's result is valid only once the batch has been stored.
	depends bool
}

// NewUpdater returns an Updater that refuses updates that would grow a zone beyond maxSize().
func NewUpdater(edit Edit, failed Failed, maxSize func() int64) *Updater {
	return &Updater{edit: edit, failed: failed, most: maxSize, queues: map[wire.Domain]*queue{}}
}

// Submit queues a request for a zone, subject to grants. apex is in lower-case wire form. done is
// called once and must not block. It receives NOERROR when the change is stored and served (RFC
// 2136 3.5), SERVFAIL for a server-side failure, or the reason for a refusal.
func (u *Updater) Submit(apex wire.Domain, req *Request, by string, grants Grants, done func(wire.Rcode, error)) {
	first, ok := u.enqueue(apex, &job{req: req, by: by, grants: grants, done: done})
	if ok {
		return
	}
	u.Reached.Add(limit.UpdateQueue)
	if first {
		u.failed(apex, 1, ErrBusy)
	}
	done(wire.RcodeServFail, ErrBusy)
}

// enqueue queues a job. If the queue is full, ok is false, and first reports whether this is the
// first rejection since the last batch was taken.
func (u *Updater) enqueue(apex wire.Domain, j *job) (first, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	q := u.queues[apex]
	if q == nil {
		q = &queue{apex: apex}
		u.queues[apex] = q
		go u.run(q)
	}
	if len(q.waiting) >= MaxWaiting {
		first = !q.full
		q.full = true
		return first, false
	}
	q.waiting = append(q.waiting, j)
	return false, true
}

// run processes batches until the queue is empty.
func (u *Updater) run(q *queue) {
	for batch := u.take(q); len(batch) > 0; batch = u.take(q) {
		u.do(q.apex, batch)
	}
}

// take returns the next batch, or deletes the queue if it is empty.
func (u *Updater) take(q *queue) []*job {
	u.mu.Lock()
	defer u.mu.Unlock()
	q.full = false
	if len(q.waiting) == 0 {
		delete(u.queues, q.apex)
		return nil
	}
	n, records := 0, 0
	for ; n < len(q.waiting); n++ {
		records += len(q.waiting[n].req.Updates)
		if n > 0 && records > maxBatchRecords {
			break
		}
	}
	batch := q.waiting[:n:n]
	q.waiting = q.waiting[n:]
	if len(q.waiting) == 0 {
		q.waiting = nil // let the array be freed with the batch
	}
	return batch
}

// do applies and answers a batch. If the batch makes the zone's steering invalid or is risky, it is bisected so
// that only the offending updates are refused.
func (u *Updater) do(apex wire.Domain, batch []*job) {
	err := u.applyBatch(apex, batch)
	_, steering := errors.AsType[*publish.SteeringError](err)
	_, risky := errors.AsType[*publish.RiskError](err)
	if (steering || risky) && len(batch) > 1 {
		u.do(apex, batch[:len(batch)/2])
		u.do(apex, batch[len(batch)/2:])
		return
	}
	failed := 0
	for _, j := range batch {
		switch {
		case j.depends && steering:
			j.done(wire.RcodeRefused, refuse(wire.RcodeRefused, nil, "the zone's steering records would be invalid: %v", err))
		case j.depends && risky:
			j.done(wire.RcodeRefused, err)
		case err != nil && j.depends:
			failed++
			j.done(wire.RcodeServFail, err)
		default:
			j.done(RcodeOf(j.refusal), j.refusal)
		}
	}
	if failed > 0 {
		u.failed(apex, failed, err)
	}
}

// applyBatch applies a batch in one edit. A job's result depends on that edit if the job or an
// earlier one changed something. For example, a refusal caused by an earlier job's record is void
// if that record is never stored.
func (u *Updater) applyBatch(apex wire.Domain, batch []*job) (err error) {
	for _, j := range batch {
		j.refusal = nil
		j.depends = true // in case the edit fails before it reaches the job
	}
	// Answer every job even after a panic, or the zone would accept no more updates.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("internal error: panic in an update: %v\n%s", cause, debug.Stack())
		}
	}()
	return u.edit(apex, func(cur *zone.Zone) []publish.Version {
		var list []publish.Version
		for _, j := range batch {
			next, changes, err := Do(cur, j.req, j.grants)
			if err == nil {
				err = u.fits(cur, next)
			}
			j.refusal = err
			if err == nil && !changes.Empty() {
				list = append(list, publish.Version{Zone: next, Changes: changes, By: j.by, MayBorrow: j.req.MayBorrow})
				cur = next
			}
			j.depends = len(list) > 0
		}
		return list
	})
}

// fits returns an error if an update would grow a zone beyond the size limit. An oversized zone may
// still shrink.
func (u *Updater) fits(cur, next *zone.Zone) error {
	if most := u.most(); next.Size() > cur.Size() && int64(next.Size()) > most {
		u.Reached.Add(limit.ZoneFile)
		return refuse(wire.RcodeRefused, next.Apex(), "the zone would exceed %d MiB; delete records, or raise limits.zone-file", most>>20)
	}
	return nil
}
