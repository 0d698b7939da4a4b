package secondary

import (
	"errors"
	"reflect"
	"slices"
	"time"

	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/refresh"
	"geodns/internal/zonestore"
)

// maxJoining limits the catalog versions that wait for joinMembers.
const maxJoining = 16

// preparationTime is how long a primary may take to serve a zone that its catalog lists. Before it signs a
// new zone, it asks other servers for their keys, and some of those queries may time out.
const preparationTime = 10 * time.Second

// membersChanged schedules the work for a new version of a consumed catalog.
func (sec *Secondary) membersChanged(c catalog.Changes) {
	if c.Empty() {
		return
	}
	if len(c.Removed)+len(c.Reset)+len(c.Changed) == 0 {
		select {
		case sec.joining <- c.Added:
			return
		default:
		}
	}
	sec.Refresh()
}

// joinMembers is a shortcut for Follow that visits only new members. It does nothing and
// returns false if they could compete with another catalog or zone.
func (sec *Secondary) joinMembers(added []catalog.Member) bool {
	sec.following.Lock()
	defer sec.following.Unlock()
	consumed := sec.Settings.Config().Catalog.Consume
	if len(consumed) != 1 || slices.ContainsFunc(added, sec.contested) || !sec.claimMembers(zonefile.Apex(consumed[0].Zone), added) {
		return false
	}
	before, primaries := len(sec.zones), sec.primariesOf(consumed[0].Primaries, sec.primaries)
	var zones []refresh.Zone
	var apexes []wire.Domain
	labels := map[wire.Domain]zonestore.Member{}
	for _, m := range added {
		labels[m.Name] = zonestore.Member{Catalog: zonefile.Apex(consumed[0].Zone), Label: m.ID}
		sec.zones = append(sec.zones, config.Secondary{Zone: m.Name.String(), Primaries: consumed[0].Primaries})
		zones, apexes = append(zones, refresh.Zone{Apex: m.Name, Primaries: primaries}), append(apexes, m.Name)
	}
	sec.Settings.Set(sec.Settings.Config(), sec.Settings.Zones().With(sec.zones[before:]))
	sec.Publisher.Reserve(apexes...)
	sec.storeLabels(labels, false)
	sec.refresher.AddZones(zones)
	sec.logSecondaries(before)
	return true
}

// contested reports whether a member is or was served, or is at or below a local or configured zone.
func (sec *Secondary) contested(m catalog.Member) bool {
	for name := m.Name; name != ""; name = name.Parent() {
		if sec.Settings.Zones().Lists(name) || sec.isLocal(sec.Settings.Config(), name) {
			return true
		}
	}
	return sec.store.WasRemoved(m.Name) || sec.Snapshot.Load().Zones.Named(m.Name) != nil
}

// claimMembers makes a catalog the owner of members, provided that it still lists them all unchanged.
func (sec *Secondary) claimMembers(apex wire.Domain, members []catalog.Member) bool {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	c := sec.catalogs[apex].last
	if c == nil || slices.ContainsFunc(members, func(m catalog.Member) bool {
		now, _ := c.Find(m.Name)
		return !reflect.DeepEqual(now, &m)
	}) {
		return false
	}
	for _, m := range members {
		sec.owners[m.Name] = catalog.Owner{Catalog: apex, Member: m}
	}
	return true
}

// mayBeInPreparation reports whether err may only mean that a catalog has listed a zone before the primary can serve it.
func (sec *Secondary) mayBeInPreparation(apex wire.Domain, err error) bool {
	denial, ok := errors.AsType[*fetch.Error](err)
	if !ok || denial.Rcode != wire.RcodeServFail {
		return false
	}
	isNewMember := !sec.Settings.Zones().Lists(apex) && sec.Publisher.Serving(apex) == nil
	return isNewMember && sec.refresher.FailingFor(apex) < preparationTime
}

// logSecondaries logs the number of secondary zones if it has changed.
func (sec *Secondary) logSecondaries(before int) {
	if now := len(sec.zones); now != before {
		sec.Log.Info("number of secondary zones changed", "event", "secondary-zones-changed", "before", before, "now", now)
	}
}
