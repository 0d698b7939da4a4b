package publish

import (
	"sync"

	"geodns/internal/dns/wire"
)

// writeQueue is the write-behind queue. It stores versions that are already served, then announces
// them. Each zone's versions are stored in order.
type writeQueue struct {
	st   *Storage
	mu   sync.Mutex
	done *sync.Cond
	// drafts holds the pending versions by apex; an entry remains while a worker handles the zone.
	// waiting is the queue of zones, and running is the number of workers.
	drafts  map[wire.Domain][]*draft
	waiting []wire.Domain
	running int
	// failedWrites holds each zone's newest version that could not be stored, by apex.
	failedWrites map[wire.Domain]*draft
	// expected holds the apexes of zones with a write about to be queued. Their new version may
	// already be live.
	expected map[wire.Domain]bool
}

// maxWriters limits how many zones are stored concurrently. Concurrent writes share the cost of an
// fsync.
const maxWriters = 32

func newWriteQueue(st *Storage) *writeQueue {
	q := &writeQueue{st: st, drafts: map[wire.Domain][]*draft{}, failedWrites: map[wire.Domain]*draft{}, expected: map[wire.Domain]bool{}}
	q.done = sync.NewCond(&q.mu)
	return q
}

// expect marks the drafts' zones as having a pending write, so that wait blocks until done is
// called.
func (q *writeQueue) expect(list []*draft) (done func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, d := range list {
		q.expected[d.apex] = true
	}
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		for _, d := range list {
			delete(q.expected, d.apex)
		}
		q.done.Broadcast()
	}
}

func (q *writeQueue) add(d *draft) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, busy := q.drafts[d.apex]; !busy {
		q.waiting = append(q.waiting, d.apex)
	}
	q.drafts[d.apex] = append(q.drafts[d.apex], d)
	if q.running < maxWriters {
		q.running++
		go q.run()
	}
}

// run stores versions until the queue is empty.
func (q *writeQueue) run() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) > 0 {
		key := q.waiting[0]
		q.waiting = q.waiting[1:]
		list := q.drafts[key]
		q.drafts[key] = nil
		q.mu.Unlock()
		for _, d := range list {
			if err := q.st.keep(d); err != nil {
				q.st.o.Failed(d.apex, StoreFailed, err)
			}
			if !d.announced {
				// Announce even an unchanged zone: it may have been removed and added again, in
				// which case monitoring of its secondaries must restart.
				q.st.o.Served(d.zone)
			}
		}
		q.mu.Lock()
		if len(q.drafts[key]) > 0 {
			q.waiting = append(q.waiting, key) // more versions have arrived, and the other zones go first
			continue
		}
		delete(q.drafts, key)
		q.done.Broadcast()
	}
	q.running--
	q.done.Broadcast()
}

// wait blocks until a zone has no pending writes.
func (q *writeQueue) wait(apex wire.Domain) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, busy := q.drafts[apex]; busy || q.expected[apex]; _, busy = q.drafts[apex] {
		q.done.Wait()
	}
}

// flush blocks until there are no pending writes.
func (q *writeQueue) flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.running > 0 {
		q.done.Wait()
	}
}

// failedWrite returns a zone's newest version that could not be stored, or nil.
func (q *writeQueue) failedWrite(apex wire.Domain) *draft {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.failedWrites[apex]
}

// recordResult marks a version for retry if its write failed, and clears the mark otherwise.
func (q *writeQueue) recordResult(d *draft, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failedWrites[d.apex] = d
	if err == nil {
		delete(q.failedWrites, d.apex)
	}
}

// UnstoredCount returns the number of zones whose newest version could not be stored.
func (st *Storage) UnstoredCount() int { return len(st.UnstoredZones()) }

// Flush waits for pending writes and retries failed ones once.
func (st *Storage) Flush() {
	st.behind.flush()
	st.RetryWrites()
	st.behind.flush()
}

// Close flushes pending writes and waits for compactions, so that the store can be closed safely.
func (st *Storage) Close() {
	st.Flush()
	st.compacting.Wait()
}

// WaitStored waits for a zone's pending writes. Call it before sending the zone to another server.
func (st *Storage) WaitStored(apex wire.Domain) { st.behind.wait(apex) }

// UnstoredZones returns the apexes of the zones that UnstoredCount counts.
func (st *Storage) UnstoredZones() (apexes []wire.Domain) {
	st.behind.mu.Lock()
	defer st.behind.mu.Unlock()
	for apex := range st.behind.failedWrites {
		apexes = append(apexes, apex)
	}
	return apexes
}

// Unstored waits for a zone's pending writes, and reports whether the last one failed.
func (st *Storage) Unstored(apex wire.Domain) bool {
	st.behind.wait(apex)
	return st.behind.failedWrite(apex) != nil
}

// RetryWrites requeues the zone versions that could not be stored.
func (st *Storage) RetryWrites() {
	for _, apex := range st.UnstoredZones() {
		unlock := st.locks.lock(apex)
		st.behind.wait(apex) // a pending write may replace the failed version
		if failedWrite := st.behind.failedWrite(apex); failedWrite != nil {
			again := *failedWrite
			again.announced = true
			st.behind.add(&again)
		}
		unlock()
	}
}
