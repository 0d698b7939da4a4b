// Package localaddr tells which addresses this machine has, and where traffic arrives for an address that it lacks.
// It sends nothing.
package localaddr

import (
	"net"
	"net/netip"
	"slices"
)

// Addresses returns the addresses of this machine's interfaces, or nil if they cannot be listed.
func Addresses() []netip.Addr {
	all, _ := net.InterfaceAddrs()
	return parse(all)
}

// Location says how traffic for an address reaches this machine.
type Location struct {
	// Absent is true if the machine does not have the address, as behind NAT.
	Absent bool
	// Inside lists where a NAT can deliver an absent address. It is empty if the machine has no route.
	Inside []netip.Addr
}

// Locate assumes that an address leads to this machine, and finds out how.
//
// A NAT delivers on the interface that leads to it, though not always to the first address: some providers
// add one for each floating address. The other interfaces are left out, because the bridges of containers and
// virtual machines often have a resolver on port 53.
func Locate(a netip.Addr) Location {
	a = a.Unmap()
	if a.IsLoopback() || slices.Contains(Addresses(), a.WithZone("")) {
		return Location{}
	}
	source := sourceFor(a)
	if source == a {
		return Location{} // a local route covers the address
	}
	found := Location{Absent: true}
	if !source.IsGlobalUnicast() {
		return found
	}
	found.Inside = []netip.Addr{source}
	if a.Is6() {
		return found // an interface's other IPv6 addresses may be temporary
	}
	for _, other := range interfaceWith(source) {
		if other != source && other.Is4() && other.IsGlobalUnicast() {
			found.Inside = append(found.Inside, other)
		}
	}
	return found
}

// sourceFor returns the address that the kernel would send from, or the zero Addr if there is no route.
func sourceFor(to netip.Addr) netip.Addr {
	// Connecting a UDP socket only looks up the route.
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 53)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// interfaceWith returns all addresses of the interface that has a.
func interfaceWith(a netip.Addr) []netip.Addr {
	interfaces, _ := net.Interfaces()
	for _, nic := range interfaces {
		all, _ := nic.Addrs()
		if list := parse(all); slices.Contains(list, a) {
			return list
		}
	}
	return nil
}

func parse(all []net.Addr) (list []netip.Addr) {
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			list = append(list, p.Addr().Unmap())
		}
	}
	return list
}
