package zonestore

import (
	"bytes"
	"errors"
	"sort"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

// Append atomically adds changes to a zone's journal and returns once they are on disk. Concurrent
// calls share a transaction. The error is ErrOutOfSequence if a change does not start at the preceding
// serial, and ErrNotFound if the zone has not been created by Begin or PutContent.
//
// The oldest changes are trimmed to stay within the limits, except those that Load needs. See NeedsCompaction.
func (s *Store) Append(apex wire.Domain, changes ...*Change) error {
	if s.temporary {
		return ErrJournalFull
	}
	if len(changes) == 1 && len(changes[0].Del)+len(changes[0].Add) >= stagedChange {
		return s.appendStaged(apex, changes[0])
	}
	return s.appendTogether(apex, changes...)
}

// appendTogether is Append in one transaction.
func (s *Store) appendTogether(apex wire.Domain, changes ...*Change) error {
	list := make([]*packed, len(changes))
	size := 0
	for i, c := range changes {
		p, err := pack(apex, c, nil)
		if err != nil {
			return err
		}
		if i > 0 && c.From != changes[i-1].Serial {
			return faultf(ErrOutOfSequence, "a change to %s starts at serial %d, but the previous one ends at %d",
				apex.String(), c.From, changes[i-1].Serial)
		}
		list[i] = p
		size += int(p.size)
	}
	if len(list) == 0 {
		return nil
	}
	err := s.commit(size, func(b *batch) error { return b.append(apex, list) })
	if size >= stageSize {
		s.releasePages()
	}
	return err
}

func (b *batch) append(apex wire.Domain, list []*packed) error {
	h, err := b.head(apex)
	switch {
	case err == nil && !h.known, errors.Is(err, ErrNotFound):
		return b.s.cannotRead(apex, ErrNotFound)
	case err != nil:
		return err
	case h.tail.Serial != list[0].From:
		return faultf(ErrOutOfSequence, "cannot store the change to %s: it starts at serial %d, but the stored serial is %d",
			apex.String(), list[0].From, h.tail.Serial)
	}
	l := b.s.limits(&h)
	if h.overflowsWith(list, l) {
		return faultf(ErrJournalFull, "the journal for zone %s is full and needs compaction", apex.String())
	}
	for _, p := range list {
		if !h.has(Current) && p.size > l.octets {
			// The change is too large to keep, and there is no snapshot that needs it for replay.
			// IXFR needs an unbroken sequence, so drop all earlier changes too.
			p.cut()
			b.dead = append(b.dead, h.journal)
			h.journal = b.s.newGeneration()
			h.first = h.next
			h.oldest = p.From
			h.octets = 0
		}
		b.putChange(h.journal, h.next, p)
		h.advance(&p.entry)
	}
	b.trim(&h, l)
	b.setHead(apex, &h)
	return nil
}

// overflowsWith reports whether the changes in list must wait for a newer snapshot. Those since the snapshot
// cannot be trimmed, because loading the zone needs them.
func (h *head) overflowsWith(list []*packed, l bounds) bool {
	if !h.has(Current) {
		return false
	}
	size := int64(0)
	for _, p := range list {
		size += p.size
	}
	// The first change after a snapshot may have any size.
	tooLarge := h.behind > 0 && h.behind+size > maxBehind*l.octets
	// Serials are comparable only within half of the serial space (RFC 1982 3.2).
	tooFar := list[len(list)-1].Serial-h.contents[Current].Serial >= 1<<31
	return tooLarge || tooFar
}

// Begin records a version whose records need not be stored, because they can be read from its
// source again. It drops the Seed snapshot, if any. Unless v is already the newest stored version,
// Begin also drops the Current snapshot and restarts history at v.
func (s *Store) Begin(apex wire.Domain, v Version, source Hash) error {
	journal := s.newGeneration()
	return s.commit(perChange, func(b *batch) error {
		h, err := b.headOrNew(apex)
		if err != nil {
			return err
		}
		b.replace(&h, Seed, stored{})
		if h.known && h.tail.Serial == v.Serial && !h.lost {
			h.source = source
		} else {
			b.replace(&h, Current, stored{})
			b.dead = append(b.dead, h.resetHistory(v, source, journal)...)
		}
		b.setHead(apex, &h)
		return nil
	})
}

// SetSource replaces the source hash of a zone's newest version, if its serial matches.
func (s *Store) SetSource(apex wire.Domain, serial uint32, source Hash) error {
	return s.commit(perChange, func(b *batch) error {
		h, err := b.head(apex)
		if err != nil || !h.known || h.tail.Serial != serial {
			return err
		}
		h.source = source
		b.setHead(apex, &h)
		return nil
	})
}

// Compact stores a snapshot of the zone, whose serial must be in the journal. Older changes are
// kept for transfers and history as far as the limits allow. Append may be called concurrently.
func (s *Store) Compact(apex wire.Domain, each Records) error {
	before, err := s.lookup(apex)
	if err != nil {
		return err
	}
	w, err := s.gather(apex, each)
	if err == nil {
		err = s.commit(w.size, func(b *batch) error { return b.compact(apex, w, before.journal) })
	}
	return w.end(err)
}

// compact installs the records in w as the zone's Current snapshot. It fails if the journal was
// replaced, because the same serial may then identify different records.
func (b *batch) compact(apex wire.Domain, w *snapshotWriter, journal uint64) error {
	h, err := b.head(apex)
	switch {
	case err != nil:
		return err
	case h.journal != journal:
		return faultf(ErrChanged, "the history of zone %s was reset during compaction; the stored zone is unchanged", apex.String())
	}
	n, err := findChange(b.tx, &h, w.serial)
	if err != nil {
		return b.s.cannotRead(apex, err)
	}
	v, source, err := versionBefore(b.tx, &h, n, w.serial)
	if err != nil {
		return b.s.cannotRead(apex, err)
	}
	behind, err := replaySize(b.tx, &h, n)
	if err != nil {
		return b.s.cannotRead(apex, err)
	}
	b.replace(&h, Current, w.finish(b, v, source))
	h.replay = n
	h.behind = behind
	b.trim(&h, b.s.limits(&h))
	b.setHead(apex, &h)
	return nil
}

// versionBefore returns what is known of the version that change n starts from, which has the given serial.
func versionBefore(tx *bolt.Tx, h *head, n uint64, serial uint32) (Version, Hash, error) {
	switch {
	case n >= h.next:
		return h.tail, h.source, nil
	case n > h.first:
		e, err := readEntry(tx, h.journal, n-1)
		return e.Version, e.Source, err
	}
	// The change that made this version is not in the journal.
	switch {
	case h.has(Current) && h.contents[Current].Serial == serial:
		return h.contents[Current].Version, h.contents[Current].Source, nil
	case h.begin.Serial == serial:
		return h.begin, Hash{}, nil
	}
	return Version{Serial: serial}, Hash{}, nil
}

// replaySize returns the size of change n and all later ones, or ErrNotFound if one of them has lost its records.
func replaySize(tx *bolt.Tx, h *head, n uint64) (size int64, err error) {
	for ; n < h.next; n++ {
		e, err := readEntry(tx, h.journal, n)
		if err != nil {
			return 0, err
		}
		if e.Cut {
			return 0, ErrNotFound
		}
		size += e.size
	}
	return size, nil
}

// findChange returns the number of the change that starts at the given serial, or h.next for the
// newest serial. Binary search works because the serials ascend and span less than half of the
// serial space (RFC 1982 3.2; see trim).
func findChange(tx *bolt.Tx, h *head, from uint32) (uint64, error) {
	// Serials wrap around, so they are compared by their distance from the oldest.
	distance := from - h.oldest
	switch {
	case !h.known || distance > h.tail.Serial-h.oldest:
		return 0, ErrNotFound
	case from == h.tail.Serial:
		return h.next, nil
	}
	var failed error
	var found entry
	i := sort.Search(int(h.next-h.first), func(i int) bool {
		e, err := readEntry(tx, h.journal, h.first+uint64(i))
		if err != nil {
			failed = err
			return true
		}
		if e.From-h.oldest < distance {
			return false
		}
		found = e
		return true
	})
	switch {
	case failed != nil:
		return 0, failed
	case i == int(h.next-h.first) || found.From != from:
		return 0, ErrNotFound
	}
	return h.first + uint64(i), nil
}

// Journal calls f for each change from the given serial to the newest. Changes are streamed, and f
// may retain them. Those appended during the call are not included. The error is ErrNotFound if the
// journal does not reach back to the serial.
func (s *Store) Journal(apex wire.Domain, from uint32, f func(*Change) error) error {
	h, err := s.hold(apex)
	if err != nil {
		return err
	}
	defer s.release(h)
	var n uint64
	err = s.look(func(tx *bolt.Tx) (err error) {
		n, err = findChange(tx, h, from)
		return err
	})
	if err != nil {
		return s.cannotRead(apex, err)
	}
	return s.changes(apex, h, n, from, f)
}

// Load reads a zone's Current snapshot and then the later changes, like Content followed by
// Journal. The result describes only the snapshot.
func (s *Store) Load(apex wire.Domain, rec func(*wire.RR) error, change func(*Change) error) (Content, error) {
	h, err := s.hold(apex)
	if err != nil {
		return Content{}, err
	}
	defer s.release(h)
	if h.lost {
		return Content{}, s.cannotRead(apex, damagef("the latest version (serial %d) is lost", h.tail.Serial))
	}
	if !h.has(Current) {
		return Content{}, s.cannotRead(apex, ErrNotFound)
	}
	c, err := s.read(apex, &h.contents[Current], rec)
	if err == nil {
		err = s.changes(apex, h, h.replay, c.Serial, change)
	}
	return c, err
}

// changes calls f for change n and all later changes. Change n must start at the given serial.
func (s *Store) changes(apex wire.Domain, h *head, n uint64, from uint32, f func(*Change) error) (err error) {
	if h.octets >= largeRead {
		defer s.releasePages()
	}
	var ahead []*packed // change n and those after it, as far as they have been read
	for ; n < h.next; n++ {
		if len(ahead) == 0 {
			if ahead, err = s.readAhead(apex, h, n); err != nil {
				return s.cannotRead(apex, err)
			}
		}
		p := ahead[0]
		ahead = ahead[1:]
		e := &p.entry
		if e.From != from {
			return s.cannotRead(apex, damagef("journal entry starts at serial %d, expected %d", e.From, from))
		}
		if e.Cut {
			return s.cannotRead(apex, ErrNotFound)
		}
		c, err := unpack(apex, e, p.blobs)
		if err != nil {
			return s.cannotRead(apex, err)
		}
		if err := f(c); err != nil {
			return err
		}
		from = e.Serial
	}
	if from != h.tail.Serial {
		return s.cannotRead(apex, damagef("journal ends at serial %d, expected %d", from, h.tail.Serial))
	}
	return nil
}

// readAhead reads about blobSize bytes of changes from number n on, in one short transaction.
func (s *Store) readAhead(apex wire.Domain, h *head, n uint64) (list []*packed, err error) {
	err = s.look(func(tx *bolt.Tx) error {
		if gone, err := trimmed(tx, apex, h.journal, n); gone || err != nil {
			return errors.Join(err, ErrNotFound)
		}
		for size := int64(0); n < h.next && size < blobSize; n++ {
			// Copy the blobs out of the transaction, so that slow readers don't block writers.
			p, err := assemble(h.journal, n, func(key string) ([]byte, error) {
				payload, err := get(tx, bucketChanges, key)
				return bytes.Clone(payload), err
			})
			if err != nil {
				return err
			}
			list = append(list, p)
			size += p.size
		}
		return nil
	})
	return list, err
}

// assemble reads a change and its records, calling read for each blob.
func assemble(journal, n uint64, read func(key string) ([]byte, error)) (*packed, error) {
	payload, err := read(string(changeKey(journal, n, 0)))
	if err != nil {
		return nil, err
	}
	e, records, err := decodeEntry(payload)
	p := &packed{entry: e, blobs: [][]byte{records}}
	for i := uint32(1); i < e.parts && err == nil; i++ {
		records, err = read(string(changeKey(journal, n, i)))
		p.blobs = append(p.blobs, records)
	}
	return p, err
}

// trimmed reports whether change n was dropped after the zone's head was read.
func trimmed(tx *bolt.Tx, apex wire.Domain, journal, n uint64) (bool, error) {
	h, err := readHead(tx, apex)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil && h.journal == journal && n < h.first, err
}

// History returns summaries of a zone's last n versions, newest first.
func (s *Store) History(apex wire.Domain, n int) (list []Summary, err error) {
	h, err := s.hold(apex)
	if err != nil {
		return nil, err
	}
	defer s.release(h)
	err = s.look(func(tx *bolt.Tx) error {
		for i := h.next; i > h.first && len(list) < n; i-- {
			e, err := readEntry(tx, h.journal, i-1)
			if err != nil {
				if gone, _ := trimmed(tx, apex, h.journal, i-1); gone {
					return nil
				}
				return err
			}
			list = append(list, e.Summary)
		}
		return nil
	})
	if err != nil {
		return nil, s.cannotRead(apex, err)
	}
	// The version at which the history began has no change, and is listed if all changes since then are.
	untrimmed := h.known && h.begin.Serial == h.oldest
	listedAll := len(list) == int(h.next-h.first)
	if untrimmed && listedAll && len(list) < n {
		list = append(list, Summary{From: h.begin.Serial, Version: h.begin, Whole: true})
	}
	return list, nil
}
