package zonestore

import (
	"cmp"
	"errors"
	"math"
	"slices"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/base/limit"
	"geodns/internal/dns/wire"
)

// Limits holds the store's size limits. Zero fields select the defaults.
type Limits struct {
	// ZoneJournal limits the size of a zone's journal, in bytes. The default is 64 MiB or the size
	// of the zone, whichever is larger.
	ZoneJournal int64
	// Total limits the file size, in bytes (default 8 GiB). At the limit, changes needed only for
	// history are dropped, largest journal first. If that does not free enough space, writes are
	// refused.
	Total int64
	// Changes limits the number of changes per zone (default 200,000).
	Changes int
	// Reached, if not nil, counts the changes that are dropped to fit ZoneJournal or Changes.
	Reached *limit.Counts
}

const (
	defaultJournal = 64 << 20
	defaultChanges = 200_000
	// maxFile is the default limit on the file size, in octets.
	maxFile = min(8<<30, math.MaxInt>>1)

	// maxBehind limits a zone's uncompacted changes, as a multiple of the journal limit.
	maxBehind = 4
	// trimBatch limits the number of changes trimmed per append.
	trimBatch = 1024
)

// SetLimits replaces the limits, which take effect with the next change.
func (s *Store) SetLimits(l Limits) {
	s.limit.Store(&l)
	// bbolt reads MaxSize during writes, so set it inside a write transaction.
	_ = s.write(func(*bolt.Tx) error {
		s.db.MaxSize = s.total()
		return errUnchanged
	})
}

// errUnchanged rolls back a transaction that writes nothing.
var errUnchanged = errors.New("nothing to write")

// total returns the limit on the file size, in octets.
func (s *Store) total() int {
	if l := s.limit.Load(); l != nil && l.Total > 0 {
		return int(min(l.Total, math.MaxInt>>1))
	}
	return maxFile
}

// bounds holds the effective journal limits for one zone.
type bounds struct {
	octets  int64
	changes uint64
	reached *limit.Counts
}

func (s *Store) limits(h *head) bounds {
	b := bounds{max(defaultJournal, h.contents[Current].Octets), defaultChanges, nil}
	if l := s.limit.Load(); l != nil {
		b.reached = l.Reached
		if l.ZoneJournal > 0 {
			b.octets = l.ZoneJournal
		}
		if l.Changes > 0 {
			b.changes = uint64(l.Changes)
		}
	}
	return b
}

// NeedsCompaction reports whether a zone should be compacted because replaying its changes has become too
// costly. Append starts to fail if the backlog grows to several times this threshold.
func (s *Store) NeedsCompaction(apex wire.Domain) (bool, error) {
	h, err := s.lookup(apex)
	if !h.has(Current) {
		return false, err
	}
	l := s.limits(&h)
	snapshot := &h.contents[Current]
	tooLarge := h.behind > min(max(4<<20, snapshot.Octets), l.octets/2)
	tooMany := h.next-h.replay > max(20_000, l.changes/2)
	tooFar := h.tail.Serial-snapshot.Serial >= 1<<30 // half of what Append allows
	return tooLarge || tooMany || tooFar, err
}

// trim drops the oldest changes until the journal is within its limits, but keeps the changes
// needed to load the zone. The limits are doubled while the journal is being read.
func (b *batch) trim(h *head, l bounds) {
	most := l
	if b.s.isHeld(h.journal) {
		most.octets, most.changes = 2*l.octets, 2*l.changes
	}
	for i := 0; h.first < h.replay; i++ {
		// Serials are comparable only within half of the serial space (RFC 1982 3.2).
		far := h.tail.Serial-h.oldest >= 1<<31
		tooMuch := h.octets > most.octets || h.next-h.first > most.changes
		mustCut := far || (tooMuch && i != trimBatch)
		if !mustCut || !b.cutOldest(h) {
			return
		}
		l.reached.Add(limit.History)
	}
}

// cutOldest drops the oldest change of a journal, and reports whether the transaction can go on.
func (b *batch) cutOldest(h *head) bool {
	e, err := readEntry(b.tx, h.journal, h.first)
	if err != nil {
		// This change is unreadable, but later ones may still be usable.
		b.delete(bucketChanges, changeKey(h.journal, h.first, 0))
		h.first++
		h.oldest = h.tail.Serial
		if h.first < h.next {
			if next, err := readEntry(b.tx, h.journal, h.first); err == nil {
				h.oldest = next.From
			}
		}
		return b.err == nil
	}
	for i := range e.parts {
		b.delete(bucketChanges, changeKey(h.journal, h.first, i))
	}
	h.first++
	h.oldest = e.Serial
	h.octets = max(h.octets-e.size, 0)
	return b.err == nil
}

// historySize returns the size of the changes that loading the zone does not need.
func (h *head) historySize() int64 { return h.octets - h.behind }

// shed tries to free the given number of bytes by dropping changes that are kept only for history,
// starting with the largest journal. It reports whether any space was freed.
func (s *Store) shed(need int64) bool {
	type candidate struct {
		apex wire.Domain
		h    head
	}
	var list []candidate
	err := s.view(func(tx *bolt.Tx) error {
		return eachHead(tx, func(apex wire.Domain, h *head, err error) error {
			if err == nil && h.historySize() > 0 && h.first < h.replay {
				list = append(list, candidate{apex, *h})
			}
			return nil
		})
	})
	if err != nil {
		return false
	}
	slices.SortFunc(list, func(a, b candidate) int { return cmp.Compare(b.h.historySize(), a.h.historySize()) })
	// Copy-on-write needs room for both versions of a page.
	need += shedHeadroom
	freed := false
	for i := range list {
		before := list[i].h.octets
		for need > 0 {
			h, err := s.shedZone(list[i].apex)
			if err != nil || h.octets >= before {
				break // this zone has nothing more to drop
			}
			need -= before - h.octets
			before = h.octets
			freed = true
		}
	}
	return freed
}

// shedHeadroom is the number of extra octets to free, so that the next write does not hit the size
// limit again.
const shedHeadroom = 1 << 20

// shedZone drops up to trimBatch of a zone's oldest changes.
func (s *Store) shedZone(apex wire.Domain) (h head, err error) {
	r := &request{do: func(b *batch) (err error) {
		if h, err = b.head(apex); err != nil {
			return err
		}
		for range trimBatch {
			if h.first >= h.replay || !b.cutOldest(&h) {
				break
			}
		}
		b.setHead(apex, &h)
		return nil
	}}
	_, err = s.transact([]*request{r})
	return h, cmp.Or(err, r.err)
}
