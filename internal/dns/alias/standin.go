package alias

import (
	"crypto/sha256"
	"net/netip"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Commands that work offline give each outside host an address of each family, from ranges that no real
// host has (RFC 1112 4, RFC 6666), and show the host's name in their place.
var (
	standIns4 = netip.MustParsePrefix("240.0.0.0/5")
	standIns6 = netip.MustParsePrefix("100::/64")
)

// StandIns returns the addresses that stand for an outside host.
func StandIns(host wire.Domain) Answer {
	sum := sha256.Sum256([]byte(host))
	// The last group has its full length, so that the text of one address is not the start of another's.
	four := [4]byte{240 | sum[0]&7, sum[1], sum[2], 128 | sum[3]}
	six := [16]byte{0: 1, 12: 128 | sum[4], 13: sum[5], 14: 128 | sum[6], 15: sum[7]}
	return Answer{Addrs: []netip.Addr{netip.AddrFrom4(four), netip.AddrFrom16(six)}}
}

// IsStandIn reports whether StandIns may have returned an address.
func IsStandIn(a netip.Addr) bool { return standIns4.Contains(a) || standIns6.Contains(a) }

// StandInHosts returns the outside host of each stand-in that z may have. It reads the whole zone.
func StandInHosts(z *zone.Zone) map[netip.Addr]wire.Domain {
	hosts := map[netip.Addr]wire.Domain{}
	for _, owner := range Owners(z) {
		found, _ := Notes(z, []byte(owner))
		for _, f := range found {
			for _, a := range f.Addrs {
				if f.Outside && IsStandIn(a) {
					hosts[a] = f.Host()
				}
			}
		}
	}
	return hosts
}

// Namer returns what replaces the stand-ins of the hosts in a text with their names.
func Namer(hosts []wire.Domain) *strings.Replacer {
	var pairs []string
	for _, host := range hosts {
		for _, a := range StandIns(host).Addrs {
			pairs = append(pairs, a.String(), host.String())
		}
	}
	return strings.NewReplacer(pairs...)
}
