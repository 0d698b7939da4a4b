package forecast

import (
	"slices"

	"geodns/internal/steer"
	"geodns/internal/steer/world"
)

// DependsOnPlace reports whether a question, as a client asks it, leads to a policy that locates clients.
func (m *Model) DependsOnPlace(q Question, c *Client) (depends bool) {
	defer func(used dependencies) { m.used = used }(m.used)
	m.used = dependencies{}
	m.Ask(q, c)
	return slices.ContainsFunc(m.used.rankings, func(k *steer.Ranking) bool { return k != nil })
}

// WithFormerData returns a Model of the same zones, with all nodes up, in which the built-in data is that of
// release 1.3.0. It applies query-allow. It returns nil if m does not use the built-in data.
func (m *Model) WithFormerData() *Model {
	table := m.Table().Caveats().Former
	if table == nil || table() == nil {
		return nil
	}
	former := New(&world.World{Zones: m.World.Zones}, table)
	former.ApplyQueryAllow()
	former.OnDemand = true
	prepared := map[string]*world.Served{}
	former.Prepare = func(s *world.Served) *world.Served {
		apex := string(s.Apex())
		if prepared[apex] != nil {
			return prepared[apex]
		}
		s = m.ZoneOf(apex)
		prepared[apex] = s
		if p := s.Program(); p != nil {
			prepared[apex] = world.Steered(steer.Relocate(p, table()))
			prepared[apex].Access = s.Access
		}
		return prepared[apex]
	}
	return former
}
