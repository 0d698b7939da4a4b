package snapshot

import (
	"net/netip"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// Addresses returns all addresses of a host, in lower case, and the served zone that has them.
func (snap *Snapshot) Addresses(host []byte) (list []netip.Addr, z *Served) {
	var name wire.Name
	if !name.Set(host) {
		return nil, nil
	}
	if z, _ = snap.Zones.Find(&name, false); z == nil || z.Zone == nil {
		return nil, nil
	}
	node, _ := z.Zone.Find(host)
	for _, a := range alias.AllAddresses(z.Zone, node) {
		list = append(list, a.Unmap())
	}
	return list, z
}

// Program returns the zone's steering, or nil if it has none or s is nil.
func (s *Served) Program() *steer.Program {
	if s == nil || s.Steering == nil {
		return nil
	}
	return s.Steering.Program
}
