package zonestore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

// Timers is the refresh state of a secondary zone (RFC 1034 4.3.5). Times are stored with
// microsecond precision.
type Timers struct {
	Serial uint32
	// Refreshed is when the copy was last confirmed as current, Refresh is when to check again, and
	// Expire is when to stop serving the zone.
	Refreshed, Refresh, Expire time.Time
	Primary                    string // the server that the zone was transferred from
	Key                        string // the TSIG key used; "-" for no key, "" if unknown
	// NeedsAXFR means that a full transfer is due, regardless of the serial.
	NeedsAXFR bool
}

// timersWait is how long timer writes are delayed for batching.
const timersWait = 2 * time.Second

// waitingTimers holds the unwritten timers, by apex.
type waitingTimers struct {
	mu      sync.Mutex
	all     map[wire.Domain]Timers
	flush   *time.Timer // nil if no flush is scheduled
	closed  bool
	flushMu sync.Mutex // serialises flushes
}

// PutTimers queues a zone's timers. They are written in a batch within two seconds, or by Close.
// Losing them in a crash costs only one query to the primary.
func (s *Store) PutTimers(apex wire.Domain, t Timers) error {
	if len(t.Primary) > maxField {
		return fmt.Errorf("primary server name for %s is too long (%d bytes); the limit is %d",
			apex.String(), len(t.Primary), maxField)
	}
	w := &s.timers
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return fmt.Errorf("cannot write %s: store is closed", s.path)
	}
	if w.all == nil {
		w.all = map[wire.Domain]Timers{}
	}
	w.all[apex] = t
	s.flushLater()
	return nil
}

// flushLater schedules a flush. The caller must hold s.timers.mu.
func (s *Store) flushLater() {
	if w := &s.timers; len(w.all) > 0 && w.flush == nil && !w.closed {
		w.flush = time.AfterFunc(timersWait, func() { _ = s.FlushTimers() })
	}
}

// FlushTimers writes the queued timers. If it fails, they stay queued.
func (s *Store) FlushTimers() error {
	w := &s.timers
	w.flushMu.Lock()
	defer w.flushMu.Unlock()
	w.mu.Lock()
	list := maps.Clone(w.all)
	if w.flush != nil {
		w.flush.Stop()
		w.flush = nil
	}
	w.mu.Unlock()
	if len(list) == 0 {
		return nil
	}
	err := s.commit(len(list)*perChange, func(b *batch) error {
		// bbolt splits pages only on commit, so unsorted inserts would take quadratic time.
		for _, apex := range slices.Sorted(maps.Keys(list)) {
			b.put(bucketTimers, []byte(apex), encodeTimers(list[apex]))
		}
		return nil
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		maps.DeleteFunc(w.all, func(apex wire.Domain, t Timers) bool {
			written, ok := list[apex]
			return ok && t == written // timers that have changed meanwhile stay queued
		})
	}
	s.flushLater()
	return err
}

// Timers returns a zone's timers and reports whether it has any.
func (s *Store) Timers(apex wire.Domain) (t Timers, ok bool, err error) {
	w := &s.timers
	w.mu.Lock()
	t, ok = w.all[apex]
	w.mu.Unlock()
	if ok {
		return t.truncated(), true, nil
	}
	err = s.view(func(tx *bolt.Tx) error {
		if b := tx.Bucket([]byte(bucketTimers)); b == nil || b.Get([]byte(apex)) == nil {
			return nil
		}
		payload, err := get(tx, bucketTimers, string(apex))
		if err == nil {
			t, err = decodeTimers(payload)
		}
		ok = err == nil
		return err
	})
	if errors.Is(err, ErrCorrupt) {
		return Timers{}, false, s.corruptZone(apex, err)
	}
	return t, ok, err
}

// truncated returns t with its times truncated to the stored precision.
func (t Timers) truncated() Timers {
	d := decoder{rest: appendTime(appendTime(appendTime(nil, t.Refreshed), t.Refresh), t.Expire)}
	t.Refreshed = d.time()
	t.Refresh = d.time()
	t.Expire = d.time()
	return t
}

// close makes further calls to PutTimers fail.
func (w *waitingTimers) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
}

// forget drops a zone's queued timers.
func (w *waitingTimers) forget(apex wire.Domain) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.all, apex)
}

func encodeTimers(t Timers) []byte {
	b := binary.AppendUvarint(make([]byte, sealSize, 64), uint64(t.Serial))
	b = appendTime(appendTime(appendTime(b, t.Refreshed), t.Refresh), t.Expire)
	b = appendText(appendText(b, t.Primary), t.Key)
	if t.NeedsAXFR {
		return append(b, 1)
	}
	return append(b, 0)
}

func decodeTimers(payload []byte) (Timers, error) {
	d := &decoder{rest: payload}
	t := Timers{Serial: d.number32(), Refreshed: d.time(), Refresh: d.time(), Expire: d.time(), Primary: d.text()}
	if d.err == nil && len(d.rest) > 0 { // older releases did not write these fields
		t.Key = d.text()
		t.NeedsAXFR = d.octet() == 1
	}
	return t, d.err
}
