package risk

import (
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/steer/world"
)

// empties returns Scope.Empties, given the rest of the scope.
func empties(p *publish.Proposal, s Scope) bool {
	// Unless a steering record points to the change, the update costs no look-up.
	pointedTo := s.AllAnswers || slices.ContainsFunc(s.Neighbours, func(n Neighbour) bool { return n.Follows })
	if p.Kind != publish.KindUpdate || !pointedTo {
		return false
	}
	before := world.World{Zones: p.Before.Others()}
	after := world.World{Zones: before.Zones.With(world.Change{Put: []*world.Served{world.Serve(p.After.Zone)}})}
	return slices.ContainsFunc(s.Names, func(name string) bool {
		return after.LacksAddress([]byte(name)) && !before.LacksAddress([]byte(name))
	})
}
