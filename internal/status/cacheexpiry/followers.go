package cacheexpiry

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// FollowedNames maps the addresses of an alias.Follower to the steered names that gave them. It is nil for any other
// name. owner is relative to the apex.
func FollowedNames(z *zone.Zone, owner []byte) (sources map[netip.Addr]wire.Domain) {
	if !alias.Present(z) {
		return nil
	}
	found := alias.FoundFor(z, owner)
	for _, f := range found {
		for _, a := range f.InService {
			if sources == nil {
				sources = map[netip.Addr]wire.Domain{}
			}
			sources[a] = f.Steered
		}
	}
	return sources
}

// addPublished adds the addresses of one type that a name has from following steered names, and returns FollowedNames.
// They leave with a version of the zone and have the zone's TTL, whatever a policy of the name does.
func (s *scan) addPublished(z *zone.Zone, rel []byte, t wire.Type) map[netip.Addr]wire.Domain {
	sources := FollowedNames(z, rel)
	if sources == nil {
		return nil
	}
	owner := slices.Concat(rel, z.Apex())
	set := z.Set(owner, t)
	o := Offer{Key: Key{Zone: wire.NameString(z.Apex()), Name: wire.NameString(owner), Type: t, Published: true}, TTL: set.TTL}
	for data := range wire.Records(set.Records) {
		if o.Addr, _ = netip.AddrFromSlice(data); sources[o.Addr] != "" {
			s.add(o)
		}
	}
	return sources
}

func isAddressType(t wire.Type) bool { return t == wire.TypeA || t == wire.TypeAAAA }
