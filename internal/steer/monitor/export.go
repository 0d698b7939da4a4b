package monitor

import (
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file provides the verdicts for the store.

// SavedVerdict is a verdict that is saved across restarts.
type SavedVerdict struct {
	Key
	Target health.Target
	Zone   string // the zone that declares the check; ignored by Restore
}

// stored returns the part of a key that is saved.
func (k Key) stored() Key { return Key{Addr: k.Addr, Check: k.Check} }

// savedKey returns the key of the check that gave the verdict. During a trial, that is the previous check.
func (t *target) savedKey() Key {
	if t.fallback != nil {
		return t.fallback.key
	}
	return t.key
}

// saved returns the verdict to save. The store has no field for Demoted, so exactly the demoted
// targets are saved as down without any counted results.
func (t *target) saved() health.Target {
	t.refresh()
	j := t.judged
	if t.isDrilled() {
		j = t.undrilled.judged
	}
	if j.Demoted {
		j.Fails = 0
	} else if j.Dead() && j.Fails+j.Successes == 0 {
		j.Fails = 1
	}
	return j
}

// restored is the inverse of saved.
func (t *target) restored(j health.Target) health.Target {
	j.Demoted = t.check.Role != steertxt.RoleAny && j.State == health.Down && j.Fails+j.Successes == 0
	return j
}

// unsavedKeys tracks the verdicts that have changed since the last export.
//
// Invariant: it tracks nothing before the first export, so it does not grow on a server that never saves.
type unsavedKeys struct {
	keys    map[Key]bool // in stored form; nil before the first export
	exports int
}

// note marks a target if its verdict differs from the one noted last.
func (u *unsavedKeys) note(t *target, verdict health.Target) {
	if t.markedAt != u.exports && t.noted != verdict { // a key is long, so it is not hashed after each result
		u.mark(t.key)
		t.markedAt = u.exports
	}
	t.noted = verdict
}

func (u *unsavedKeys) mark(k Key) {
	if u.keys != nil {
		u.keys[k.stored()] = true
	}
}

func (u *unsavedKeys) unmark(k Key) { delete(u.keys, k.stored()) }

// reset is called for each export.
func (u *unsavedKeys) reset() {
	u.keys = map[Key]bool{}
	u.exports++
}

// Export returns all verdicts, to be restored after a restart.
func (m *Monitor) Export() (list []SavedVerdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unsaved.reset()
	list = slices.Grow(list, len(m.targets.bySlot))
	for t := range m.targets.all {
		if t.judged.State != health.Unknown {
			list = append(list, SavedVerdict{Key: t.savedKey(), Target: t.saved(), Zone: t.zone})
		}
	}
	return list
}

// ExportChanged returns the verdicts that have changed since the last export. A target that was
// removed is unknown. The successes that a bundle has borrowed are no change. Export must be called first.
func (m *Monitor) ExportChanged() (list []SavedVerdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	list = slices.Grow(list, len(m.unsaved.keys))
	// A target on trial is saved under its previous key, which the loop below would take for removed.
	for t := range m.trials.members {
		list = append(list, SavedVerdict{Key: t.savedKey(), Target: t.saved()})
		m.unsaved.unmark(t.key)
		m.unsaved.unmark(t.savedKey())
	}
	for k := range m.unsaved.keys {
		removed := true
		for _, near := range []bool{false, true} { // they share a key in the store
			k.Near = near
			if t := m.targets.find(k); t != nil {
				list = append(list, SavedVerdict{Key: k, Target: t.saved()})
				removed = false
			}
		}
		if removed {
			list = append(list, SavedVerdict{Key: k})
		}
	}
	m.unsaved.reset()
	return list
}
