package primary

import (
	"weak"

	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// This file reports the secondaries that clients ask for private zones, but that do not get them.

// withheldMemo keeps the problems until the zones or the settings change, because finding them reads every zone.
type withheldMemo struct {
	zones    weak.Pointer[snapshot.Table] // weak, so that old versions can be freed
	settings *settings.Zones
	list     []problem.Problem
}

// withheldProblems returns one problem if the secondaries get no zone at all, and otherwise one for each that is missed.
func (pr *Primary) withheldProblems() []problem.Problem {
	zones, rules := pr.Snapshot.Load().Zones, pr.Settings.Zones()
	memo := pr.withheld.Load()
	if memo == nil || memo.zones.Value() != zones || memo.settings != rules {
		memo = &withheldMemo{weak.Make(zones), rules, pr.findWithheld(zones)}
		pr.withheld.Store(memo)
	}
	return memo.list
}

func (pr *Primary) findWithheld(served *snapshot.Table) (list []problem.Problem) {
	cfg := pr.Settings.Config()
	if text := cfg.DescribeStarved(); text != "" {
		if !cfg.SurelyStarves() && pr.Settings.NameServersMayQuery(pr.listFollowingSettings(served)) {
			return nil
		}
		return []problem.Problem{{Code: problem.SecondariesStarved, Text: text, Remedy: config.StarvedRemedy}}
	}
	if cfg.Fleet.Follows() || !pr.Publisher.QueryACLs.HasPrivate() || !pr.allowsOutsiders(pr.Settings.Zones().Any.Allow) {
		return nil
	}
	for _, x := range pr.Settings.ListExcluded(pr.listFollowingSettings(served)) {
		if x.IsListed && x.IsNamed() {
			text, remedy := x.Describe()
			list = append(list, problem.Problem{Code: problem.PrivateZoneMissed, Peer: x.Secondary.String(), Text: text, Remedy: remedy})
		}
	}
	return list
}

// listFollowingSettings leaves out the zones whose closing is held, because those still go to all their peers.
func (pr *Primary) listFollowingSettings(served *snapshot.Table) map[wire.Domain]*zone.Zone {
	zones := map[wire.Domain]*zone.Zone{}
	for s := range served.Each {
		if pr.Settings.Zones().Zone(s.Domain()).Access.Covers(s.Access) {
			zones[s.Domain()] = s.Zone
		}
	}
	return zones
}
