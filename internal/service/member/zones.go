package member

import (
	"geodns/internal/change/publish"
	"geodns/internal/cluster/role"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/primary"
	"geodns/internal/service/secondary"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// zoneSet selects the zones that the members share from all that are served.
type zoneSet struct {
	Settings  *settings.Current
	Snapshot  *snapshot.Current
	Publisher *publish.Publisher
	Secondary *secondary.Secondary
}

// all returns the served versions of the members' zones and of their catalog.
func (zs *zoneSet) all() (list []*zone.Zone) {
	for s := range zs.Snapshot.Load().Zones.Each {
		if s.Zone != nil && zs.Settings.FromMembers(s.Domain()) {
			list = append(list, s.Zone)
		}
	}
	return list
}

// isCatalog also covers the former catalog, which a member keeps until it has the renamed one.
func (zs *zoneSet) isCatalog(z *zone.Zone) bool {
	return wire.NameString(z.Apex()) == fleetOf(zs.Settings).Catalog || primary.IsMembersCatalog(z)
}

// servedCatalog returns the zone that lists the members' zones, or nil if it is not here.
func (zs *zoneSet) servedCatalog() *zone.Zone {
	return zs.Publisher.Serving(zonefile.Apex(fleetOf(zs.Settings).Catalog))
}

func (zs *zoneSet) versions() role.Versions {
	all := role.Versions{}
	for _, z := range zs.all() {
		all[wire.NameString(z.Apex())] = lineage.VersionOf(z)
	}
	return all
}

// awaitsZones reports whether a zone of the primary, or its catalog, is not here.
func (zs *zoneSet) awaitsZones() bool {
	if !fleetOf(zs.Settings).Follows() {
		return false
	}
	for s := range zs.Snapshot.Load().Zones.Each {
		if s.Zone == nil && zs.Settings.FromMembers(s.Domain()) {
			return true
		}
	}
	return zs.servedCatalog() == nil
}

// applyCopiedDrains puts the drains in the zones in force, for zones that have just become copies.
func (zs *zoneSet) applyCopiedDrains() {
	for s := range zs.Snapshot.Load().Zones.Each {
		if zs.Settings.FromMembers(s.Domain()) {
			zs.Secondary.ApplyDrains(s.Domain())
		}
	}
}
