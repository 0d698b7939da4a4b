package monitor

import (
	"net/netip"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// keptFor is how many probe intervals a saved verdict stays fresh. Stale verdicts are restored too,
// but startup then waits for a new result.
const keptFor = 3

// SavedVerdict is a verdict that is saved across restarts.
type SavedVerdict struct {
	Key
	Target health.Target
	Zone   string // the zone that declares the check; ignored by Restore
}

// Restore supplies saved verdicts for targets bound from now on.
func (m *Monitor) Restore(list []SavedVerdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.resumed = time.Now()
	m.kept = make(map[Key]health.Target, len(list))
	for _, k := range list {
		if old, twice := m.kept[k.Key]; twice && old.State != k.Target.State {
			k.Target = health.Target{} // discard conflicting verdicts for the same key; see Key.Near
		}
		m.kept[k.Key] = k.Target
		if k.Target.Seen.After(m.stopped) {
			m.stopped = k.Target.Seen
		}
	}
}

// Stopped returns the time of the newest verdict given to Restore, or zero if there was none.
func (m *Monitor) Stopped() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stopped
}

// saved returns the verdict to save. The store has no field for Demoted, so exactly the demoted
// targets are saved as down without any counted results.
func (t *target) saved() health.Target {
	j := t.judged
	if j.Demoted {
		j.Fails = 0
	} else if j.Dead() && j.Fails+j.Successes == 0 {
		j.Fails = 1
	}
	return j
}

// savedKey returns the key of the check that gave the verdict. So to the next process, a trial looks
// like an edit that was made while the server was stopped.
func (t *target) savedKey() Key {
	if t.fallback != nil {
		return t.fallback.key
	}
	return t.key
}

// unsaved is the inverse of saved.
func (t *target) unsaved(j health.Target) health.Target {
	j.Demoted = t.check.Role != steertxt.RoleAny && j.State == health.Down && j.Fails+j.Successes == 0
	return j
}

// recall applies a saved verdict to a new target and reports whether there was one. met is true if
// the verdict is recent enough to count as the first result. m.mu must be held.
func (m *Monitor) recall(t *target, now time.Time) (known, met bool) {
	old, ok := m.kept[t.savedKey().stored()]
	if !ok || old.State == health.Unknown || old.Seen.After(now) {
		return false, false
	}
	gap := now.Sub(old.Seen)
	// An agent's drain and weight only survive an upgrade. Otherwise, wait for its next reply.
	t.request, ok = m.keptAgents[t.key.stored()]
	met = gap <= keptFor*t.rule.Every && (ok || t.check.Type != steertxt.CheckAgent)
	if !met && m.serving {
		return false, false // the saved verdict is stale
	}
	t.judged = t.unsaved(old)
	if !met {
		t.judged.Fails = 0
	}
	t.missed = int(gap / t.rule.Every)
	return true, met
}

// leave caches a removed target's verdict for a few probe intervals, so that a dead node stays down
// if its zone is soon added again. m.mu must be held.
func (m *Monitor) leave(t *target) {
	if m.serving && t.judged.State != health.Unknown {
		k := t.savedKey().stored()
		m.kept[k], m.leaving[k] = t.saved(), t.judged.Seen.Add(keptFor*t.rule.Every)
	}
}

// expireKept discards old verdicts of removed targets. m.mu must be held.
func (m *Monitor) expireKept(now time.Time) {
	for k, until := range m.leaving {
		if until.Before(now) {
			delete(m.kept, k)
			delete(m.leaving, k)
		}
	}
}

// catchUp uses the first result after a restart to make up for missed probes. If the node responds,
// the missed probes count as successes. Otherwise it is retried immediately, up to the check's fall
// count, so that a dead node is detected quickly but one lost packet does no harm.
func (t *target) catchUp(ok bool) {
	switch {
	case t.missed == 0:
	case ok && t.judged.Fails == 0:
		t.judged.Successes += t.missed
	case !ok && !t.met && (t.judged.State == health.Up || t.judged.Demoted):
		t.confirm.Store(int32(t.rule.Fall))
	}
	t.missed = 0
}

// Export returns all verdicts, to be restored after a restart.
func (m *Monitor) Export() (list []SavedVerdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unsaved = map[Key]bool{}
	for _, t := range m.targets {
		if t != nil && t.judged.State != health.Unknown {
			list = append(list, SavedVerdict{Key: t.savedKey(), Target: t.saved(), Zone: t.zone})
		}
	}
	return list
}

// ExportChanged returns the verdicts that have changed since the last export. A target that was
// removed is unknown. Export must be called first.
func (m *Monitor) ExportChanged() (list []SavedVerdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, tr := range m.trials {
		for t := range tr.targets {
			if t.fallback != nil {
				list = append(list, SavedVerdict{Key: t.savedKey(), Target: t.saved()})
				delete(m.unsaved, t.key.stored())
				delete(m.unsaved, t.savedKey().stored())
			}
		}
	}
	for k := range m.unsaved {
		before := len(list)
		for _, k.Near = range []bool{false, true} { // they share a key in the store
			if slot, ok := m.registry.Slot(k); ok {
				list = append(list, SavedVerdict{Key: k, Target: m.targets[slot].saved()})
			}
		}
		if len(list) == before {
			list = append(list, SavedVerdict{Key: k})
		}
	}
	m.unsaved = map[Key]bool{}
	return list
}

// noteUnsaved queues a target for ExportChanged if its verdict has changed. m.mu must be held.
func (m *Monitor) noteUnsaved(t *target, now health.Target) {
	if t.noted != now {
		m.markUnsaved(t.key)
	}
	t.noted = now
}

func (m *Monitor) markUnsaved(k Key) {
	if m.unsaved != nil {
		m.unsaved[k.stored()] = true
	}
}

// stored returns the part of a key that is saved.
func (k Key) stored() Key { return Key{Addr: k.Addr, Check: k.Check} }

// nameKey identifies a target by address and check name, so it survives edits to the check.
type nameKey struct {
	addr        netip.Addr
	host        string
	check, zone string
	refused     bool
}

// name indexes a program's targets by check name.
func (m *Monitor) name(p *steer.Program, slots []uint32) {
	for i, slot := range slots {
		c, key := &p.Checks[p.Targets[i].Check], m.targets[slot].key
		k := nameKey{key.Addr, key.host(), c.Name, c.Zone, key.Refused}
		if old, ok := m.named[k]; !ok || old != slot {
			m.named[k] = slot
			m.targets[slot].names = append(m.targets[slot].names, k)
		}
	}
}

func (m *Monitor) forget(t *target) {
	for _, k := range t.names {
		if m.named[k] == t.slot {
			delete(m.named, k)
		}
	}
	m.clearPending(t)
}

// inherit copies the verdict from the previous version of an edited check and reports whether it
// did, so that nodes stay in answers while awaiting their next probe. It does not copy a verdict if
// the check now requires a different role.
func (m *Monitor) inherit(t *target) bool {
	old := m.predecessor(t)
	if old == nil || old.judged.State == health.Unknown || old.check.Role != t.check.Role && t.check.Role != steertxt.RoleAny {
		return false
	}
	t.judged = old.judged
	t.inheritVote(old)
	t.flaky.own = old.flaky.own
	t.flaky.reason = old.flaky.reason
	t.flaky.since = old.flaky.since
	t.judged.Fails, t.judged.Successes, t.judged.Stale = 0, 0, false
	if t.check.Type == steertxt.CheckAgent {
		t.request = old.request // zero unless the old check was an agent check too
	}
	return true
}
