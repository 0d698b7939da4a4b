package admin

import (
	"slices"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/world"
)

// unknownTags warns while a zone has failover=manual, and a server of the fleet ignores that tag.
func unknownTags(servers []fleet.Server, w *world.World) []problem.Problem {
	var old, zones []string
	for i := range servers {
		if servers[i].IgnoresByHand {
			old = append(old, plain.Text(servers[i].Name))
		}
	}
	if old == nil {
		return nil
	}
	for s := range w.Zones.Each {
		if s.Program().HasManualFailover() {
			zones = append(zones, wire.NameString(s.Apex()))
		}
	}
	if zones == nil {
		return nil
	}
	slices.Sort(zones)
	names := plain.List(old, maxInNote)
	return []problem.Problem{{
		Code: problem.FleetTagUnknown, Remedy: "upgrade geodns on " + names + " to 1.6 or later",
		Text: "the release on " + names + " does not know failover=manual in " + plain.List(zones, maxInNote) +
			", so it may move clients by itself, and refuses zone files with that tag",
	}}
}
