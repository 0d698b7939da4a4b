package zonestore

import (
	"errors"
	"fmt"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// ZoneInfo describes a stored zone.
type ZoneInfo struct {
	Apex wire.Domain
	// Newest is the newest version, or zero if only a Seed snapshot is stored. Source is the hash
	// of the input that produced it.
	Newest Version
	Source Hash
	// Current and Seed describe the zone's snapshots. Each is nil if that snapshot is not stored.
	Current, Seed *Content
	// Changes is the number of stored changes, Octets is their size, and Oldest is the serial that
	// they start from.
	Changes int
	Octets  int64
	Oldest  uint32
	// Trimmed is false if Oldest is the serial with which the history began.
	Trimmed bool
	// Removed is when the zone stopped being served, or zero if it is still served.
	Removed time.Time
	Member  Member
	Privacy Privacy
	// LacksPrivacy is true if Privacy is unknown, because an old release has stored the zone.
	LacksPrivacy bool
}

// Zones lists the stored zones in no particular order. It logs and skips those with a corrupt head.
func (s *Store) Zones() (list []ZoneInfo, err error) {
	err = s.view(func(tx *bolt.Tx) error {
		return eachHead(tx, func(apex wire.Domain, h *head, err error) error {
			if err != nil {
				_ = s.corruptZone(apex, err)
				return nil
			}
			list = append(list, s.info(apex, h))
			return nil
		})
	})
	return list, err
}

// Zone describes one stored zone, or returns ErrNotFound.
func (s *Store) Zone(apex wire.Domain) (ZoneInfo, error) {
	h, err := s.head(apex)
	if err != nil {
		return ZoneInfo{}, s.cannotRead(apex, err)
	}
	return s.info(apex, h), nil
}

// Records returns the number of records in a zone's newest version, or 0 if unknown.
func (s *Store) Records(apex wire.Domain) (n int, err error) {
	h, err := s.hold(apex)
	if err != nil {
		return 0, err
	}
	defer s.release(h)
	if !h.has(Current) || h.lost {
		return 0, nil
	}
	err = s.look(func(tx *bolt.Tx) error {
		n = h.contents[Current].Records
		for i := h.replay; i < h.next; i++ {
			e, err := readEntry(tx, h.journal, i)
			if err != nil {
				return err
			}
			n += e.Add - e.Del
		}
		return nil
	})
	if err != nil {
		return 0, s.cannotRead(apex, err)
	}
	return n, nil
}

func (s *Store) info(apex wire.Domain, h *head) ZoneInfo {
	z := ZoneInfo{
		Apex: apex, Newest: h.tail, Source: h.source,
		Changes: int(h.next - h.first), Octets: h.octets, Oldest: h.oldest, Trimmed: h.first > 0,
		Removed: h.removed, Member: h.member, Privacy: h.privacy, LacksPrivacy: h.lacksPrivacy,
	}
	if h.has(Current) {
		z.Current = &h.contents[Current].Content
	}
	if h.has(Seed) {
		z.Seed = &h.contents[Seed].Content
	}
	return z
}

// eachHead calls f with each zone's head, or with the error from decoding it.
func eachHead(tx *bolt.Tx, f func(apex wire.Domain, h *head, err error) error) error {
	b := tx.Bucket([]byte(bucketZones))
	if b == nil {
		return nil
	}
	return b.ForEach(func(apex, blob []byte) error {
		h, err := openHead(wire.Domain(apex), blob)
		return f(wire.Domain(apex), h, err)
	})
}

// SetRemoved records when zones stopped being served. The zero time marks them as served again.
// Zones that are not stored are skipped.
func (s *Store) SetRemoved(at time.Time, apexes ...wire.Domain) error {
	return s.editHeads(apexes, func(h *head) { h.removed = at })
}

// editHeads changes the heads of those zones that are stored.
func (s *Store) editHeads(apexes []wire.Domain, edit func(*head)) error {
	return s.commit(len(apexes)*perChange, func(b *batch) error {
		for _, apex := range apexes {
			h, err := b.head(apex)
			switch {
			case errors.Is(err, ErrNotFound):
				continue
			case err != nil:
				return err
			}
			edit(&h)
			b.setHead(apex, &h)
		}
		return nil
	})
}

// Forget deletes all of a zone's data except operator commands such as drains. An unknown zone is
// not an error.
func (s *Store) Forget(apex wire.Domain) error {
	s.timers.forget(apex)
	s.members.Delete(apex)
	s.noted.forget(apex)
	forgotten := line(apex, serialEntry{})
	s.appendSerials(forgotten) // record the removal first in case of a crash; repeated below to follow any writes in flight
	s.serials.sync()
	return s.commit(perChange, func(b *batch) error {
		b.notes = append(b.notes, forgotten...)
		h, err := b.headOrNew(apex)
		if err != nil && !isDamage(err) {
			return err
		}
		b.dead = append(b.dead, h.generations()...)
		delete(b.heads, apex)
		if b.hasZone(apex) {
			b.zoneDelta--
		}
		b.delete(bucketZones, []byte(apex))
		b.delete(bucketTimers, []byte(apex))
		return nil
	})
}

// RecordsOf returns a zone's records, SOA first. A record is valid only during the call of yield.
func RecordsOf(z *zone.Zone) Records {
	return func(yield func(*wire.RR) error) error {
		rr := z.SOA()
		err := yield(&rr)
		owner := make([]byte, 0, wire.MaxName)
		// Memory order is mostly that of the file, so LoadZoneOn finds each name right after the previous one.
		z.EachNode(func(n zone.Node) {
			owner = append(append(owner[:0], n.Rel()...), z.Apex()...)
			for it := n.All(); it.Next(); {
				set := &it.Set
				// wire.Records is not inlined here, and would allocate for each RRset.
				for data, rest, ok := wire.NextRecord(set.Records); ok; data, rest, ok = wire.NextRecord(rest) {
					if err == nil && set.Type != wire.TypeSOA {
						rr = wire.RR{Owner: owner, Type: set.Type, TTL: set.TTL, Data: data}
						err = yield(&rr)
					}
				}
			}
		})
		return err
	}
}

// LoadZone builds a zone's newest version from its snapshot and journal.
func (s *Store) LoadZone(apex wire.Domain) (*zone.Zone, error) { return s.LoadZoneOn(nil, apex) }

// LoadZoneOn is like LoadZone, but shares the unchanged names with base, which may be nil.
func (s *Store) LoadZoneOn(base *zone.Zone, apex wire.Domain) (*zone.Zone, error) {
	b := takeBuilder(base)
	defer returnBuilder(b)
	var journal *zone.Batch // one Apply per change would copy a large name each time
	_, err := s.Load(apex, adder(b), func(c *Change) error {
		if journal == nil {
			snapshot, err := finish(b)
			if err != nil {
				return err
			}
			journal = snapshot.Batch()
		}
		return journal.Add(&zone.Changeset{Del: c.Del, Add: c.Add})
	})
	var z *zone.Zone
	switch {
	case err != nil:
	case journal == nil:
		z, err = finish(b)
	default:
		z, err = journal.Finish()
	}
	return s.loaded(apex, z, err)
}

// ContentZone builds a zone from a snapshot, without replaying the journal.
func (s *Store) ContentZone(apex wire.Domain, kind Kind) (*zone.Zone, Content, error) {
	return s.ContentZoneOn(nil, apex, kind)
}

// ContentZoneOn is like ContentZone, but shares the unchanged names with base, which may be nil.
func (s *Store) ContentZoneOn(base *zone.Zone, apex wire.Domain, kind Kind) (*zone.Zone, Content, error) {
	b := takeBuilder(base)
	defer returnBuilder(b)
	c, err := s.Content(apex, kind, adder(b))
	if err != nil {
		return nil, Content{}, err
	}
	z, err := finish(b)
	z, err = s.loaded(apex, z, err)
	return z, c, err
}

// ReadZone reads all that LoadZone would, to find damage, but builds nothing.
func (s *Store) ReadZone(apex wire.Domain) error {
	_, err := s.Load(apex, func(*wire.RR) error { return nil }, func(*Change) error { return nil })
	return err
}

// builders spares each small zone the buffers of a new Builder, which are a hundred times its size.
var builders = sync.Pool{New: func() any { return zone.NewBuilder() }}

func takeBuilder(base *zone.Zone) *zone.Builder {
	b := builders.Get().(*zone.Builder)
	b.BuildOn(base)
	return b
}

func returnBuilder(b *zone.Builder) {
	b.Reset(0)
	builders.Put(b)
}

// loaded wraps an error from building a zone with the zone name and the store's path.
func (s *Store) loaded(apex wire.Domain, z *zone.Zone, err error) (*zone.Zone, error) {
	if err == nil {
		return z, nil
	}
	if errors.Is(err, ErrNotFound) || isDamage(err) {
		return nil, err
	}
	return nil, fmt.Errorf("%s: stored zone %s is invalid: %w", s.path, apex.String(), err)
}

func adder(b *zone.Builder) func(*wire.RR) error {
	return func(rr *wire.RR) error {
		if p := b.Add(rr); p != nil && !p.Warning {
			return p
		}
		return nil
	}
}

func finish(b *zone.Builder) (*zone.Zone, error) {
	z, problems := b.Finish()
	for _, p := range problems {
		if !p.Warning {
			return nil, p
		}
	}
	return z, nil
}
