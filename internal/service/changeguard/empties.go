package changeguard

import (
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/steer/snapshot"
)

// empties returns Scope.Empties, given the rest of the scope.
func empties(p *publish.Proposal, s Scope) bool {
	// Unless a steering record points to the change, the update costs no look-up.
	pointedTo := s.AllAnswers || slices.ContainsFunc(s.Neighbours, func(n Neighbour) bool { return n.Follows })
	if p.Kind != publish.KindUpdate || !pointedTo {
		return false
	}
	before := snapshot.Snapshot{Zones: p.Before.Others()}
	after := snapshot.Snapshot{Zones: before.Zones.With(snapshot.Change{Put: []*snapshot.Served{snapshot.Serve(p.After.Zone)}})}
	return slices.ContainsFunc(s.Names, func(name string) bool {
		return after.LacksAddress([]byte(name)) && !before.LacksAddress([]byte(name))
	})
}
