package publish

import "sync"

// writeQueue is the write-behind queue. It stores versions that are already served, then announces
// them. Each zone's versions are stored in order.
type writeQueue struct {
	st   *Storage
	mu   sync.Mutex
	done *sync.Cond
	// drafts holds the pending versions by apex; an entry remains while a worker handles the zone.
	// waiting is the queue of zones, and running is the number of workers.
	drafts  map[string][]*draft
	waiting []string
	running int
	// failedWrites holds each zone's newest version that could not be stored, by apex.
	failedWrites map[string]*draft
	// expected holds the apexes of zones with a write about to be queued. Their new version may
	// already be live.
	expected map[string]bool
}

// maxWriters limits how many zones are stored concurrently. Concurrent writes share the cost of an
// fsync.
const maxWriters = 32

func newWriteQueue(st *Storage) *writeQueue {
	b := &writeQueue{st: st, drafts: map[string][]*draft{}, failedWrites: map[string]*draft{}, expected: map[string]bool{}}
	b.done = sync.NewCond(&b.mu)
	return b
}

// expect marks the drafts' zones as having a pending write, so that wait blocks until done is
// called.
func (b *writeQueue) expect(list []*draft) (done func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, d := range list {
		b.expected[string(d.Apex)] = true
	}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, d := range list {
			delete(b.expected, string(d.Apex))
		}
		b.done.Broadcast()
	}
}

func (b *writeQueue) add(d *draft) {
	b.mu.Lock()
	defer b.mu.Unlock()
	key := string(d.Apex)
	if _, busy := b.drafts[key]; !busy {
		b.waiting = append(b.waiting, key)
	}
	b.drafts[key] = append(b.drafts[key], d)
	if b.running < maxWriters {
		b.running++
		go b.run()
	}
}

// run stores versions until the queue is empty.
func (b *writeQueue) run() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.waiting) > 0 {
		key := b.waiting[0]
		b.waiting = b.waiting[1:]
		list := b.drafts[key]
		b.drafts[key] = nil
		b.mu.Unlock()
		for _, d := range list {
			if err := b.st.keep(d); err != nil {
				b.st.o.Failed(d.Apex, StoreFailed, err)
			}
			if !d.announced {
				// Announce even an unchanged zone: it may have been removed and added again, in
				// which case monitoring of its secondaries must restart.
				b.st.o.Served(d.zone)
			}
		}
		b.mu.Lock()
		if len(b.drafts[key]) > 0 {
			b.waiting = append(b.waiting, key)
			continue
		}
		delete(b.drafts, key)
		b.done.Broadcast()
	}
	b.running--
	b.done.Broadcast()
}

// wait blocks until a zone has no pending writes.
func (b *writeQueue) wait(apex []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, busy := b.drafts[string(apex)]; busy || b.expected[string(apex)]; _, busy = b.drafts[string(apex)] {
		b.done.Wait()
	}
}

// flush blocks until there are no pending writes.
func (b *writeQueue) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.running > 0 {
		b.done.Wait()
	}
}

// failedWrite returns a zone's newest version that could not be stored, or nil.
func (b *writeQueue) failedWrite(apex []byte) *draft {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failedWrites[string(apex)]
}

// recordResult marks a version for retry if its write failed, and clears the mark otherwise.
func (b *writeQueue) recordResult(d *draft, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failedWrites[string(d.Apex)] = d
	if err == nil {
		delete(b.failedWrites, string(d.Apex))
	}
}

// UnstoredCount returns the number of zones whose newest version could not be stored.
func (st *Storage) UnstoredCount() int {
	st.behind.mu.Lock()
	defer st.behind.mu.Unlock()
	return len(st.behind.failedWrites)
}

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
func (st *Storage) WaitStored(apex []byte) { st.behind.wait(apex) }

// UnstoredZones returns the apexes of the zones that UnstoredCount counts.
func (st *Storage) UnstoredZones() (apexes [][]byte) {
	st.behind.mu.Lock()
	defer st.behind.mu.Unlock()
	for apex := range st.behind.failedWrites {
		apexes = append(apexes, []byte(apex))
	}
	return apexes
}

// Unstored waits for a zone's pending writes, and reports whether the last one failed.
func (st *Storage) Unstored(apex []byte) bool {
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
