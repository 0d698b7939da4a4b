package forecast

import (
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Locates calls ask, and reports whether m or a model derived from it has located a client for one of its questions.
func (m *Model) Locates(ask func()) bool {
	m.located = false
	ask()
	return m.located
}

// WithFormerData returns a Model of the same zones, with all nodes up, whose locations are those of
// place.Caveats.Former. It applies query-allow. It returns nil if m does not use the built-in data.
func (m *Model) WithFormerData() *Model {
	table := m.Table().Caveats().Former
	if table == nil || table() == nil {
		return nil
	}
	former := New(&snapshot.Snapshot{Zones: m.Snapshot.Zones}, table)
	former.ApplyQueryAllow()
	former.OnDemand = true
	prepared := map[string]*snapshot.Served{}
	former.Prepare = func(s *snapshot.Served) *snapshot.Served {
		apex := string(s.Apex())
		if prepared[apex] != nil {
			return prepared[apex]
		}
		s = m.ZoneOf(apex)
		prepared[apex] = s
		if p := s.Program(); p != nil {
			prepared[apex] = snapshot.Steered(steer.Relocate(p, table()))
			prepared[apex].Access = s.Access
		}
		return prepared[apex]
	}
	return former
}
