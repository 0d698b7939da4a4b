package config

import (
	"net"
	"net/netip"

	"github.com/goccy/go-yaml/ast"
)

// Sources lists the local addresses that other machines may be contacted from.
type Sources []netip.Addr

// For returns the first address that can reach a destination, or the zero Addr. It prefers one of the
// same kind: loopback, private or public.
func (s Sources) For(to netip.Addr) (best netip.Addr) {
	to = to.Unmap()
	for _, a := range s {
		switch {
		case a.Is4() != to.Is4(), a.IsUnspecified(), a.IsLoopback() && !to.IsLoopback():
		case a.IsLoopback() == to.IsLoopback() && (to.IsPrivate() || !a.IsPrivate()):
			return a
		case !best.IsValid():
			best = a // for example, a private address behind NAT
		}
	}
	return best
}

// ListMissing returns the addresses from which this machine cannot send now.
func (s Sources) ListMissing() (missing Sources) {
	for _, a := range s {
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 0)))
		if err != nil {
			missing = append(missing, a)
			continue
		}
		_ = conn.Close()
	}
	return missing
}

// sources returns a field for a list of source addresses.
func sources(name string, dst *Sources) field {
	return listOf(name, (*[]netip.Addr)(dst), `[192.0.2.53, "2001:db8::53"]`, func(r *reader, key string, n ast.Node) (netip.Addr, bool) {
		s, ok := n.(*ast.StringNode)
		if !ok {
			r.fail(key, n, "must be an IP address, not %s; put IPv6 addresses in quotes", kindOf(n))
			return netip.Addr{}, false
		}
		a, err := netip.ParseAddr(s.Value)
		if err != nil || a.IsUnspecified() {
			r.fail(key, n, "%s is not a valid source address; expected one address of this machine without a port, such as 192.0.2.53",
				quote(s.Value))
			return a, false
		}
		return a.Unmap(), r.valid(key, n, usable(s.Value, a))
	})
}

// checkSources warns of source addresses that this machine lacks. That is not an error, because a
// floating address may arrive later, and the server must answer meanwhile.
func (r *reader) checkSources(c *Config) {
	if r.noSecrets {
		return
	}
	check := func(key string, list Sources, what string) {
		for _, a := range list.ListMissing() {
			r.warnKey(key, "%s is not an address of this machine, so %s cannot be sent from it; add it to an interface, or correct it",
				a, what)
		}
	}
	check("transfer.source", c.Transfer.Source, "transfer requests and NOTIFY")
	check("probe-source", c.ProbeSource, "probes")
}
