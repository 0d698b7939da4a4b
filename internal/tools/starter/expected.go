package starter

import (
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file finds what a new zone must keep of its include.

// maxTargets ends the search for an address, because aliases may form a loop.
const maxTargets = 64

// expectInclude expects the names of the include to keep an address, and the domain to keep its MX and SPF records.
func (s *Setup) expectInclude(served []*zone.Zone) {
	in := s.Include
	for _, name := range []string{"@", "www"} {
		if !in.web[name] {
			continue
		}
		if types := findAddressTypes(served, nameIn(in.neighbour, name)); len(types) > 0 {
			s.Expected = append(s.Expected, Expectation{name, slices.Min(types)}) // A, if there is one
		}
	}
	if in.HasMX {
		s.Expected = append(s.Expected, Expectation{"@", "MX"})
	}
	if in.HasTXT {
		s.Expected = append(s.Expected, Expectation{"@", "TXT"})
	}
}

// findAddressTypes follows a name's aliases through the zones. It assumes that an outside host has IPv4.
func findAddressTypes(served []*zone.Zone, name []byte) (types []string) {
	names := [][]byte{name}
	for i := 0; i < min(len(names), maxTargets); i++ {
		z := findZone(served, names[i])
		if z == nil {
			return []string{"A"}
		}
		types = append(types, addressTypes(z, names[i])...)
		names = append(names, listTargets(z, names[i])...)
	}
	return types
}

// findZone returns the nearest zone that contains a name, or nil.
func findZone(served []*zone.Zone, name []byte) (nearest *zone.Zone) {
	for _, z := range served {
		if z.Contains(name) && (nearest == nil || len(z.Apex()) > len(nearest.Apex())) {
			nearest = z
		}
	}
	return nearest
}

// listTargets returns the hosts of a name's CNAME or ALIAS records.
func listTargets(z *zone.Zone, name []byte) (targets [][]byte) {
	for data := range wire.Records(z.Set(name, wire.TypeCNAME).Records) {
		targets = append(targets, wire.AppendLower(nil, data))
	}
	aliases := slices.Concat(z.Relative(name), nameIn(z, "_alias._steer"))
	for data := range wire.Records(z.Set(aliases, wire.TypeTXT).Records) {
		if target, _ := steertxt.ParseAlias(data, z.Apex()); target != "" { // geodns check reports any errors
			targets = append(targets, []byte(target))
		}
	}
	return targets
}

// leadsToAddress reports whether a name has addresses, or is an alias.
func leadsToAddress(z *zone.Zone, name []byte) bool {
	return z.Contains(name) && len(addressTypes(z, name))+len(listTargets(z, name)) > 0
}
