package secondary

import (
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/zonestore"
)

// A start does not know the previous configuration, so the stored copies stand in for its entries of "secondary".

// holdRemovedWhileStopped marks the copies that the last process served, and whose entries are gone.
func (sec *Secondary) holdRemovedWhileStopped() {
	cfg := sec.Settings.Start
	was := *cfg
	was.Secondary = nil
	for _, z := range sec.store.PreviousZones() {
		if s, found := sec.findFormerEntry(&z); found {
			was.Secondary = append(was.Secondary, s)
		}
	}
	removed := settings.FindHeldRemovals(&was, cfg, cfg.Zones)
	for _, s := range slices.DeleteFunc(removed, sec.hasNoClients) {
		sec.markDropped(s)
	}
}

// findFormerEntry returns what the store knows of the entry that a zone had, unless it is still configured or already held.
func (sec *Secondary) findFormerEntry(z *zonestore.ZoneInfo) (s config.Secondary, found bool) {
	_, isHeld := sec.store.Marks(storelayout.Dropped).Get(z.Apex)
	cameByCatalog := z.Member.Label != ""
	if !publish.WasTransferred(z) || cameByCatalog || isHeld || sec.Settings.Secondary(z.Apex) {
		return s, false
	}
	if z.LacksPrivacy {
		return s, false // its query-allow may be gone too, and the zone would become public
	}
	timers, _, _ := sec.store.DB.Timers(z.Apex) // after an error, the primary is unknown
	hasExpired := !timers.Expire.IsZero() && timers.Expire.Before(time.Now())
	primary := supplierOf(timers)
	if hasExpired || sec.mayBeMember(primary) {
		return s, false
	}
	return config.Secondary{Zone: z.Apex.String(), Primaries: []config.Primary{primary}}, true
}

// supplierOf returns the primary of the last transfer. That has no address if the timers lack its address or key,
// because a request without the key would accept an unsigned zone.
func supplierOf(timers zonestore.Timers) config.Primary {
	const noKey = "-"
	addr, err := netip.ParseAddrPort(timers.Primary)
	switch {
	case err != nil, timers.Key == "":
		return config.Primary{TLS: config.TLSOff}
	case timers.Key == noKey:
		return config.Primary{Addr: addr, TLS: config.TLSOff}
	}
	return config.Primary{Addr: addr, Key: timers.Key, TLS: config.TLSOff}
}

// mayBeMember reports whether a copy may be one of the fleet's zones. A takeover stores those without label and timers.
func (sec *Secondary) mayBeMember(p config.Primary) bool {
	fleet := &sec.Settings.Start.Fleet
	return fleet.Self != "" && (!p.Addr.IsValid() || fleet.IsMember(p.Addr) || fleet.IsMemberKey(p.Key))
}

// hasNoClients reports whether a stored copy is unreadable, or is a catalog. The store does not say whether a catalog was
// in catalog.consume, whose removal is never held.
func (sec *Secondary) hasNoClients(s config.Secondary) bool {
	z, err := sec.store.DB.LoadZone(zonefile.Apex(s.Zone))
	if err != nil {
		return true
	}
	listing, _ := catalog.Members(z)
	return listing != nil
}

// lacksPrimary reports whether a zone is held with a primary that supplierOf could not name.
func (sec *Secondary) lacksPrimary(apex wire.Domain) bool {
	primaries := sec.Settings.Zones().Primaries[apex]
	return len(primaries) > 0 && !primaries[0].Addr.IsValid()
}
