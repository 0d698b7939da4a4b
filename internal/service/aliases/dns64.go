package aliases

import (
	"context"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnsclient"
)

// ipv4Only has only the addresses 192.0.0.170 and 192.0.0.171, so its AAAA records reveal DNS64 (RFC 7050 2.2).
const ipv4Only = "ipv4only.arpa."

// wellKnownNAT64 covers the prefixes of RFC 6052 2.1 and RFC 8215.
var wellKnownNAT64 = netip.MustParsePrefix("64:ff9b::/47")

// withoutDNS64 removes the addresses that a resolver has made from A records (RFC 6147 5.1.7). They work
// only behind its NAT64 gateway. The CD bit would prevent them too, but it turns validation off.
func withoutDNS64(ctx context.Context, server netip.AddrPort, addrs []netip.Addr) []netip.Addr {
	addrs = slices.DeleteFunc(addrs, wellKnownNAT64.Contains)
	if slices.ContainsFunc(addrs, netip.Addr.Is6) {
		// A resolver for internal names may not answer this, which must not fail the look-up.
		if response, err := (dnsclient.Client{}).Exchange(ctx, server, new(dns.Msg).SetQuestion(ipv4Only, dns.TypeAAAA)); err == nil {
			for _, rr := range response.Answer {
				addrs = slices.DeleteFunc(addrs, nat64Prefix(addressOf(rr)).Contains)
			}
		}
	}
	if len(addrs) == 0 {
		return nil
	}
	return addrs
}

// nat64Prefix returns the prefix in front of an embedded address of ipv4Only, or the zero Prefix.
func nat64Prefix(a netip.Addr) netip.Prefix {
	octets := a.As16()
	for _, at := range [...]int{12, 8, 7, 6, 5, 4} {
		v4 := octets[at:]
		if at <= 8 {
			v4 = slices.Concat(octets[at:8], octets[9:]) // RFC 6052 2.2 reserves octet 8
		}
		if a4 := [4]byte(v4); a4 == [4]byte{192, 0, 0, 170} || a4 == [4]byte{192, 0, 0, 171} {
			return netip.PrefixFrom(a, 8*at)
		}
	}
	return netip.Prefix{}
}
