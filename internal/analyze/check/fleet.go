package check

import (
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/riskychange"
	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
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

// memberAddress is one address of a member.
type memberAddress struct {
	Member
	addr netip.Addr
}

// fleetAddresses compares the addresses of the zone's own name servers with fleet.servers.
func (c *checker) fleetAddresses(servers []recID) {
	var listed []memberAddress
	ours := slices.Clone(c.o.Listen)
	for _, m := range c.o.Fleet {
		for _, a := range [...]netip.Addr{m.Addr, m.Second} {
			if a.IsValid() {
				listed = append(listed, memberAddress{m, a})
				ours = append(ours, a)
			}
		}
	}
	unused := slices.Clone(listed) // the addresses at which no name server points
	for _, r := range servers {
		addrs := c.z.addressesOf(c.z.data(r))
		unused = slices.DeleteFunc(unused, func(m memberAddress) bool { return slices.Contains(addrs, m.addr) })
	}
	// Behind NAT or anycast, no name server has a listed address.
	if len(unused) == len(listed) {
		return
	}
	for _, r := range servers {
		for _, is4 := range [...]bool{true, false} {
			c.strangeAddresses(r, is4, ours, unused)
		}
	}
}

// strangeAddresses warns if a name server has none of our addresses of one family, although one of them is unused.
func (c *checker) strangeAddresses(ns recID, is4 bool, ours []netip.Addr, unused []memberAddress) {
	all := c.z.addressesOf(c.z.data(ns))
	isOurs := func(a netip.Addr) bool { return slices.Contains(ours, a) }
	addrs := slices.DeleteFunc(slices.Clone(all), func(a netip.Addr) bool { return a.Is4() != is4 })
	unused = slices.DeleteFunc(slices.Clone(unused), func(m memberAddress) bool {
		isOtherMember := slices.ContainsFunc(all, isOurs) && !slices.Contains(all, m.Addr) && !slices.Contains(all, m.Second)
		return m.addr.Is4() != is4 || isOtherMember
	})
	if len(addrs) == 0 || len(unused) == 0 || slices.ContainsFunc(addrs, isOurs) {
		return
	}
	host := text(lowered(c.z.data(ns)))
	h := harm{refusedFrom: riskychange.Never}
	for _, m := range unused {
		if mayBeNAT := m.addr.IsPrivate() && !addrs[0].IsPrivate(); !mayBeNAT {
			h.displaces = append(h.displaces, nameServerKey(host, m.addr))
		}
	}
	// The message names the member that the host is probably meant to be.
	member := unused[max(0, slices.IndexFunc(unused, func(m memberAddress) bool { return m.namesHost(host) }))]
	c.harmAt("ns-fleet", ns, h,
		"the name server "+host+" has the address "+listAddresses(addrs)+", which is not in fleet.servers, and no name server has "+
			member.addr.String()+", the address of "+member.Name,
		"correct the address; if another server or NAT answers there, use --ignore ns-fleet")
}

func nameServerKey(host string, a netip.Addr) string { return host + " " + a.String() }

// NameServers returns riskychange.Version.NameServers for a zone, which may be nil.
func NameServers(z *zone.Zone) (list []string) {
	if z == nil {
		return nil
	}
	for data := range wire.Records(z.Set(z.Apex(), wire.TypeNS).Records) {
		host := lowered(data)
		if !z.Contains(host) {
			continue
		}
		if n, ok := z.Find(host); ok {
			for _, a := range aliases.AllAddresses(z, n) {
				list = append(list, nameServerKey(text(host), a))
			}
		}
	}
	return list
}
