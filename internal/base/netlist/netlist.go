// Package netlist compares lists of IP networks.
package netlist

import (
	"net/netip"
	"slices"
)

// Includes reports whether each of the inner networks lies within one of the outer networks.
func Includes(outer []netip.Prefix, inner ...netip.Prefix) bool {
	for _, n := range inner {
		includes := func(o netip.Prefix) bool { return o.Bits() <= n.Bits() && o.Contains(n.Addr()) }
		if !slices.ContainsFunc(outer, includes) {
			return false
		}
	}
	return true
}

// HasWholeFamily reports whether a list has all IPv4 addresses, or all IPv6 addresses, as one network.
func HasWholeFamily(list []netip.Prefix) bool {
	return slices.ContainsFunc(list, func(n netip.Prefix) bool { return n.Bits() == 0 })
}

// Intersect returns the networks that both lists include.
func Intersect(a, b []netip.Prefix) (both []netip.Prefix) {
	if Includes(a, b...) {
		return b
	}
	for _, x := range a {
		for _, y := range b {
			switch {
			case !x.Overlaps(y):
			case y.Bits() > x.Bits():
				both = append(both, y)
			default:
				both = append(both, x)
			}
		}
	}
	return both
}
