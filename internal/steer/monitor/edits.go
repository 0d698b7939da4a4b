package monitor

import (
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file finds the check that a new target had before an edit.

// predecessor returns the other target with the same node and check name, or nil.
func (m *Monitor) predecessor(t *target) *target {
	slot, ok := m.named[nameKey{addr: t.key.Addr, host: t.key.host(), check: t.name, zone: t.zone}]
	if !ok || m.targets[slot] == t {
		return nil
	}
	return m.targets[slot]
}

// edits returns the added targets that replace one of the zone's. If the predecessor is still among the
// used slots, the new target is only another variant of the check, such as a pool's check-port=.
func (m *Monitor) edits(zone string, added, used []uint32) (list []edit) {
	sorted := slices.Sorted(slices.Values(used))
	for _, slot := range added {
		t := m.targets[slot]
		old := m.predecessor(t)
		if old == nil || old.task == nil || !m.scheduleOf(old).Serves(old.task, zone) {
			continue
		}
		if _, stays := slices.BinarySearch(sorted, old.slot); stays {
			continue
		}
		from := fallback{key: old.key, check: old.check}
		if f := old.fallback; f != nil { // after a second edit, the check that worked still decides
			from = fallback{key: f.key, check: f.check}
		}
		list = append(list, edit{t, from, old.voted() == health.Up})
	}
	return list
}

// resumeTrials finds the edits at startup. Saved verdicts don't name their checks, so a target without
// one takes its node's only unused verdict.
func (m *Monitor) resumeTrials() {
	m.mu.Lock()
	defer m.mu.Unlock()
	unused := map[string][]Key{}
	for k := range m.kept {
		_, far := m.registry.Slot(k)
		if _, near := m.registry.Slot(Key{Addr: k.Addr, Check: k.Check, Near: true}); !far && !near {
			unused[k.Node()] = append(unused[k.Node()], k)
		}
	}
	var edits []edit
	for _, t := range m.targets {
		if t == nil || t.judged.State != health.Unknown || len(unused[t.key.Node()]) != 1 {
			continue
		}
		k := unused[t.key.Node()][0]
		text := strings.TrimPrefix(k.Check, hostKey(k.host(), "").Check)
		if c, _ := steertxt.ParseCheck([]byte(text), steertxt.Origin{Apex: []byte{0}}); c.String() == text {
			edits = append(edits, edit{t, fallback{key: k, check: c}, m.kept[k].State == health.Up})
		}
	}
	m.beginTrials(edits)
	for _, tr := range m.trials {
		for t := range tr.targets {
			if _, met := m.recall(t, time.Now()); met {
				m.endWait(t)
			}
			m.record(t, time.Now())
		}
	}
}
