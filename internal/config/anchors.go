package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// Anchor is a remote host that is probed to check this server's connectivity.
type Anchor struct {
	Kind AnchorKind
	// Addr is the address to probe. Its port is 0 for AnchorICMP.
	Addr netip.AddrPort
}

// AnchorKind is the protocol used to probe an anchor. Its values are also those of a check's type=.
type AnchorKind string

// Supported protocols for connectivity checks.
const (
	AnchorDNS  AnchorKind = "dns"  // UDP query; any response counts
	AnchorTCP  AnchorKind = "tcp"  // TCP connection
	AnchorICMP AnchorKind = "icmp" // echo request
)

// String returns the anchor in configuration syntax.
func (a Anchor) String() string {
	switch a.Kind {
	case AnchorDNS:
		return a.Addr.String()
	case AnchorICMP:
		return string(a.Kind) + "://" + a.Addr.Addr().String()
	}
	return string(a.Kind) + "://" + a.Addr.String()
}

const (
	minAnchors = 2
	maxAnchors = 16
)

// anchors returns a field for the connectivity check hosts. The list must be empty or have at least
// two entries.
func anchors(name string, dst *[]Anchor) field {
	return listOf(name, dst, `["192.0.2.1:53", "tcp://198.51.100.1:443", "icmp://203.0.113.7"]`,
		parsed(parseAnchor)).then(func(r *reader, key string, n ast.Node) {
		switch {
		case len(*dst) > 0 && len(*dst) < minAnchors:
			r.fail(key, n,
				"the connectivity check needs at least two hosts, in case one is down; "+
					"add a host in another network, or leave the list empty")
		case len(*dst) > maxAnchors:
			r.fail(key, n, "lists %d connectivity check hosts, but the limit is %d", len(*dst), maxAnchors)
		case len(*dst) > 0:
			r.warnAnchors(key, *dst)
		}
	})
}

// parseAnchor reads IP:PORT for DNS, dns://IP:PORT, tcp://IP:PORT or icmp://IP.
func parseAnchor(s string) (a Anchor, err error) {
	kind, rest, ok := strings.Cut(s, "://")
	if !ok {
		kind, rest = string(AnchorDNS), s
	}
	a.Kind = AnchorKind(kind)
	switch a.Kind {
	case AnchorDNS:
		a.Addr, err = parseNameServer(rest)
	case AnchorTCP:
		a.Addr, err = parseAddress(rest, 443)
	case AnchorICMP:
		a.Addr, err = parseICMPAddress(rest)
	default:
		return a, fmt.Errorf("%s is not a supported protocol; use dns://IP:PORT, tcp://IP:PORT or icmp://IP", quote(kind))
	}
	if err == nil && a.Addr.Addr().IsUnspecified() {
		err = fmt.Errorf("%s is the unspecified address; use the address of a remote host", a.Addr.Addr())
	}
	return a, err
}

// parseICMPAddress parses an address without a port.
func parseICMPAddress(s string) (netip.AddrPort, error) {
	if p, err := netip.ParseAddrPort(s); err == nil {
		return netip.AddrPort{}, fmt.Errorf("%q has a port, but ICMP does not use ports; use icmp://%s", s, p.Addr())
	}
	bare := s
	if strings.HasPrefix(s, "[") && strings.HasSuffix(s, "]") && strings.Contains(s, ":") {
		bare = s[1 : len(s)-1]
	}
	addr, err := netip.ParseAddr(bare)
	if err != nil {
		return netip.AddrPort{},
			fmt.Errorf("%s is not an IP address; expected something like icmp://192.0.2.1 or icmp://2001:db8::1", quote(s))
	}
	if addr.Is4In6() {
		return netip.AddrPort{}, fmt.Errorf("%q is an IPv4 address in IPv6 form; use icmp://%s", s, addr.Unmap())
	}
	return netip.AddrPortFrom(addr, 0), usable(bare, addr)
}

// warnAnchors warns about anchors that cannot detect a loss of connectivity.
func (r *reader) warnAnchors(key string, all []Anchor) {
	for i, a := range all {
		if a.Addr.Addr().IsLoopback() {
			r.warnKey(item(key, i), "%s is a loopback address and cannot detect a loss of connectivity; use a remote host", a)
			return
		}
	}
	if !slices.ContainsFunc(all, func(a Anchor) bool { return a.Addr.Addr() != all[0].Addr.Addr() }) {
		r.warnKey(key, "all connectivity checks use the same address; add hosts in other networks")
	}
}
