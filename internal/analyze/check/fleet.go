package check

import (
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/riskychange"
)

// Member is an entry of fleet.servers.
type Member struct {
	Name string
	// Second is zero unless the member has both families.
	Addr, Second netip.Addr
}

// namesHost reports whether a host, given as text, is named after the member.
func (m Member) namesHost(host string) bool {
	return strings.HasPrefix(host, strings.ToLower(strings.TrimSuffix(m.Name, "."))+".")
}

// fleetAddresses compares the addresses of the zone's own name servers with fleet.servers.
func (c *checker) fleetAddresses(servers []recID) {
	unused := slices.Clone(c.o.Fleet) // the members at which no name server points
	var strangers []recID
	for _, r := range servers {
		addrs := c.z.addressesOf(c.z.data(r))
		answersThere := func(m Member) bool { return slices.Contains(addrs, m.Addr) || slices.Contains(addrs, m.Second) }
		unused = slices.DeleteFunc(unused, answersThere)
		if !slices.ContainsFunc(c.o.Fleet, answersThere) {
			strangers = append(strangers, r)
		}
	}
	// Behind NAT or anycast, no name server has a listed address.
	if len(unused) == 0 || len(unused) == len(c.o.Fleet) {
		return
	}
	for _, r := range strangers {
		host := text(lowered(c.z.data(r)))
		// The message names the member that the host is probably meant to be.
		member := unused[max(0, slices.IndexFunc(unused, func(m Member) bool { return m.namesHost(host) }))]
		addrs := slices.DeleteFunc(c.z.addressesOf(c.z.data(r)), func(a netip.Addr) bool { return a.Is4() != member.Addr.Is4() })
		if len(addrs) == 0 {
			continue
		}
		c.harmAt("ns-fleet", r, harm{refusedFrom: riskychange.Never},
			"the name server "+host+" has the address "+listAddresses(addrs)+", which is not in fleet.servers, and no name server has "+
				member.Addr.String()+", the address of "+member.Name,
			"correct the address; if another server or NAT answers there, use --ignore ns-fleet")
	}
}
