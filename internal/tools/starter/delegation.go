package starter

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Child is a zone of the fleet that the new zone must delegate.
type Child struct {
	Name    string
	Records []string
}

// findDomain returns the registered domain above a name, or "" if there is none, as for example.co.uk.
func findDomain(name string) string {
	domain, err := publicsuffix.EffectiveTLDPlusOne(name)
	if err != nil || domain == name {
		return ""
	}
	return domain
}

func isBelow(name, parent string) bool { return strings.HasSuffix(name, "."+parent) }

// isWWW reports whether a zone's apex is itself the name of a web site.
func isWWW(name string) bool { return strings.HasPrefix(name, "www.") && findDomain(name) != "" }

// IsSubdomain reports whether a DNS provider delegates the zone, rather than a registrar.
func (s *Setup) IsSubdomain() bool { return findDomain(s.Zone) != "" }

// WebLabel returns the steered name as the zone file has it.
func (s *Setup) WebLabel() string {
	delegatesWWW := slices.ContainsFunc(s.Children, func(c Child) bool { return c.Name == "www."+s.Zone })
	if isWWW(s.Zone) || delegatesWWW {
		return "@"
	}
	return "www"
}

// HasBareDomain reports whether the zone's own name follows www. The first zone is a sample that the operator completes.
func (s *Setup) HasBareDomain() bool {
	return s.isFurther && s.WebLabel() == "www" && !s.IsSubdomain()
}

// WebName returns the steered name in full, without the final dot.
func (s *Setup) WebName() string { return strings.TrimPrefix(s.WebLabel()+"."+s.Zone, "@.") }

// Delegation returns the records that the parent needs: the addresses of the name servers inside the zone, and the NS
// records. The addresses come first, because someone may enter the records one at a time.
func (s *Setup) Delegation() []string {
	servers := s.Servers
	if len(servers) == 0 {
		servers = []Server{{Name: "ns1", Address: netip.AddrPortFrom(s.Address(), 53)}}
	}
	var addresses, hosts []string
	for _, x := range servers {
		name := s.fullName(x)
		hosts = append(hosts, formatNS(s.Zone, name))
		// The provider has the rest of the domain, so it also needs the addresses of servers beside the zone.
		atProvider := !s.servesParent && isBelow(name, findDomain(s.Zone))
		if x.Address.IsValid() && (s.HasRecord(x) || atProvider) {
			for _, at := range x.Addresses() {
				addresses = append(addresses, formatAddress(name, at.Addr()))
			}
		}
	}
	return append(addresses, hosts...)
}

// VisitorsCNAME returns the record that leads from WebHost into the zone, or "" if the provider cannot have one.
func (s *Setup) VisitorsCNAME() string {
	inZone := s.WebHost == s.Zone || isBelow(s.WebHost, s.Zone)
	if inZone || findDomain(s.WebHost) == "" {
		return ""
	}
	return fmt.Sprintf("%s. CNAME %s.", s.WebHost, s.WebName())
}

// findChildren returns the served zones that have no other zone between them and the new one.
func (s *Setup) findChildren(served []*zone.Zone) (children []Child) {
	below := slices.DeleteFunc(slices.Clone(served), func(z *zone.Zone) bool { return !isBelow(hostName(z.Apex()), s.Zone) })
	for _, z := range below {
		if !slices.ContainsFunc(below, func(other *zone.Zone) bool { return other != z && other.Contains(z.Apex()) }) {
			children = append(children, Child{hostName(z.Apex()), readDelegation(z)})
		}
	}
	return children
}

// readDelegation returns a zone's NS records, and the addresses of the name servers inside it.
func readDelegation(z *zone.Zone) (records []string) {
	for _, host := range nsHosts(z) {
		records = append(records, formatNS(hostName(z.Apex()), hostName(host)))
		if !z.Contains(host) {
			continue
		}
		for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA} {
			for _, rr := range z.Set(host, t).AppendTo(nil, host) {
				address, _ := netip.AddrFromSlice(rr.Data) // the parser has checked the length
				records = append(records, formatAddress(hostName(host), address))
			}
		}
	}
	return records
}

func formatNS(name, host string) string { return fmt.Sprintf("%s. NS %s.", name, host) }

func formatAddress(host string, address netip.Addr) string {
	if address.Is4() {
		return fmt.Sprintf("%s. A %s", host, address)
	}
	return fmt.Sprintf("%s. AAAA %s", host, address)
}
