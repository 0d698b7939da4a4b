package server

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"

	"geodns/internal/base/humanize"
	"geodns/internal/base/localaddr"
)

// ExplainBind adds a remedy to a bind error.
func ExplainBind(err error) error {
	var at *AddrError
	var errno syscall.Errno
	if !errors.As(err, &at) || !errors.As(err, &errno) {
		return err
	}
	where := fmt.Sprintf("cannot listen on %s over %s", at.Addr, strings.ToUpper(at.Network))
	switch errno {
	case syscall.EADDRINUSE:
		who := "held by " + WhoHolds(at.Network, at.Addr)
		if who == "held by " {
			who = "by an unknown process"
		}
		remedy := "stop it, or listen on another port (--listen 127.0.0.1:5300)"
		if at.Addr.Port() == 53 && at.Addr.Addr().IsUnspecified() {
			remedy = `if that is a local resolver such as systemd-resolved, list specific addresses in "listen"`
		}
		return humanize.Advised{Err: fmt.Errorf("%s: %w, %s", where, errno, who), Remedy: remedy}
	case syscall.EACCES:
		return fmt.Errorf("%s: %w; ports below 1024 need root or CAP_NET_BIND_SERVICE: use another port, such as 5353", where, errno)
	case syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT:
		return explainMissing(where, errno, at.Addr, hasIPv6())
	}
	return err
}

// explainMissing adds a remedy to the error from binding a non-local address. six is true if the
// machine has IPv6.
func explainMissing(where string, errno syscall.Errno, at netip.AddrPort, six bool) error {
	if at.Addr().Is6() && !at.Addr().Is4In6() && !six {
		return fmt.Errorf("%s: %w; this machine has no IPv6 address: remove the address from \"listen\", or use --listen 127.0.0.1:%d",
			where, errno, at.Port())
	}
	remedy := `assign it to an interface, or remove the address from "listen"`
	if inside := localaddr.Locate(at.Addr()).Inside; len(inside) > 0 {
		remedy += fmt.Sprintf("; behind NAT, listen on %s instead", netip.AddrPortFrom(inside[0], at.Port()))
	}
	return fmt.Errorf("%s: %w; this machine does not have that address: %s", where, errno, remedy)
}

// hasIPv6 reports whether any interface has an IPv6 address.
func hasIPv6() bool {
	table, err := os.ReadFile("/proc/net/if_inet6")
	return err == nil && len(table) > 0
}
