package starter

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/config"
)

// Server is an entry of fleet.servers.
type Server = config.Member

// AddServer adds an entry that is written as NAME=ADDRESS[,ADDRESS]@SITE. An address may have a port. Zone must be set.
func (s *Setup) AddServer(text string) error {
	const label = `[a-z]([a-z0-9-]{0,61}[a-z0-9])?`
	name, rest, _ := strings.Cut(strings.ToLower(text), "=")
	addresses, site, _ := strings.Cut(rest, "@")
	first, second, hasSecond := strings.Cut(addresses, ",")
	x := Server{Name: strings.TrimSuffix(name, "."), Site: site, Address: serverAddress(first), Second: serverAddress(second)}
	validNames := len(x.Name) <= 50 && regexp.MustCompile(`^`+label+`(\.[a-z0-9-]+)*@`+label+`$`).MatchString(x.Name+"@"+site)
	if !validNames || !x.Address.IsValid() {
		return fmt.Errorf("--server %q is invalid: expected NAME=ADDRESS@SITE with an IP address, such as ns1=192.0.2.53@fra", text)
	}
	if hasSecond && (!x.Second.IsValid() || x.Second.Addr().Is4() == x.Address.Addr().Is4()) {
		return fmt.Errorf("--server %q is invalid: expected one IPv4 and one IPv6 address, such as ns1=192.0.2.53,2001:db8::53@fra", text)
	}
	for _, other := range s.Servers {
		if s.Host(other) == s.Host(x) || collide(x, other) {
			return fmt.Errorf("--server %q is invalid: %s has the same name or address; give each server its own", text, other.Name)
		}
	}
	if s.Host(x) == s.WebLabel() {
		return fmt.Errorf("--server %q is invalid: %s is the name of the web servers; choose another, such as ns1", text, x.Name)
	}
	s.Servers = append(s.Servers, x)
	shared := slices.Clone(s.Servers) // the file keeps the order in which the addresses were given
	if !config.ShareFamily(shared) {
		return fmt.Errorf("--server %q is invalid: all servers must share either IPv4 or IPv6; "+
			"a server can have both, as in ns1=192.0.2.53,2001:db8::53@fra", text)
	}
	for i, m := range shared {
		s.Servers[i].Fleet = fleetAddress(m.Address)
	}
	return nil
}

// serverAddress parses a host's address with an optional port. The result is zero if the text is invalid.
func serverAddress(text string) netip.AddrPort {
	at, _ := netip.ParseAddrPort(config.AddMissingPort(text, config.DNSPort)) // checked below
	if !IsHost(at.Addr()) || at.Port() == 0 {
		return netip.AddrPort{}
	}
	return at
}

// collide reports whether two servers would need the same port at the same address.
func collide(a, b Server) bool {
	return slices.ContainsFunc(a.Addresses(), func(x netip.AddrPort) bool {
		return slices.ContainsFunc(b.Addresses(), func(y netip.AddrPort) bool { return fleetAddress(x) == fleetAddress(y) })
	})
}

// AddressText returns the value of "address" in a server's entry.
func (s *Setup) AddressText(x Server) string {
	texts := lists.Map(x.Addresses(), func(at netip.AddrPort) string {
		switch {
		case at.Port() != 53:
			return strconv.Quote(at.String())
		case at.Addr().Is6():
			return strconv.Quote(at.Addr().String())
		}
		return at.Addr().String()
	})
	if len(texts) == 1 {
		return texts[0]
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

// IsHost reports whether an address is suitable for an address record.
func IsHost(a netip.Addr) bool {
	return (a.IsGlobalUnicast() || a.IsLoopback()) && a.Zone() == "" && !a.Is4In6()
}

// Host returns a server's name as the zone file has it. It ends with a dot if it is outside the zone.
func (s *Setup) Host(x Server) string {
	if x.Name == s.Zone {
		return "@"
	}
	if name, inside := strings.CutSuffix(x.Name, "."+s.Zone); inside || !strings.Contains(name, ".") {
		return name
	}
	return x.Name + "."
}

// HasRecord reports whether a server's address belongs into the zone.
func (s *Setup) HasRecord(x Server) bool { return !strings.HasSuffix(s.Host(x), ".") }

// fleetAddress returns where a server meets the others. Servers on different high ports can share an address.
func fleetAddress(dns netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(dns.Addr(), derivedPort(dns.Port(), 2701, 7946))
}

// derivedPort returns a high DNS port plus an offset, or else the usual port.
func derivedPort(dns, offset, usual uint16) uint16 {
	if dns < 1024 || dns > 65535-offset {
		return usual
	}
	return dns + offset
}

// KeyFile returns the path of the fleet's key.
func (s *Setup) KeyFile() string { return filepath.Join(s.Dir, "fleet.key") }

// IsConfiguredBy reports whether a configuration has the same servers and address as the command.
func (s *Setup) IsConfiguredBy(c *config.Config) bool {
	isSame := func(a, b Server) bool {
		return a.Name == b.Name && a.Site == b.Site && (a.Address == b.Address || a.Address == b.Second)
	}
	return slices.EqualFunc(s.Servers, c.Fleet.Servers, isSame) && (!s.Listen.IsValid() || slices.Contains(c.Listen, s.Listen))
}
