package primary

import (
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/settings"
)

// This file reports the secondaries that clients ask for private zones, but that do not get them.

// withheldProblems returns one problem if the secondaries get no zone at all, and otherwise one for each that is missed.
func (pr *Primary) withheldProblems() (list []problem.Problem) {
	cfg := pr.Settings.Config()
	if text := cfg.DescribeStarved(); text != "" {
		return []problem.Problem{{Code: problem.SecondariesStarved, Text: text, Remedy: config.StarvedRemedy}}
	}
	if cfg.Fleet.Follows() || !pr.Publisher.QueryACLs.HasPrivate() || !pr.allowsOutsiders(pr.Settings.Zones().Any.Allow) {
		return nil
	}
	zones := map[wire.Domain]*zone.Zone{}
	for s := range pr.Snapshot.Load().Zones.Each {
		// A zone whose closing is held still goes to all its peers.
		if !s.Access.IsPublic() || pr.Settings.Zones().Zone(s.Domain()).Access.IsPublic() {
			zones[s.Domain()] = s.Zone
		}
	}
	isHarmless := func(x *settings.Excluded) bool { return !x.IsListed || !x.IsNamed() }
	for _, x := range slices.DeleteFunc(pr.Settings.ListExcluded(zones), isHarmless) {
		text, remedy := x.Describe()
		list = append(list, problem.Problem{Code: problem.PrivateZoneMissed, Peer: x.Secondary.String(), Text: text, Remedy: remedy})
	}
	return list
}
