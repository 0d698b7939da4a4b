package starter

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file finds the servers that a new zone may use. Those in a customer's domain will not do, because that domain can
// expire or move away. Hosting panels give each customer name servers such as ns1.DOMAIN.

// findMain returns the zone that Main names, or else the only one that has the addresses of the members. It may be nil.
func (s *Setup) findMain(served []*zone.Zone, members []Server) (*zone.Zone, error) {
	if s.Main == "" {
		if holders := listHolders(served, members); len(holders) == 1 {
			return holders[0], nil
		}
		return nil, nil
	}
	i := slices.IndexFunc(served, func(z *zone.Zone) bool { return hostName(z.Apex()) == s.Main })
	if i < 0 {
		return nil, fmt.Errorf("--main %s is none of your zones, or its file has errors, so nothing was written; "+
			"to list the zones, run geodns check --no-secrets --config %s", s.Main, s.ConfigFile())
	}
	return served[i], nil
}

// listHolders returns the zones in which the host of an NS record has a member's address.
// A fleet that began with one name may have the whole domain by now, so a zone stands for those below it.
func listHolders(served []*zone.Zone, members []Server) []*zone.Zone {
	zones := indexOf(served)
	holders := index{}
	for _, z := range served {
		for _, host := range nsHosts(z) {
			holder := zones.findZone(host)
			if holder != nil && (hasServerAddress(addressesOf(holder, host), members) || isBehindNAT(holder, host, members)) {
				holders[holder.Domain()] = holder
			}
		}
	}
	return lists.Filter(served, func(z *zone.Zone) bool {
		return holders[z.Domain()] != nil && holders.findZone(wire.Parent(z.Apex())) == nil
	})
}

// isBehindNAT reports whether a host has the name of a member whose private address cannot stand in the zone.
func isBehindNAT(z *zone.Zone, host []byte, members []Server) bool {
	return slices.ContainsFunc(members, func(m Server) bool {
		return m.Address.Addr().IsPrivate() && (m.Name == hostName(host) || m.Name == relativeName(z, host))
	})
}

func hasServerAddress(addresses []netip.Addr, servers []Server) bool {
	return slices.ContainsFunc(servers, func(x Server) bool {
		return slices.ContainsFunc(x.Addresses(), func(at netip.AddrPort) bool { return slices.Contains(addresses, at.Addr()) })
	})
}

// isForDomain is false for reverse zones and localhost, which say nothing about whose servers these are.
func isForDomain(z *zone.Zone) bool {
	name := hostName(z.Apex())
	return name != "localhost" && !strings.HasSuffix(name, ".arpa")
}

func hasOwnNameServer(z *zone.Zone) bool { return slices.ContainsFunc(nsHosts(z), z.Contains) }

// findUsual returns a zone with the name servers that most domains have, or nil.
func findUsual(zones []*zone.Zone) *zone.Zone {
	byDomain := map[string]bool{}
	bySet := map[string][]*zone.Zone{}
	for _, z := range slices.SortedStableFunc(slices.Values(lists.Filter(zones, isForDomain)), parentsFirst) {
		if domain := registeredDomain(z); !byDomain[domain] {
			byDomain[domain] = true
			key := fmt.Sprint(nsHosts(z))
			bySet[key] = append(bySet[key], z)
		}
	}
	for _, same := range bySet {
		isOneCustomers := len(same) == 1 && hasOwnNameServer(same[0])
		if 2*len(same) > len(byDomain) && !isOneCustomers {
			return same[0]
		}
	}
	return nil
}

func registeredDomain(z *zone.Zone) string {
	name := hostName(z.Apex())
	return cmp.Or(findDomain(name), name)
}

func parentsFirst(a, b *zone.Zone) int { return cmp.Compare(len(a.Apex()), len(b.Apex())) }

// chooseNameServers returns the hosts of a zone's NS records. Not every member has one: a witness only votes.
// A member keeps its addresses, which the new zone needs if the member's name is inside that zone.
func (s *Setup) chooseNameServers(z *zone.Zone, members []Server) (list []Server) {
	apex := hostName(z.Apex())
	for _, host := range nsHosts(z) {
		x := Server{Name: hostName(host)}
		name := x.Name
		if isBelow(apex, s.Zone) { // a domain must not depend on its subdomain, so ns1.www becomes ns1
			name = strings.TrimSuffix(name, "."+apex)
		}
		if i := slices.IndexFunc(members, func(m Server) bool { return m.Name == name }); i >= 0 {
			x = members[i]
		}
		list = append(list, x)
	}
	return list
}
