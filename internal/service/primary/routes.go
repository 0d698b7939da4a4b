package primary

import (
	"errors"
	"maps"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

const (
	// routeInterval is how often the routes are checked again.
	routeInterval = 30 * time.Second
	// maxRoutes bounds the table. Further addresses count as routed.
	maxRoutes = 4096
)

// routeTable remembers which addresses of name servers this machine has a route to. The zero value is ready to
// use, and is safe for concurrent use.
type routeTable struct {
	mu     sync.Mutex
	routed map[netip.Addr]bool
}

// Has reports whether this machine had a route to an address at the last check.
func (t *routeTable) Has(a netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if routed, known := t.routed[a]; known {
		return routed
	}
	if len(t.routed) >= maxRoutes {
		return true
	}
	if t.routed == nil {
		t.routed = map[netip.Addr]bool{}
	}
	t.routed[a] = hasRoute(a)
	return t.routed[a]
}

// Recheck checks all addresses again, and reports whether any has gained or lost its route.
func (t *routeTable) Recheck() (changed bool) {
	t.mu.Lock()
	before := maps.Clone(t.routed)
	t.mu.Unlock()
	for a, routed := range before {
		if hasRoute(a) != routed {
			changed = true
			t.mu.Lock()
			t.routed[a] = !routed
			t.mu.Unlock()
		}
	}
	return changed
}

// hasRoute asks the kernel. Connecting a UDP socket sends no packet.
func hasRoute(a netip.Addr) bool {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, dnsPort)))
	if err == nil {
		_ = c.Close()
		return true
	}
	familyDisabled := errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)
	return !familyDisabled && !errors.Is(err, syscall.ENETUNREACH)
}
