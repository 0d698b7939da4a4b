// Package snapshot owns the snapshot from which every query is answered: the zones and their
// associated state. Answering is a pure function of a Snapshot, the question, the client and a
// random number.
//
// Invariant: Snapshot and Table are immutable. With returns a copy that shares the unchanged parts, so
// changing one zone among 100,000 costs a few pages of memory.
package snapshot

import (
	"hash/maphash"
	"math/bits"
	"sync/atomic"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// Snapshot is everything that is being served at one moment.
type Snapshot struct {
	Zones *Table
	// Verdicts is the health of the nodes, or nil if unknown.
	Verdicts *health.Verdicts
	// Clock is the time until which this Snapshot is used, in Unix milliseconds. It lets TTLs count
	// down to a scheduled change (steer.LiveProgram.Until) without reading a clock. It may be 0 if no
	// change is scheduled.
	Clock int64
}

// New returns a Snapshot without zones.
func New() *Snapshot { return &Snapshot{Zones: NewTable()} }

// Served is a table entry: a zone and the state needed to answer from it.
type Served struct {
	apex []byte
	// Zone is nil if the zone is configured but not loaded yet, broken or expired. Queries then get
	// SERVFAIL.
	Zone *zone.Zone
	// Steering selects among the zone's records. It is nil for a zone without steering.
	Steering *steer.LiveProgram
	// Access is nil if anyone may query the whole zone.
	Access *Access
	// Queries counts the zone's queries across all its versions, or is nil if they are not counted.
	// It never affects an answer.
	Queries *atomic.Uint64
	// domain equals apex, and is set only if Zone is nil. A pointer keeps the entry within 64 bytes.
	domain *wire.Domain
}

// CountAfter makes s continue the query count of the entry that it replaces, or start one if before
// is nil. s must not be in a table yet.
func (s *Served) CountAfter(before *Served) {
	if before != nil && before.Queries != nil {
		s.Queries = before.Queries
	} else {
		s.Queries = new(atomic.Uint64)
	}
}

// QueryCount returns the number of queries counted for the zone.
func (s *Served) QueryCount() uint64 {
	if s.Queries == nil {
		return 0
	}
	return s.Queries.Load()
}

// Serve returns the table entry for a zone without steering.
func Serve(z *zone.Zone) *Served { return &Served{apex: z.Apex(), Zone: z} }

// Steered returns the table entry for the zone that p was compiled from, so that a zone is never
// paired with another version's steering.
func Steered(p *steer.Program) *Served {
	s := Serve(p.Zone())
	s.Steering = &steer.LiveProgram{Program: p}
	return s
}

// With returns a copy of s with change applied to a copy of its steering.
func (s *Served) With(change func(*steer.LiveProgram)) *Served {
	n := *s
	n.Steering = new(*s.Steering)
	change(n.Steering)
	return &n
}

// Unavailable returns the table entry for a zone that cannot currently be served.
func Unavailable(apex wire.Domain) *Served { return &Served{apex: []byte(apex), domain: &apex} }

// Apex returns the zone's name in lower-case wire form.
func (s *Served) Apex() []byte { return s.apex }

// Domain returns the zone's name. It does not allocate.
func (s *Served) Domain() wire.Domain {
	if s.Zone != nil {
		return s.Zone.Domain()
	}
	return *s.domain
}

// records returns the number of records, which is 0 if the zone is unavailable.
func (s *Served) records() int {
	if s.Zone == nil {
		return 0
	}
	return s.Zone.Records()
}

const buckets = 1024

// Table maps names to zones. It is a two-level hash table, so a change copies only the top level
// and one bucket.
type Table struct {
	seed    maphash.Seed
	buckets [buckets]*bucket
	// labels has bit n set if any apex has n labels, so lookups can skip other suffix lengths.
	labels  [2]uint64
	counts  [wire.MaxLabels + 1]uint32 // number of apexes with each label count
	count   int
	records int // in all zones
}

// bucket uses open addressing. Its size is a power of two, and at least half the slots are empty.
type bucket struct {
	count int
	slots []slot
}

type slot struct {
	hash uint64
	zone *Served
}

// NewTable returns an empty table.
func NewTable() *Table { return &Table{seed: maphash.MakeSeed()} }

// Len returns the number of zones.
func (t *Table) Len() int { return t.count }

// Records returns the number of records in all zones.
func (t *Table) Records() int { return t.records }

// Find returns the longest matching zone for name (RFC 1034 4.3.2 step 2) and the index of the
// label where its apex begins, or nil. If above is set, a zone whose apex equals name is skipped.
func (t *Table) Find(name *wire.Name, above bool) (s *Served, label int) {
	if above {
		label = 1
	}
	for ; label <= name.NLabels; label++ {
		n := name.NLabels - label
		if t.labels[n/64]>>(n%64)&1 == 0 {
			continue
		}
		if s := t.Get(name.Suffix(label)); s != nil {
			return s, label
		}
	}
	return nil, 0
}

// Named returns the zone with the given name, or nil. It does not allocate.
func (t *Table) Named(apex wire.Domain) *Served {
	var buf [wire.MaxName]byte
	return t.Get(append(buf[:0], apex...))
}

// Get returns the zone with the given apex (lower-case wire form), or nil.
func (t *Table) Get(apex []byte) *Served {
	h := maphash.Bytes(t.seed, apex)
	b := t.buckets[h%buckets]
	if b == nil {
		return nil
	}
	for i := h / buckets; ; i++ {
		s := &b.slots[i&uint64(len(b.slots)-1)]
		if s.zone == nil {
			return nil
		}
		if s.hash == h && string(s.zone.apex) == string(apex) {
			return s.zone
		}
	}
}

// Each calls f for every zone, in no particular order, until f returns false.
func (t *Table) Each(f func(*Served) bool) {
	for _, b := range &t.buckets {
		for _, s := range b.all() {
			if s.zone != nil && !f(s.zone) {
				return
			}
		}
	}
}

// EachChanged calls f for every zone whose entry differs from that in old, and skips the buckets that the
// tables share. A zone that one of them lacks is passed as Unavailable.
func (t *Table) EachChanged(old *Table, f func(was, is *Served)) {
	for i := 0; t != old && i < buckets; i++ {
		if t.buckets[i] == old.buckets[i] {
			continue
		}
		for j, s := range t.buckets[i].all() {
			if s.zone == nil || old.buckets[i].holds(j, s) {
				continue
			}
			if was := old.Get(s.zone.apex); was == nil {
				f(Unavailable(s.zone.Domain()), s.zone)
			} else if was != s.zone {
				f(was, s.zone)
			}
		}
		for j, s := range old.buckets[i].all() {
			if s.zone != nil && !t.buckets[i].holds(j, s) && t.Get(s.zone.apex) == nil {
				f(s.zone, Unavailable(s.zone.Domain()))
			}
		}
	}
}

func (b *bucket) all() []slot {
	if b == nil {
		return nil
	}
	return b.slots
}

func (b *bucket) holds(i int, s slot) bool { return i < len(b.all()) && b.slots[i] == s }

// Change lists the zones to add or replace and the apexes to remove.
type Change struct {
	Put    []*Served
	Remove []wire.Domain
}

// With returns a copy of the table with c applied. Unchanged parts are shared.
func (t *Table) With(c Change) *Table {
	n := *t
	owned := map[uint64]bool{}
	for _, apex := range c.Remove {
		n.remove([]byte(apex), owned)
	}
	for _, s := range c.Put {
		n.put(s, owned)
	}
	return &n
}

// own returns a writable bucket for hash h with room for one more entry, copying the bucket if
// necessary.
func (t *Table) own(h uint64, owned map[uint64]bool) *bucket {
	i := h % buckets
	old := t.buckets[i]
	if old == nil {
		old = &bucket{slots: make([]slot, 2)}
	} else if owned[i] && old.count*2 < len(old.slots) {
		return old
	}
	b := &bucket{count: old.count}
	b.slots = make([]slot, 1<<bits.Len(uint(old.count*2+1)))
	if len(b.slots) == len(old.slots) {
		copy(b.slots, old.slots)
	} else {
		b.insertAll(old.slots)
	}
	t.buckets[i] = b
	owned[i] = true
	return b
}

func (b *bucket) insert(s slot) {
	for i := s.hash / buckets; ; i++ {
		if at := &b.slots[i&uint64(len(b.slots)-1)]; at.zone == nil {
			*at = s
			return
		}
	}
}

func (b *bucket) insertAll(slots []slot) {
	for _, s := range slots {
		if s.zone != nil {
			b.insert(s)
		}
	}
}

func (t *Table) put(s *Served, owned map[uint64]bool) {
	h := maphash.Bytes(t.seed, s.apex)
	b := t.own(h, owned)
	t.records += s.records()
	for i := h / buckets; ; i++ {
		at := &b.slots[i&uint64(len(b.slots)-1)]
		if at.zone == nil {
			break
		}
		if at.hash == h && string(at.zone.apex) == string(s.apex) {
			t.records -= at.zone.records()
			at.zone = s
			return
		}
	}
	b.insert(slot{h, s})
	b.count++
	t.tally(s.apex, 1)
}

func (t *Table) remove(apex []byte, owned map[uint64]bool) {
	removed := t.Get(apex)
	if removed == nil {
		return
	}
	t.records -= removed.records()
	h := maphash.Bytes(t.seed, apex)
	i := h % buckets
	old := t.buckets[i]
	b := &bucket{count: old.count - 1, slots: make([]slot, len(old.slots))}
	for _, s := range old.slots {
		if s.zone != nil && (s.hash != h || string(s.zone.apex) != string(apex)) {
			b.insert(s)
		}
	}
	t.buckets[i] = b
	owned[i] = true
	t.tally(apex, -1)
}

// tally updates count, counts and labels when an apex is added or removed.
func (t *Table) tally(apex []byte, by int) {
	n := wire.Labels(apex)
	t.count += by
	t.counts[n] += uint32(by)
	if t.counts[n] > 0 {
		t.labels[n/64] |= 1 << (n % 64)
	} else {
		t.labels[n/64] &^= 1 << (n % 64)
	}
}

// Apexes yields the apex of each zone.
func (snap *Snapshot) Apexes(yield func(wire.Domain) bool) {
	for s := range snap.Zones.Each {
		if !yield(s.Domain()) {
			return
		}
	}
}

// Restriction returns s.Access. s may be nil.
func (s *Served) Restriction() *Access {
	if s == nil {
		return nil
	}
	return s.Access
}
