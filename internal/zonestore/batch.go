package zonestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"sync"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"geodns/internal/dns/wire"
)

// Requests that arrive during a transaction are batched into the next transaction, because syncing
// many changes to disk takes no longer than syncing one.

// maxBatch limits the total size of the requests in one transaction, in octets.
const maxBatch = 8 << 20

// manyAdded is the number of new zones after which their pages are released. They are not read until the next start.
const manyAdded = 256

// request is one atomic change to the store.
type request struct {
	// do may be called more than once. It must finish all reads and checks before its first write,
	// so that an error leaves the transaction unchanged.
	do   func(*batch) error
	size int // approximate size in bytes
	err  error
	// wake receives true if this request must run the next transaction, or false once it is done.
	wake chan bool
}

// commits is the queue of pending requests.
type commits struct {
	mu      sync.Mutex
	waiting []*request
	busy    bool
}

// take dequeues the requests for the next transaction.
func (c *commits) take() []*request {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, size := 0, 0
	for n < len(c.waiting) && (n == 0 || size+c.waiting[n].size <= maxBatch) {
		size += c.waiting[n].size
		n++
	}
	list := c.waiting[:n:n]
	c.waiting = c.waiting[n:]
	return list
}

// pass wakes the oldest pending request to run the next transaction.
func (c *commits) pass() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.busy = len(c.waiting) > 0; c.busy {
		c.waiting[0].wake <- true
	}
}

// commit runs the given function in a transaction shared with other requests, and returns once that
// transaction is on disk.
func (s *Store) commit(size int, do func(*batch) error) error {
	r := &request{do: do, size: size, wake: make(chan bool, 1)}
	c := &s.commits
	c.mu.Lock()
	c.waiting = append(c.waiting, r)
	lead := !c.busy
	c.busy = true
	c.mu.Unlock()
	if !lead {
		lead = <-r.wake
	}
	if !lead {
		return r.err // another request's transaction has included this one
	}
	list := c.take()
	dead := s.run(list)
	c.pass()
	for _, other := range list {
		if other != r {
			other.wake <- false
		}
	}
	s.retire(dead)
	return r.err
}

// run executes requests in one transaction and returns the obsolete generations. If the store is
// full, it trims history and retries once.
func (s *Store) run(list []*request) []uint64 {
	size := 0
	for _, r := range list {
		size += r.size
	}
	dead, err := s.transact(list)
	if errors.Is(err, bolterrors.ErrMaxSizeReached) && s.shed(int64(size)) {
		dead, err = s.transact(list)
	}
	if err != nil {
		err = s.cannotWrite(err)
		for _, r := range list {
			r.err = err
		}
		return nil
	}
	return dead
}

// transact executes requests in one transaction.
func (s *Store) transact(list []*request) (dead []uint64, err error) {
	b := &batch{s: s, heads: map[wire.Domain]*head{}}
	err = s.write(func(tx *bolt.Tx) error {
		b.tx = tx
		for _, r := range list {
			r.err = r.do(b)
			if b.err != nil {
				return b.err
			}
		}
		return b.finish()
	})
	if err == nil {
		s.serials.makeRoom(b.zoneDelta)
		s.appendSerials(b.notes)
	}
	if s.added.Add(int64(b.zoneDelta)) >= manyAdded {
		s.added.Store(0)
		s.releasePages()
	}
	return b.dead, err
}

// batch is a transaction that several requests share.
type batch struct {
	s         *Store
	tx        *bolt.Tx
	heads     map[wire.Domain]*head // modified zone heads, by apex
	dead      []uint64
	zoneDelta int    // change in the number of zones
	notes     []byte // lines for the serials file
	err       error  // the first database error, which fails the whole transaction
}

// head returns a copy of a zone's root entry.
func (b *batch) head(apex wire.Domain) (head, error) {
	if h := b.heads[apex]; h != nil {
		return *h, nil
	}
	h, err := readHead(b.tx, apex)
	switch {
	case err == nil:
		return *h, nil
	case isDamage(err):
		return head{}, b.s.corruptZone(apex, err)
	}
	return head{}, err
}

// headOrNew is like head, but returns an empty head if the zone is not stored yet.
func (b *batch) headOrNew(apex wire.Domain) (head, error) {
	h, err := b.head(apex)
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	return h, err
}

func (b *batch) setHead(apex wire.Domain, h *head) { b.heads[apex] = h }

// put fills in a blob's checksum and writes the blob. The caller must reserve the first sealSize
// bytes for the checksum.
func (b *batch) put(bucket string, key, blob []byte) {
	if b.err != nil {
		return
	}
	var in *bolt.Bucket
	if in, b.err = b.tx.CreateBucketIfNotExists([]byte(bucket)); b.err != nil {
		return
	}
	if bucket == bucketContents || bucket == bucketChanges {
		// Most keys are inserted in ascending order.
		in.FillPercent = 0.9
	}
	b.err = in.Put(key, sealed(bucket, string(key), blob))
}

func (b *batch) delete(bucket string, key []byte) {
	if in := b.tx.Bucket([]byte(bucket)); in != nil && b.err == nil {
		b.err = in.Delete(key)
	}
}

