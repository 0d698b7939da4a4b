package settings

import (
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer"
	"geodns/internal/transfer/notify"
)

// ListExcluded returns the listed secondaries that the configuration keeps a private zone from.
// A key or a network counts only if no notified address shows who uses it.
func (c *Current) ListExcluded(apex wire.Domain) (list []transfer.Peer) {
	z := c.Zones().Zone(apex)
	if z.Access.IsPublic() || c.Zones().HidesAll {
		return nil
	}
	notified := c.Notified(apex, nil)
	for _, p := range z.Notify {
		if !slices.Contains(notified, p) {
			a := p.Addr.Addr()
			list = lists.AppendNew(list, transfer.Peer{Prefix: netip.PrefixFrom(a, a.BitLen())})
		}
	}
	isOutside := func(p notify.Peer) bool { return !c.IsMemberKey(p.Key) }
	namesAddresses := slices.ContainsFunc(z.Notify, isOutside)
	for _, p := range z.Allow {
		counts := p.Prefix.IsSingleIP() || !namesAddresses
		if counts && c.confines(z, z.Access, p.Prefix.Addr(), p.Key) {
			list = lists.AppendNew(list, transfer.Peer{Prefix: p.Prefix, Key: p.Key})
		}
	}
	return list
}

// FindExcluded returns the first of a server's private zones for which ListExcluded returns someone, or "".
func (c *Current) FindExcluded() (wire.Domain, []transfer.Peer) {
	cfg := c.Config()
	if !slices.ContainsFunc(cfg.ZoneList, func(z config.Zone) bool { return z.Private }) {
		return "", nil // saves reading the directory
	}
	zones := findZoneFiles(cfg, cfg.Zones)
	for _, s := range cfg.Secondaries() {
		zones[zonefile.Apex(s.Zone)] = true
	}
	delete(zones, "") // a file whose zone is unknown
	for _, apex := range slices.Sorted(maps.Keys(zones)) {
		if list := c.ListExcluded(apex); list != nil {
			return apex, list
		}
	}
	return "", nil
}

func findZoneFiles(cfg *config.Config, dir string) map[wire.Domain]bool {
	return zonedir.NewFinder(dir, zonedir.Layout{Names: cfg.FileNames(), Detect: cfg.DetectZones}).Zones()
}
