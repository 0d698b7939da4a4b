package settings

import (
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer"
)

// ListExcluded returns, for each secondary that the configuration lists by address, those of the zones that are kept from it.
func (c *Current) ListExcluded(zones []wire.Domain) map[netip.Addr][]wire.Domain {
	kept := map[netip.Addr][]wire.Domain{}
	for _, apex := range zones {
		z := c.Zones().Zone(apex)
		var listed []netip.Addr
		for _, p := range z.Notify {
			listed = lists.AppendNew(listed, p.Addr.Addr())
		}
		for _, p := range z.Allow {
			if p.Prefix.IsSingleIP() {
				listed = lists.AppendNew(listed, p.Prefix.Addr())
			}
		}
		for _, a := range listed {
			if c.excludes(z, a) {
				kept[a] = append(kept[a], apex)
			}
		}
	}
	return kept
}

// excludes reports whether a server outside the fleet could transfer a zone, if only the zone were not private.
func (c *Current) excludes(z *Zone, a netip.Addr) bool {
	if z.Access.IsPublic() || c.Zones().HidesAll || c.Config().Fleet.MemberWith(a) != nil {
		return false
	}
	usable := slices.DeleteFunc(slices.Clone(z.Allow), func(p transfer.Peer) bool {
		return c.IsMemberKey(p.Key) || (p.Key == "" && !p.Prefix.Contains(a))
	})
	gets := func(p transfer.Peer) bool { return !c.confines(z, z.Access, a, p.Key) }
	return len(usable) > 0 && !slices.ContainsFunc(usable, gets)
}

// FindMissed returns a private zone that is kept from a secondary although clients probably ask for it there, or "".
// That secondary is one of the zone's name servers, with an address in these zones, or else it gets no zone at all.
// A provider is neither.
func (c *Current) FindMissed(zones map[wire.Domain]*zone.Zone) (wire.Domain, netip.Addr) {
	apexes := slices.Sorted(maps.Keys(zones))
	for _, apex := range apexes {
		for _, a := range findSecondaries(zones, zones[apex]) {
			if c.excludes(c.Zones().Zone(apex), a) {
				return apex, a
			}
		}
	}
	for a, kept := range c.ListExcluded(apexes) {
		if len(kept) == len(apexes) && !c.Config().HasSecondaries() {
			return kept[0], a
		}
	}
	return "", netip.Addr{}
}

// findSecondaries returns the addresses that zones have for the name servers of z, except the SOA's MNAME.
func findSecondaries(zones map[wire.Domain]*zone.Zone, z *zone.Zone) (list []netip.Addr) {
	mname := wire.Target(wire.TypeSOA, z.SOA().Data)
	for data := range wire.Records(z.Set(z.Apex(), wire.TypeNS).Records) {
		if wire.EqualFold(data, mname) {
			continue
		}
		host := wire.AppendLower(nil, data)
		for apex := host; len(apex) > 1; apex = apex[1+int(apex[0]):] {
			if home := zones[wire.Domain(apex)]; home != nil {
				node, _ := home.Find(host)
				list = append(list, alias.AllAddresses(home, node)...)
				break
			}
		}
	}
	return list
}
