package zonestore

import (
	"bytes"
	"errors"
	"fmt"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

const (
	// blobSize is the target size of a blob. A new blob is started once this size is reached.
	blobSize = 256 << 10
	// stageSize is the number of octets buffered for one transaction.
	stageSize = 4 << 20
	// After reading at least largeRead octets, the store releases its mapped pages.
	largeRead = 1 << 20
)

// Records iterates over a zone's records in any order. It stops at the first error, including one
// from yield, and returns it.
type Records func(yield func(*wire.RR) error) error

// PutContent stores a snapshot of a zone, replacing any snapshot of the same kind. Records are
// streamed, so they need not fit in memory. The SOA's serial must match v. source is the hash of
// the input.
//
// If kind is Current, history restarts at this version, earlier changes are dropped, and a
// concurrent change to the zone causes ErrChanged. An error or a crash leaves the old snapshot
// intact.
func (s *Store) PutContent(apex wire.Domain, kind Kind, v Version, source Hash, each Records) error {
	if kind >= kinds {
		return fmt.Errorf("internal error: unknown snapshot kind %d", kind)
	}
	before, err := s.lookup(apex)
	if err != nil {
		return err
	}
	w, err := s.gather(apex, each)
	if err == nil && w.serial != v.Serial {
		err = fmt.Errorf("cannot store zone %s: SOA serial is %d, expected %d", apex.String(), w.serial, v.Serial)
	}
	journal := s.newGeneration()
	if err == nil {
		err = s.commit(w.size, func(b *batch) error {
			h, err := b.headOrNew(apex)
			switch {
			case isDamage(err):
				// Replace the corrupt head. The data that it referenced is deleted when the store
				// is reopened.
				h = head{}
			case err != nil:
				return err
			case kind == Current && (h.journal != before.journal || h.next != before.next):
				return faultf(ErrChanged, "zone %s changed while it was being stored; snapshot discarded", apex.String())
			}
			b.replace(&h, kind, w.finish(b, v, source))
			if kind == Current {
				b.dead = append(b.dead, h.resetHistory(v, source, journal)...)
			}
			b.setHead(apex, &h)
			return nil
		})
	}
	if err == nil {
		s.logged.Delete(apex.String()) // new damage is logged again
	}
	return w.end(err)
}

// replace installs a new snapshot and marks the old one as obsolete.
func (b *batch) replace(h *head, kind Kind, c stored) {
	if h.has(kind) {
		b.dead = append(b.dead, h.contents[kind].gen)
	}
	h.contents[kind] = c
}

// lookup returns a zone's head, or an empty head if it is missing or corrupt.
func (s *Store) lookup(apex wire.Domain) (head, error) {
	h, err := s.head(apex)
	switch {
	case err == nil:
		return *h, nil
	case isDamage(err), errors.Is(err, ErrNotFound):
		return head{}, nil
	}
	return head{}, fmt.Errorf("cannot read %s: %w", s.path, err)
}

// snapshotWriter writes a zone's records under a new generation, which stays invisible to readers
// until the zone's head is updated.
type snapshotWriter struct {
	s      *Store
	packer packer
	gen    uint64
	// full holds the completed blobs that are waiting to be written. written counts those that are
	// already stored.
	full    [][]byte
	written uint32
	blob    []byte
	size    int // bytes waiting to be written

	records int
	octets  int64 // bytes written so far
	serial  uint32
	hasSOA  bool
}

// gather feeds all records to a new snapshotWriter. The caller must call its end method, even after
// an error.
func (s *Store) gather(apex wire.Domain, each Records) (*snapshotWriter, error) {
	w := &snapshotWriter{s: s, gen: s.newGeneration(), packer: packer{apex: apex}}
	if wire.NameLen([]byte(apex)) != len(apex) {
		return w, fmt.Errorf("%q is not a valid zone name", []byte(apex))
	}
	err := each(w.add)
	if err == nil && !w.hasSOA {
		err = fmt.Errorf("cannot store zone %s: it has no SOA", apex.String())
	}
	return w, err
}

func (w *snapshotWriter) add(rr *wire.RR) error {
	if w.blob == nil {
		// Most zones are small, so only later blobs are allocated at full size.
		size := sealSize + 1<<10
		if w.records > 0 {
			size = blobSize + 4<<10
		}
		w.blob = make([]byte, sealSize, size)
		w.packer.reset()
	}
	if rr.Type == wire.TypeSOA && bytes.Equal(rr.Owner, []byte(w.packer.apex)) {
		if w.serial, w.hasSOA = wire.SOASerial(rr.Data); !w.hasSOA {
			return fmt.Errorf("zone %s has a malformed SOA record", wire.NameString(rr.Owner))
		}
	}
	var err error
	if w.blob, err = w.packer.append(w.blob, rr, 0); err != nil {
		return err
	}
	w.records++
	if len(w.blob) >= blobSize {
		w.close()
		if w.size >= stageSize {
			return w.stage()
		}
	}
	return nil
}

// close finishes the current blob.
func (w *snapshotWriter) close() {
	if w.blob != nil {
		w.full = append(w.full, w.blob)
		w.size += len(w.blob)
		w.blob = nil
	}
}

// stage writes the completed blobs to the database.
func (w *snapshotWriter) stage() error {
	err := w.s.commit(w.size, func(b *batch) error {
		w.put(b)
		return nil
	})
	if err != nil {
		return err
	}
	w.octets += int64(w.size)
	w.written += uint32(len(w.full))
	w.full, w.size = nil, 0
	return nil
}

func (w *snapshotWriter) put(b *batch) {
	for i, blob := range w.full {
		b.put(bucketContents, contentKey(w.gen, w.written+uint32(i)), blob)
	}
}

// finish writes the remaining blobs, in the transaction that updates the head.
func (w *snapshotWriter) finish(b *batch, v Version, source Hash) stored {
	w.close()
	w.put(b)
	return stored{
		Content: Content{Version: v, Source: source, Records: w.records, Octets: w.octets + int64(w.size)},
		gen:     w.gen, blobs: w.written + uint32(len(w.full)),
	}
}

// end cleans up and returns err. On failure it drops the blobs that were already written.
func (w *snapshotWriter) end(err error) error {
	if err != nil && w.written > 0 {
		w.s.retire([]uint64{w.gen})
	}
	if w.octets > 0 {
		w.s.releasePages()
	}
	return err
}

// Content calls rec for each record in a zone's snapshot. The record is valid only during the call.
// After an error the caller must discard the records received, because they may be incomplete. The
// error is ErrNotFound if the snapshot doesn't exist.
func (s *Store) Content(apex wire.Domain, kind Kind, rec func(*wire.RR) error) (Content, error) {
	h, err := s.hold(apex)
	if err != nil {
		return Content{}, err
	}
	defer s.release(h)
	if kind >= kinds || !h.has(kind) {
		return Content{}, s.cannotRead(apex, ErrNotFound)
	}
	return s.read(apex, &h.contents[kind], rec)
}

func (s *Store) read(apex wire.Domain, c *stored, rec func(*wire.RR) error) (Content, error) {
	if c.Octets >= largeRead {
		defer s.releasePages()
	}
	u := &unpacker{apex: apex}
	var buf []byte
	var rr wire.RR
	records := 0
	for i := range c.blobs {
		err := s.look(func(tx *bolt.Tx) error {
			payload, err := get(tx, bucketContents, string(contentKey(c.gen, i)))
			buf = append(buf[:0], payload...) // a copy, so that slow readers don't block writers
			return err
		})
		if err != nil {
			return Content{}, s.cannotRead(apex, err)
		}
		for u.reset(buf); len(u.rest) > 0; records++ {
			if _, err := u.next(&rr); err != nil {
				return Content{}, s.cannotRead(apex, err)
			}
			if err := rec(&rr); err != nil {
				return Content{}, err
			}
		}
	}
	if records != c.Records {
		return Content{}, s.cannotRead(apex, damagef("incomplete zone snapshot: found %d of %d records", records, c.Records))
	}
	return c.Content, nil
}

// cannotRead wraps a read error with the zone name and the store's path.
func (s *Store) cannotRead(apex wire.Domain, err error) error {
	switch {
	case isDamage(err):
		return s.corruptZone(apex, err)
	case errors.Is(err, ErrNotFound):
		return faultf(ErrNotFound, "%s: requested version of zone %s not found", s.path, apex.String())
	}
	return fmt.Errorf("cannot read zone %s from %s: %w", apex.String(), s.path, err)
}

// corruptZone returns the error for a corrupt zone, and logs it once per zone.
func (s *Store) corruptZone(apex wire.Domain, err error) error {
	name := apex.String()
	if _, logged := s.logged.LoadOrStore(name, true); !logged {
		s.log.Error("cannot load the latest zone version: store is corrupt", "event", "stored-zone-damaged",
			"zone", name, "file", s.path, "damage", err.Error())
	}
	return fmt.Errorf("%s: stored zone %s is corrupt: %w", s.path, name, err)
}
