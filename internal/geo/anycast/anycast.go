// Package anycast owns the list of public resolver networks that are registered in one country but
// used worldwide.
//
// Invariant: the list is constant, sorted and disjoint. It is maintained by hand and is incomplete.
// Locations for these networks come from the operators' geofeeds.
package anycast

import (
	"iter"
	"net/netip"
	"slices"
)

// Registered is the country of registration of every listed network.
const Registered = "US"

// Network is a prefix that a public resolver operator uses worldwide.
type Network struct {
	Prefix   netip.Prefix
	Operator string
}

var networks = [...]Network{
	{netip.MustParsePrefix("66.185.112.0/20"), "Quad9"},
	{netip.MustParsePrefix("74.63.16.0/20"), "Quad9"},
	{netip.MustParsePrefix("74.125.0.0/16"), "Google"},
	{netip.MustParsePrefix("104.22.0.0/15"), "Cloudflare"},
	{netip.MustParsePrefix("108.162.192.0/18"), "Cloudflare"},
	{netip.MustParsePrefix("162.158.0.0/15"), "Cloudflare"},
	{netip.MustParsePrefix("172.68.0.0/14"), "Cloudflare"},
	{netip.MustParsePrefix("172.217.32.0/20"), "Google"},
	{netip.MustParsePrefix("172.253.0.0/16"), "Google"},
	{netip.MustParsePrefix("173.194.0.0/16"), "Google"},
	{netip.MustParsePrefix("2620:171::/40"), "Quad9"},
}

// All yields the networks in address order.
func All() iter.Seq[Network] { return slices.Values(networks[:]) }

// Note explains why a public resolver's address has no location. It returns "" for addresses
// outside the listed networks.
func Note(a netip.Addr) string {
	for n := range All() {
		if n.Prefix.Contains(a) {
			return n.Operator + "'s resolvers use " + n.Prefix.String() + " worldwide; add the operator's geofeed to locate them, or set \"default=\" in the steering policy"
		}
	}
	return ""
}
