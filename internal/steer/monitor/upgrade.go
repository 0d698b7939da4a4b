package monitor

import (
	"net/netip"
	"slices"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file has what an upgrade passes from the old process to the new one.

// SavedAgent is an agent's last request, in the form that an upgrade passes to another release.
type SavedAgent struct {
	Addr      netip.Addr `json:"addr"`
	Check     string     `json:"check"`
	Drain     bool       `json:"drain"`
	Reduction uint8      `json:"reduction"` // percent below the full share
}

// Agents returns the requests of all agents.
func (m *Monitor) Agents() (list []SavedAgent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.targets.all {
		if !t.key.Refused && t.check.Type == steertxt.CheckAgent {
			list = append(list, SavedAgent{t.key.Addr, t.key.Check, t.request.drain, t.request.reduction})
		}
	}
	return list
}

// RestoreAgents adds requests to the verdicts from Restore, for the targets that are bound at startup.
func (m *Monitor) RestoreAgents(list []SavedAgent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kept.restoreAgents(list)
}

// LatestVerdict is a verdict in the form that an upgrade passes to another release.
type LatestVerdict struct {
	Addr           netip.Addr   `json:"addr"`
	Check          string       `json:"check"`
	Near           bool         `json:"near,omitzero"`
	State          health.State `json:"state"`
	Fails          int          `json:"fails,omitzero"`
	Successes      int          `json:"successes,omitzero"`
	Damping        int          `json:"damping,omitzero"`
	Since          time.Time    `json:"since,omitzero"`
	Seen           time.Time    `json:"seen,omitzero"`
	LastTransition time.Time    `json:"turned,omitzero"`
	Drain          bool         `json:"drain,omitzero"`
	Reduction      uint8        `json:"reduction,omitzero"`
}

// Latest returns the verdicts and agents' requests for Continue, except those that a drill may have caused.
func (m *Monitor) Latest() (list []LatestVerdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	list = slices.Grow(list, len(m.targets.bySlot))
	for t := range m.targets.all {
		current := t.judged.State != health.Unknown && !t.judged.Stale
		if current && !t.isDrilled() {
			j := t.saved()
			list = append(list, LatestVerdict{
				Addr: t.key.Addr, Check: t.key.Check, Near: t.key.Near, State: j.State, Fails: j.Fails, Successes: j.Successes,
				Damping: j.Damping, Since: j.Since, Seen: j.Seen, LastTransition: j.LastTransition, Drain: t.request.drain, Reduction: t.request.reduction,
			})
		}
	}
	return list
}

// MakeRoomForLatest returns an empty list with room for the old process's verdicts, so that decoding them copies nothing.
func (m *Monitor) MakeRoomForLatest() []LatestVerdict {
	m.mu.Lock()
	defer m.mu.Unlock()
	return make([]LatestVerdict, 0, len(m.targets.bySlot))
}

// Continue replaces the verdicts with the fresh ones of the process that has probed without a break. A
// target that has just been found down here stays down.
func (m *Monitor) Continue(list []LatestVerdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for _, v := range list {
		t := m.targets.find(Key{Addr: v.Addr, Check: v.Check, Near: v.Near})
		if t == nil || t.refused != "" {
			continue
		}
		stale := now.Sub(v.Seen) > keptFor*t.rule.Every
		diedSince := t.judged.Dead() && t.judged.Since.After(v.Seen)
		if stale || diedSince {
			continue
		}
		t.unbundle()
		t.adopt(&v)
		m.startup.endWait(t)
		m.recorder.record(t, now)
	}
}

// adopt replaces a target's verdict with that of the old process.
func (t *target) adopt(v *LatestVerdict) {
	if !t.lastBegan.After(v.Seen) { // otherwise this process has the newer result
		t.request = agentRequest{v.Drain, v.Reduction}
	}
	t.judged = t.restored(health.Target{
		State: v.State, Fails: v.Fails, Successes: v.Successes, Damping: v.Damping, Since: v.Since, Seen: v.Seen, LastTransition: v.LastTransition,
	})
	t.poll.carried = true
	t.missed = 0
}