// finish writes the modified heads and the zone count.
func (b *batch) finish() error {
	for apex, h := range b.heads {
		if !b.hasZone(apex) {
			b.zoneDelta++
		}
		if m, ok := b.s.members.Load(apex); ok {
			h.member = m.(Member)
		}
		b.s.noted.addTo(h, apex)
		blob := append(make([]byte, sealSize), encodeHead(h)...)
		b.put(bucketZones, []byte(apex), blob)
		if h.known {
			b.notes = append(b.notes, line(apex, serialEntry{h.tail.Serial, sumOf(blob)})...)
		}
	}
	if b.err != nil || b.zoneDelta == 0 {
		return b.err
	}
	n, err := zoneCount(b.tx)
	if err != nil {
		return err
	}
	return putZoneCount(b.tx, n+b.zoneDelta)
}

// hasZone reports whether the zone exists in the database, as seen by this transaction.
func (b *batch) hasZone(apex wire.Domain) bool {
	in := b.tx.Bucket([]byte(bucketZones))
	return in != nil && in.Get([]byte(apex)) != nil
}

// A zone's snapshots and journal are each stored under a generation: a unique ID that is never
// reused. Keys are big-endian: (generation, blob number) for snapshots, and (generation, change
// number, blob number) for changes.

func contentKey(gen uint64, blob uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(make([]byte, 0, 12), gen), blob)
}

func changeKey(gen, n uint64, blob uint32) []byte {
	key := binary.BigEndian.AppendUint64(make([]byte, 0, 20), gen)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(key, n), blob)
}

// generations counts the readers of each generation, so that an obsolete one is not dropped while
// in use.
type generations struct {
	mu   sync.Mutex
	last uint64         // most recently assigned generation
	held map[uint64]int // number of readers, by generation
	dead map[uint64]bool
}

func (s *Store) newGeneration() uint64 {
	g := &s.gens
	g.mu.Lock()
	defer g.mu.Unlock()
	g.last++
	return g.last
}

// hold reads a zone's head and keeps the data that it references from being deleted until release
// is called.
func (s *Store) hold(apex wire.Domain) (*head, error) {
	// Without the lock, retire could delete a generation after the head is read but before the
	// reader is counted.
	s.gens.mu.Lock()
	defer s.gens.mu.Unlock()
	h, err := s.head(apex)
	if err != nil {
		return nil, s.cannotRead(apex, err)
	}
	for _, gen := range h.generations() {
		s.gens.held[gen]++
	}
	return h, nil
}

func (s *Store) release(h *head) {
	s.gens.mu.Lock()
	buried := false
	for _, gen := range h.generations() {
		if s.gens.held[gen]--; s.gens.held[gen] <= 0 {
			delete(s.gens.held, gen)
			buried = buried || s.gens.dead[gen]
		}
	}
	s.gens.mu.Unlock()
	if buried {
		s.retire(nil)
	}
}

// isHeld reports whether a generation is being read.
func (s *Store) isHeld(gen uint64) bool {
	s.gens.mu.Lock()
	defer s.gens.mu.Unlock()
	return s.gens.held[gen] > 0
}

// retire deletes obsolete generations, deferring those that are still being read. A failed deletion
// is retried, at the latest when the store is reopened.
func (s *Store) retire(dead []uint64) {
	g := &s.gens
	g.mu.Lock()
	for _, gen := range dead {
		g.dead[gen] = true
	}
	var list []uint64
	for gen := range g.dead {
		if g.held[gen] == 0 {
			list = append(list, gen)
			delete(g.dead, gen)
		}
	}
	g.mu.Unlock()
	for i, gen := range list {
		if err := s.drop(gen); err != nil {
			// The next call tries the rest again.
			g.mu.Lock()
			for _, gen := range list[i:] {
				g.dead[gen] = true
			}
			g.mu.Unlock()
			return
		}
	}
}

// dropBatch is the maximum number of blobs deleted per transaction, so that other writers are not
// blocked for long.
const dropBatch = 2048

// drop deletes all blobs of a generation.
func (s *Store) drop(gen uint64) error {
	prefix := binary.BigEndian.AppendUint64(nil, gen)
	for _, name := range []string{bucketContents, bucketChanges} {
		for more := true; more; {
			keys, err := viewValue(s, func(tx *bolt.Tx) ([][]byte, error) { return keysOf(tx.Bucket([]byte(name)), prefix, dropBatch), nil })
			if err != nil {
				return err
			}
			more = len(keys) == dropBatch
			if len(keys) == 0 {
				break
			}
			err = s.commit(len(keys)*perChange, func(b *batch) error {
				for _, key := range keys {
					b.delete(name, key)
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func keysOf(b *bolt.Bucket, prefix []byte, most int) (keys [][]byte) {
	if b == nil {
		return nil
	}
	c := b.Cursor()
	for k, _ := c.Seek(prefix); bytes.HasPrefix(k, prefix) && len(keys) < most; k, _ = c.Next() {
		keys = append(keys, bytes.Clone(k))
	}
	return keys
}
