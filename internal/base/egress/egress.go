// Package egress owns the rules that restrict which addresses from zone data this server may contact
// with probes, NOTIFY or queries to secondaries.
//
// Invariant: a zone's author cannot use this server to reach a non-public address or the server
// itself, unless the configuration allows it, or the author is the operator: see ForOwnNodes. IPv4 addresses
// embedded in IPv6 addresses are checked too, so notation cannot bypass the rules.
package egress

import (
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
)

// Guard decides whether an address may be contacted. It is safe for concurrent use. A nil Guard
// allows everything, and is meant for addresses from the configuration.
type Guard struct {
	allowed atomic.Pointer[[]netip.Prefix]
	own     func(netip.Addr) bool
	inside  bool // see ForOwnNodes
}

// New returns a Guard that refuses special-purpose and local addresses unless they are in the
// allowed prefixes.
func New(allowed []netip.Prefix) *Guard {
	g := &Guard{own: isOwn}
	g.Allow(allowed)
	return g
}

// ForOwnNodes returns the Guard for probes of the nodes in the operator's own zone files. It also allows private
// addresses and this machine, but no other special-purpose address.
func ForOwnNodes() *Guard {
	g := &Guard{own: func(netip.Addr) bool { return false }, inside: true}
	g.Allow(nil)
	return g
}

// Allow replaces the allowlist.
func (g *Guard) Allow(list []netip.Prefix) { g.allowed.Store(&list) }

// Refusal is the reason an address must not be contacted.
type Refusal struct {
	Addr netip.Addr
	// Own is set if Addr is a public address of this machine.
	Own  bool
	what string
}

func (r *Refusal) Error() string { return r.Addr.String() + r.what }

// Allowed reports whether an address is on the allowlist.
func (g *Guard) Allowed(a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	return slices.ContainsFunc(*g.allowed.Load(), func(p netip.Prefix) bool { return p.Contains(a) })
}

// TreatsAsInternal reports whether an address is on the allowlist, or the guard is that for the operator's own nodes.
func (g *Guard) TreatsAsInternal(a netip.Addr) bool { return g.inside || g.Allowed(a) }

// Check returns the reason an address must not be contacted, or nil if it is allowed. This
// machine's addresses can change, so they are looked up on every call.
func (g *Guard) Check(a netip.Addr) *Refusal {
	if g == nil {
		return nil
	}
	return g.judge(a, g.own)
}

// CheckRange is like Check but ignores this machine's addresses, so its refusals do not depend on
// network state.
func (g *Guard) CheckRange(a netip.Addr) *Refusal {
	return g.judge(a, func(netip.Addr) bool { return false })
}

func (g *Guard) judge(a netip.Addr, own func(netip.Addr) bool) *Refusal {
	if g.Allowed(a) {
		return nil
	}
	a = a.Unmap().WithZone("")
	if inner, ok := embedded(a); ok {
		if r := g.judge(inner, own); r != nil {
			return &Refusal{Addr: a, what: " maps to " + inner.String() + ", which" + r.what}
		}
	}
	if what := special(a); what != "" && !(g.inside && mayBeNode(a)) {
		return &Refusal{Addr: a, what: " is " + what}
	}
	if own(a) {
		return &Refusal{Addr: a, Own: true, what: " is an address of this machine"}
	}
	return nil
}

// Control is a net.Dialer hook that checks the address just before connecting.
func (g *Guard) Control(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("cannot check address %q: %w", address, err)
	}
	if r := g.Check(to.Addr()); r != nil {
		return r
	}
	return nil
}
