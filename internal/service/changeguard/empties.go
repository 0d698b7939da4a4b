package changeguard

import (
	"slices"

	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/zone"
	"geodns/internal/service/settings"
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

// awaitsTarget reports whether a flaw is the missing target of an ALIAS that an update may yet add. Programs send
// their records in any order, and machines register after the file is written.
func (j *Judge) awaitsTarget(p *publish.Proposal, f riskychange.Flaw) bool {
	if f.MissingTarget == "" {
		return false
	}
	if p.Kind != publish.KindFile {
		return true
	}
	return grantsAddressesOf(j.Settings.Zones(), p.After.Zone, []byte(f.MissingTarget))
}

// grantsAddressesOf reports whether a key may add the addresses of a name in z.
func grantsAddressesOf(rules *settings.Zones, z *zone.Zone, name []byte) bool {
	for _, grants := range rules.Zone(z.Domain()).Granted {
		if grants.NameAddressesOf(z, name) {
			return true
		}
	}
	return false
}
