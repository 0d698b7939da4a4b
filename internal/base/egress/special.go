package egress

import (
	"net/netip"
	"slices"
)

// block is a special-purpose address range and its description.
type block struct {
	netip.Prefix
	what string
}

func in(prefix, what string) block { return block{netip.MustParsePrefix(prefix), what} }

// blocks lists IANA's special-purpose ranges (RFC 6890), multicast and other non-unicast ranges.
// The first match wins. Anycast ranges are included because the nearest instance may be on the
// internal network.
var blocks = [...]block{
	in("0.0.0.0/8", "a \"this network\" address (RFC 791)"),
	in("10.0.0.0/8", "a private address (RFC 1918)"),
	in("100.64.0.0/10", "a carrier-grade NAT address (RFC 6598)"),
	in("127.0.0.0/8", "a loopback address (RFC 1122)"),
	in("168.63.129.16/32", "the address of Azure's platform services"),
	in("169.254.0.0/16", "a link-local address (RFC 3927)"),
	in("172.16.0.0/12", "a private address (RFC 1918)"),
	in("192.0.0.0/24", "an address reserved for IETF protocols (RFC 6890)"),
	in("192.0.2.0/24", "a documentation address (RFC 5737)"),
	in("192.31.196.0/24", "an AS112 anycast address (RFC 7535)"),
	in("192.52.193.0/24", "an AMT relay anycast address (RFC 7450)"),
	in("192.88.99.0/24", "a 6to4 relay anycast address (RFC 7526)"),
	in("192.168.0.0/16", "a private address (RFC 1918)"),
	in("192.175.48.0/24", "an AS112 anycast address (RFC 7534)"),
	in("198.18.0.0/15", "a benchmarking address (RFC 2544)"),
	in("198.51.100.0/24", "a documentation address (RFC 5737)"),
	in("203.0.113.0/24", "a documentation address (RFC 5737)"),
	in("224.0.0.0/4", "a multicast address (RFC 1112)"),
	in("240.0.0.0/4", "a reserved address (RFC 1112)"),

	in("::/128", "the unspecified address (RFC 4291)"),
	in("::1/128", "a loopback address (RFC 4291)"),
	in("::/96", "an IPv4-compatible address (RFC 4291)"),
	in("64:ff9b:1::/48", "a local-use NAT64 address (RFC 8215)"),
	in("100::/64", "a discard-only address (RFC 6666)"),
	in("2001::/23", "an address reserved for IETF protocols (RFC 2928)"),
	in("2001:db8::/32", "a documentation address (RFC 3849)"),
	in("2620:4f:8000::/48", "an AS112 anycast address (RFC 7534)"),
	in("3fff::/20", "a documentation address (RFC 9637)"),
	in("fc00::/7", "a private address (RFC 4193)"),
	in("fe80::/10", "a link-local address (RFC 4291)"),
	in("fec0::/10", "a site-local address (RFC 3879)"),
	in("ff00::/8", "a multicast address (RFC 4291)"),
}

var (
	// allocated is the IPv6 global unicast range (RFC 4291 2.4).
	allocated = netip.MustParsePrefix("2000::/3")
	// nat64 and sixToFour embed IPv4 addresses (RFC 6052 2.1, RFC 3056 2).
	nat64     = netip.MustParsePrefix("64:ff9b::/96")
	sixToFour = netip.MustParsePrefix("2002::/16")
)

// examples lists the ranges of loopback and documentation addresses.
var examples = [...]netip.Prefix{
	netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("198.51.100.0/24"),
	netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("::1/128"), netip.MustParsePrefix("2001:db8::/32"),
	netip.MustParsePrefix("3fff::/20"),
}

// IsExample reports whether an address is a loopback or documentation address, as in samples and manuals.
func IsExample(a netip.Addr) bool {
	return slices.ContainsFunc(examples[:], func(p netip.Prefix) bool { return p.Contains(a.Unmap()) })
}

// special describes a non-public address, or returns "" for a public one.
func special(a netip.Addr) string {
	for _, b := range blocks {
		if b.Contains(a) {
			return b.what
		}
	}
	if a.Is6() && !allocated.Contains(a) && !nat64.Contains(a) {
		return "an unallocated address (RFC 4291)"
	}
	return ""
}

// embedded extracts the IPv4 address from a NAT64, ISATAP or 6to4 address.
func embedded(a netip.Addr) (netip.Addr, bool) {
	b := a.As16()
	switch {
	case nat64.Contains(a), b[8]&^2 == 0 && b[9] == 0 && b[10] == 0x5e && b[11] == 0xfe: // ISATAP: RFC 5214 6.1
		return netip.AddrFrom4([4]byte(b[12:])), true
	case sixToFour.Contains(a):
		return netip.AddrFrom4([4]byte(b[2:6])), true
	}
	return netip.Addr{}, false
}

// sharedSpace is the range of RFC 6598, which carrier-grade NAT, overlay networks and containers use.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// IsInternal reports whether an address is one that machines in internal networks have.
func IsInternal(a netip.Addr) bool { return a.IsPrivate() || sharedSpace.Contains(a.Unmap()) }

// metadata lists the clouds' metadata services that have internal addresses, and so look like nodes.
var metadata = [...]netip.Prefix{
	netip.MustParsePrefix("100.100.100.200/32"),     // Alibaba
	netip.MustParsePrefix("fd00:42::42/128"),        // Scaleway
	netip.MustParsePrefix("fd00:c1::a9fe:a9fe/128"), // Oracle
	netip.MustParsePrefix("fd00:ec2::/64"),          // AWS
	netip.MustParsePrefix("fd00:a9fe:a9fe::1/128"),  // Akamai
	netip.MustParsePrefix("fd20:ce::254/128"),       // Google
}

// mayBeNode reports whether a special-purpose address is one that operators give to their machines.
func mayBeNode(a netip.Addr) bool {
	isMetadata := slices.ContainsFunc(metadata[:], func(p netip.Prefix) bool { return p.Contains(a) })
	return (IsInternal(a) || a.IsLoopback()) && !isMetadata
}
