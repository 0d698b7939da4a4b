package monitor

import (
	"geodns/internal/health"
	"geodns/internal/steer"
)

// Preview returns the verdicts that a program's targets would have just after Bind, indexed like its Targets. It probes nothing.
func (m *Monitor) Preview(p *steer.Program, arrivals []steer.Arrival) *health.Verdicts {
	req := newBindRequest(p, m.o.Prober, m.o.Unlisted(p))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bindings.markNear(p, req.keys)
	current := m.recorder.table.Verdicts()
	var table health.Table
	for i, key := range req.keys {
		local := uint32(i)
		noAgent := health.AgentRequest{Slot: local, Share: health.WholeShare}
		switch t := m.targets.find(key); {
		case t != nil:
			table.Copy(local, current, t.slot)
		case key.Refused:
		case m.kept.wasDown(key):
			table.Set(health.Down, true, noAgent)
		case arrivals[i] == steer.Joins:
			table.Set(health.Joining, false, noAgent)
		}
	}
	return table.Verdicts()
}
