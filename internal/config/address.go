package config

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// These are the standard ports of a name server.
const (
	DNSPort = 53
	tlsPort = 853
)

// AddMissingPort appends a port to an IP address that has none. It returns any other text unchanged.
func AddMissingPort(s string, port uint16) string {
	if a, err := netip.ParseAddr(s); err == nil {
		return netip.AddrPortFrom(a, port).String()
	}
	if strings.HasPrefix(s, "[") && strings.HasSuffix(s, "]") {
		return fmt.Sprintf("%s:%d", s, port)
	}
	return s
}

// parseNameServer parses the address of a name server, whose port is optional.
func parseNameServer(s string) (netip.AddrPort, error) {
	if s != "" && !strings.Contains(s, ":") {
		s = fmt.Sprintf("%s:%d", s, DNSPort) // also for a host name, so that the error does not ask for a port
	}
	return parseAddress(AddMissingPort(s, DNSPort), DNSPort)
}

// parseAddress parses IP:PORT. It rejects ":53", whose address family is ambiguous. examplePort is
// the port to suggest in error messages.
func parseAddress(s string, examplePort uint16) (netip.AddrPort, error) {
	host, port, err := splitAddress(s, examplePort)
	if err != nil {
		return netip.AddrPort{}, err
	}
	if host == "" || host == "*" {
		return netip.AddrPort{}, fmt.Errorf("%q has no address; use 0.0.0.0:%s and [::]:%s for all addresses", s, port, port)
	}
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%q is not an IP address; expected something like 127.0.0.1:%d or [::1]:%d",
			host, examplePort, examplePort)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return netip.AddrPort{}, fmt.Errorf("%q is not a valid port; expected a number from 1 to 65535", port)
	}
	if addr.Is4In6() && addr.Zone() == "" {
		return netip.AddrPort{}, fmt.Errorf("%q is an IPv4 address in IPv6 form; use %s", host, netip.AddrPortFrom(addr.Unmap(), uint16(n)))
	}
	if err := usable(host, addr); err != nil {
		return netip.AddrPort{}, err
	}
	return netip.AddrPortFrom(addr, uint16(n)), nil
}

// usable rejects scoped and multicast addresses. host is the address as written.
func usable(host string, addr netip.Addr) error {
	switch {
	case addr.Zone() != "":
		return fmt.Errorf("%q has a scope (%%%s), which is not supported; use an unscoped address", host, addr.Zone())
	case addr.IsMulticast():
		return fmt.Errorf("%q is a multicast address; use a unicast address", host)
	}
	return nil
}

// splitAddress splits s into host and port. Errors suggest the correct form where possible.
func splitAddress(s string, examplePort uint16) (host, port string, err error) {
	if s == "" {
		return "", "", fmt.Errorf("is empty; expected IP:PORT, such as 127.0.0.1:%d", examplePort)
	}
	if rest, ok := strings.CutPrefix(s, "["); ok {
		host, port, ok = strings.Cut(rest, "]")
		if !ok {
			return "", "", fmt.Errorf("%q has no closing bracket; expected [ADDRESS]:PORT", s)
		}
		port, ok = strings.CutPrefix(port, ":")
		if !ok {
			return "", "", fmt.Errorf("%q has no port; use [%s]:%d", s, host, examplePort)
		}
		if a, err := netip.ParseAddr(host); err == nil && a.Is4() {
			return "", "", fmt.Errorf("%q: brackets are only for IPv6; use %s:%s", s, host, port)
		}
		return host, port, nil
	}
	if a, err := netip.ParseAddr(s); err == nil {
		return "", "", fmt.Errorf("%q has no port; use %s", s, netip.AddrPortFrom(a, examplePort))
	}
	host, port, found := strings.CutLast(s, ":")
	switch {
	case !found:
		return "", "", fmt.Errorf("%q has no port; expected IP:PORT, such as 127.0.0.1:%d", s, examplePort)
	case strings.Contains(host, ":"):
		return "", "", fmt.Errorf("%q needs brackets; use [%s]:%s", s, host, port)
	}
	return host, port, nil
}
