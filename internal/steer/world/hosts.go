package world

import (
	"net/netip"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// maxAliases limits the CNAMEs that HostAddresses follows.
const maxAliases = 8

// HostAddresses returns all IPv4 and IPv6 addresses that the served zones have for a host, whatever
// their steering. If the host or its CNAME is outside these zones, it returns that name instead.
func (w *World) HostAddresses(host string) (found [2][]netip.Addr, outside string) {
	next, _ := zonefile.ParseName(host, []byte{0})
	var name wire.Name
	for i := 0; i <= maxAliases && name.Set(next); i++ {
		s, _ := w.Zones.Find(&name, false)
		if s == nil || s.Zone == nil {
			return found, wire.NameString(next)
		}
		m, exists := s.Zone.Lookup(&name), true
		switch m.Kind {
		case zone.Cut, zone.Redirected:
			return found, wire.NameString(next)
		case zone.Missing:
			m.Node, exists = s.Zone.Wildcard(&m)
		}
		if !exists {
			break
		}
		if alias, ok := m.Node.Set(wire.TypeCNAME); ok {
			next, _, _ = wire.NextRecord(alias.Records)
			continue
		}
		for f, t := range [...]wire.Type{wire.TypeA, wire.TypeAAAA} {
			set, _ := m.Node.Set(t)
			for data := range wire.Records(set.Records) {
				a, _ := netip.AddrFromSlice(data)
				found[f] = append(found[f], a)
			}
		}
		break
	}
	return found, ""
}
