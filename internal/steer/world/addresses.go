package world

import (
	"net/netip"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// Addresses returns all addresses of a host, in lower case, and the served zone that has them.
func (w *World) Addresses(host []byte) (list []netip.Addr, z *Served) {
	var name wire.Name
	if !name.Set(host) {
		return nil, nil
	}
	if z, _ = w.Zones.Find(&name, false); z == nil || z.Zone == nil {
		return nil, nil
	}
	node, ok := z.Zone.Find(host)
	if !ok {
		return nil, z
	}
	for _, t := range [...]wire.Type{wire.TypeA, wire.TypeAAAA} {
		set, _ := node.Set(t)
		for data := range wire.Records(set.Records) {
			if a, ok := netip.AddrFromSlice(data); ok {
				list = append(list, a.Unmap())
			}
		}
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
