package secondary

import (
	"geodns/internal/base/limit"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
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

// endDrains ends the drains of a zone that is no longer served.
func (sec *Secondary) endDrains(name string) {
	sec.draining.Lock()
	defer sec.draining.Unlock()
	sec.Conditions.SetForeign(name, nil)
}
