package persist

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"geodns/internal/base/storelayout"
	"geodns/internal/dns/wire"
	"geodns/internal/zonestore"
)

// This file decides which marks are not stored when there are too many. Release 1.1 had no limit for a kind, so its
// marks can fill the store's entries. They stay until another entry needs the room.

// rankedMark is a mark with what decides whether it is stored.
type rankedMark struct {
	kind   storelayout.Mark
	zone   wire.Domain
	name   string // the zone as text, for sorting
	guards bool   // it protects a secondary's only copy of updates
	number uint64
}

// leastNeededFirst puts the marks that guard updates last, and otherwise the oldest first.
func leastNeededFirst(a, b rankedMark) int {
	switch {
	case a.guards == b.guards:
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(b.name, a.name), cmp.Compare(a.kind.Kind, b.kind.Kind))
	case a.guards:
		return 1
	}
	return -1
}

// surplus returns the least needed marks, as many as exceed the limit.
func (st *Store) surplus(kind storelayout.Mark, marks map[wire.Domain]numberedMark, limit int) (list []rankedMark) {
	if len(marks) <= limit {
		return nil
	}
	for zone, mark := range marks {
		list = append(list, rankedMark{kind, zone, storedName(zone), kind == storelayout.Diverged && st.guardsUpdates(zone, mark.Mark), mark.number})
	}
	slices.SortFunc(list, leastNeededFirst)
	return list[:len(list)-limit]
}

func (st *Store) guardsUpdates(zone wire.Domain, diverged Mark) bool {
	_, err := strconv.ParseUint(diverged.Value, 10, 32)
	return err == nil && st.StoresUpdates(zone)
}

// replaceEntries is replaceMakingRoom for a caller that does not hold markTable.writing.
func (st *Store) replaceEntries(put []zonestore.Entry, forget []zonestore.Key) error {
	t := st.markTable()
	t.writing.Lock()
	defer t.writing.Unlock()
	return st.replaceMakingRoom(put, forget)
}

// replaceMakingRoom stores some entries and deletes others. If they do not fit, the same write deletes just enough of
// the marks that exceed the limit of their kind. Those marks stay in memory.
func (st *Store) replaceMakingRoom(put []zonestore.Entry, forget []zonestore.Key) error {
	err := st.DB.ReplaceEntries(put, forget)
	if !errors.Is(err, zonestore.ErrTooManyEntries) {
		return err
	}
	excess, err := st.excess(put, forget)
	if err != nil {
		return err
	}
	kinds, quotas := st.markTable().kinds, markQuotas()
	var dropped []rankedMark
	for kind, m := range kinds {
		stored := make(map[wire.Domain]numberedMark, len(m.stored))
		for zone, mark := range m.stored {
			stored[zone] = numberedMark{Mark: mark}
		}
		dropped = append(dropped, st.surplus(kind, stored, quotas[kind].max)...)
	}
	slices.SortFunc(dropped, leastNeededFirst)
	dropped = dropped[:min(len(dropped), excess)]
	forget = slices.Clone(forget)
	for _, x := range dropped {
		forget = append(forget, makeMarkKey(x.kind, x.zone))
	}
	if err := st.DB.ReplaceEntries(put, forget); err != nil {
		return err
	}
	for _, x := range dropped {
		m, quota := kinds[x.kind], quotas[x.kind]
		delete(m.stored, x.zone)
		if !m.warned {
			st.Log.Warn(quota.loss, "event", quota.event, "limit", quota.max)
			m.warned = true
		}
	}
	return nil
}

// excess returns by how many entries a change would exceed zonestore.MaxEntries.
func (st *Store) excess(put []zonestore.Entry, forget []zonestore.Key) (int, error) {
	stored, err := st.DB.Entries()
	keys := map[zonestore.Key]bool{}
	for _, e := range stored {
		keys[e.Key] = true
	}
	for _, key := range forget {
		delete(keys, key)
	}
	for _, e := range put {
		keys[e.Key] = true
	}
	return max(0, len(keys)-zonestore.MaxEntries), err
}
