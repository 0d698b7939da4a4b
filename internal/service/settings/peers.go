package settings

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer"
	"geodns/internal/transfer/notify"
)

// addPeers adds peers to z without changing the lists that it shares with other zones. A server that is
// notified already keeps its key.
func (z *Zone) addPeers(t config.ZoneTransfer) {
	z.Allow = slices.Clip(z.Allow)
	z.Notify = slices.Clip(z.Notify)
	z.NotifyKeys = slices.Clip(z.NotifyKeys)
	for _, p := range t.Allow {
		z.Allow = append(z.Allow, transfer.Peer{Prefix: p.Prefix, Key: p.Key, Strip: p.Strip, Unasked: p.GetsUnasked()})
	}
	for _, to := range t.Notify {
		if at := netip.AddrPortFrom(to.Addr.Addr().Unmap(), to.Addr.Port()); !z.Notifies(at) {
			z.Notify = append(z.Notify, notify.Peer{Addr: at, Key: to.Key})
			z.NotifyKeys = append(z.NotifyKeys, to.Key)
		}
	}
	z.NotifyNS = z.NotifyNS || t.NotifyNS
}

// Notifies reports whether a server is in z.Notify.
func (z *Zone) Notifies(at netip.AddrPort) bool {
	return slices.ContainsFunc(z.Notify, func(p notify.Peer) bool { return p.Addr == at })
}

// Concerns reports whether a server should hear of a zone's changes from this one. Members get only their
// own zones from each other, and only from the primary. Their catalog is for them alone, unless
// catalog.produce names it.
func (c *Current) Concerns(apex wire.Domain, p notify.Peer) bool {
	fleet := &c.Config().Fleet
	switch {
	case fleet.Self == "":
		return true
	case fleet.IsMember(p.Addr):
		return fleet.Leads && (c.FromMembers(apex) || !fleet.IsMemberKey(p.Key))
	}
	return apex != zonefile.Apex(config.MembersCatalog)
}

// markCatalogs gives each catalog settings of its own, which keep its entries from those who may not see them.
func (zs *Zones) markCatalogs(cfg *config.Config) {
	names := []string{cfg.Catalog.Produce}
	for _, s := range cfg.Catalog.Consume {
		names = append(names, s.Zone)
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == "" }) {
		z := new(*zs.Zone(zonefile.Apex(name)))
		z.Access = new(*cmp.Or(z.Access, &snapshot.Access{}))
		z.Catalog, z.Access.Catalog = true, true
		zs.zones[zonefile.Apex(name)] = z
	}
}

// WithOwnPeers yields the local entries that add peers to transfer.allow, in a fixed order. The name
// identifies the entry.
func (zs *Zones) WithOwnPeers() iter.Seq2[string, *Zone] {
	return func(yield func(string, *Zone) bool) {
		all := map[string]*Zone{"*": zs.All}
		for apex, z := range zs.below {
			all["*"+string(apex)] = z
		}
		for apex, z := range zs.zones {
			if z.Own > 0 && z.Primaries == nil {
				all[string(apex)] = z
			}
		}
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if all[name].Own > 0 && !yield(name, all[name]) {
				return
			}
		}
	}
}

// Knows implements resolver.Permissions and transfer.Rules.
func (c *Current) Knows(apex []byte, served *snapshot.Access, from netip.Addr, key string) bool {
	return findZone(c.Zones(), apex).Concerns(served, from, key) || c.Reaches(apex, served, from, key)
}

// MayUpdate implements resolver.Permissions.
func (c *Current) MayUpdate(apex []byte, key string) bool {
	return len(findZone(c.Zones(), apex).Granted[key]) > 0
}
