package publish

import (
	"bytes"
	"slices"

	"geodns/internal/dns/acme"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// Acknowledged updates outlive their grant. A zone that has some merges its file, even if no key may send new ones.

// updatesFound is the result of comparing one version with one baseline.
type updatesFound struct {
	serial   uint32
	baseline storedBaseline
	differs  bool
	// lasting is true if more than ACME challenges differ.
	lasting bool
}

// HasUngrantedUpdates reports whether updates make a zone differ from its file, although no key may send more.
// z is its newest version, or nil.
func (st *Storage) HasUngrantedUpdates(z *zone.Zone) bool {
	return z != nil && !st.o.Rules.ZoneSettings(z.Domain()).Updates && st.findUpdates(z).differs
}

// HasLastingUpdates reports whether the newest version of a zone differs from its file in more than ACME challenges.
func (st *Storage) HasLastingUpdates(z *zone.Zone) bool { return st.findUpdates(z).lasting }

// findUpdates compares the newest version of a zone with its baseline.
func (st *Storage) findUpdates(z *zone.Zone) (found updatesFound) {
	if st.o.Store == nil {
		return found
	}
	kept := st.last(z.Domain())
	stamp := lineage.Of(z)
	fromOutside := kept.source.Inherited() && stamp.Content != lineage.Updated
	if kept.lacksUpdates(z) || fromOutside {
		st.ungranted.Delete(z.Domain())
		return found
	}
	if last, ok := st.lastComparison(z.Domain()); ok && last.serial == z.Serial() && last.baseline == kept.baseline {
		return last
	}
	found = updatesFound{serial: z.Serial(), baseline: kept.baseline}
	if file, err := st.loadBaseline(z); err == nil {
		undo := undoUpdates(z, file)
		lasts := func(rr wire.RR) bool { return !acme.IsChallenge(z, rr.Owner, rr.Type) }
		found.differs = !undo.Empty()
		found.lasting = slices.ContainsFunc(undo.Del, lasts) || slices.ContainsFunc(undo.Add, lasts)
	} else {
		rules := st.o.Rules.ZoneSettings(z.Domain())
		found.differs = stamp.Content == lineage.Updated && rules.Member
		found.lasting = found.differs && !rules.Updates // otherwise challenges explain the stamp
	}
	st.ungranted.Store(z.Domain(), found)
	return found
}

// ShowsUpdates reports whether a stored zone may have updates. Unlike HasUngrantedUpdates, it needs no records, so it
// also works for a damaged zone.
func ShowsUpdates(z *zonestore.ZoneInfo) bool {
	b := baselineOf(z.Seed)
	mergesFile := b.stored && b.rewound == 0 // a rollback also leaves a baseline
	return mergesFile || z.Newest.Origin == zonestore.FromUpdate
}

// lastComparison returns what findUpdates has last found. It does not read the store.
func (st *Storage) lastComparison(apex wire.Domain) (found updatesFound, ok bool) {
	value, _ := st.ungranted.Load(apex)
	found, ok = value.(updatesFound)
	return found, ok
}

// undoUpdates returns the changes from z to its file, apart from the SOA.
func undoUpdates(z, file *zone.Zone) *zone.Changeset {
	c := Difference(z, file)
	return &zone.Changeset{Del: content(z, c.Del, nil), Add: content(z, c.Add, nil)}
}

// DropUpdates is like Revert, but undoes every update, so it also deletes the added records.
func (c *FileComparison) DropUpdates(owners [][]byte) (*zone.Zone, *zone.Changeset, error) {
	changes := undoUpdates(c.served, c.file)
	if len(owners) > 0 {
		changes.Del = c.onlyAt(owners, changes.Del)
		changes.Add = c.onlyAt(owners, changes.Add)
	}
	if changes.Empty() {
		return nil, nil, nil
	}
	if err := alias.Release(c.served, changes); err != nil {
		return nil, nil, err
	}
	return Advance(c.served, changes)
}

// onlyAt returns the records in list that belong to one of the names.
func (c *FileComparison) onlyAt(owners [][]byte, list []wire.RR) []wire.RR {
	return slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool {
		name := alias.NameOf(c.served, &rr)
		return !slices.ContainsFunc(owners, func(owner []byte) bool { return bytes.Equal(owner, name) })
	})
}

// restoresUpdates reports whether a rollback brings back a record that an update has added, and no file has changed since.
func (st *Storage) restoresUpdates(d *draft, rollback *zone.Changeset) bool {
	if st.o.Store == nil {
		return false
	}
	origins, _ := st.origins(d.apex, Authored(d.cur, rollback.Add)) // the rollback has just read the same history
	for _, o := range origins {
		if o.added == zonestore.FromUpdate && o.changed == zonestore.FromUpdate {
			return true
		}
	}
	return false
}
