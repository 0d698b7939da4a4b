package monitor

import (
	"net/netip"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// agentRequest holds the drain state and weight from an agent's last successful reply. The zero
// value means undrained, at full weight.
type agentRequest struct {
	drain bool
	less  uint8 // reduction from the full share, in percent
}

// applyAgent records an agent's drain state and weight, which apply until the next successful
// probe. m.mu must be held.
func (m *Monitor) applyAgent(t *target, r *probe.Result) {
	if !r.OK || t.check.Type != steertxt.CheckAgent {
		return
	}
	next := agentRequest{drain: r.Drain}
	if r.Weight >= 0 && r.Weight < health.WholeShare {
		next.less = uint8(health.WholeShare - r.Weight)
	}
	was := t.request
	t.request = next
	if next.drain != was.drain {
		m.o.Log.Info("agent changed its drain state", "event", "agent-drain-changed",
			"address", t.key.Node(), "check", t.name, "zone", t.zone, "drain", next.drain, "reason", r.Reason)
		m.change()
	}
	// Agents that report load send a new weight with every reply, so publish at most once per
	// sweep.
	m.sharesChanged = m.sharesChanged || next.less != was.less
}

// publishShares publishes changed agent weights, once per sweep. m.mu must be held.
func (m *Monitor) publishShares() {
	if m.sharesChanged {
		m.sharesChanged = false
		m.change()
	}
}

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
	for _, t := range m.targets {
		if t != nil && !t.key.Refused && t.check.Type == steertxt.CheckAgent {
			list = append(list, SavedAgent{t.key.Addr, t.key.Check, t.request.drain, t.request.less})
		}
	}
	return list
}

// RestoreAgents adds requests to the verdicts from Restore, for the targets that are bound at startup.
func (m *Monitor) RestoreAgents(list []SavedAgent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keptAgents = map[Key]agentRequest{}
	for _, a := range list {
		m.keptAgents[Key{Addr: a.Addr, Check: a.Check}] = agentRequest{a.Drain, a.Reduction}
	}
}
