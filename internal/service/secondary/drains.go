package secondary

import (
	"geodns/internal/base/limit"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// ApplyDrains puts the drains in a copy's served version in force. Transfers may run meanwhile.
func (sec *Secondary) ApplyDrains(apex wire.Domain) {
	sec.draining.Lock()
	defer sec.draining.Unlock()
	served, name := sec.Snapshot.Load().Zones.Named(apex), apex.String()
	if served == nil || served.Zone == nil {
		return
	}
	drains := publish.DrainsOf(served.Program(), name)
	if len(drains) >= steer.MaxDrains {
		sec.Reached.Add(limit.Drains)
	}
	sec.Conditions.SetForeign(name, drains)
}

// findDrainsOfAllZones is publish.FindDrainsOfAllZones for the drains in force from those of the zones that come from a member.
func (sec *Secondary) findDrainsOfAllZones(zones []config.Secondary) health.Drains {
	_, foreign := sec.Conditions.Drains()
	if len(foreign) == 0 {
		return nil
	}
	byZone := map[string]health.Drains{}
	for _, d := range foreign {
		byZone[d.Zone] = append(byZone[d.Zone], d)
	}
	copies := map[*snapshot.Served]health.Drains{}
	for _, s := range zones {
		if served := sec.Snapshot.Load().Zones.Named(zonefile.Apex(s.Zone)); served != nil && sec.isFromMember(&s) {
			copies[served] = byZone[s.Zone]
		}
	}
	return publish.FindDrainsOfAllZones(copies)
}

// endDrains ends the drains of a zone that is no longer served.
func (sec *Secondary) endDrains(name string) {
	sec.draining.Lock()
	defer sec.draining.Unlock()
	sec.Conditions.SetForeign(name, nil)
}
