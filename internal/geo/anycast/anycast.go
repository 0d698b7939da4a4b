// Package anycast owns the list of public resolver networks that are registered in one country but
// used worldwide.
//
// Invariant: the list is constant, sorted and disjoint. It is maintained by hand and is incomplete.
// The built-in data locates nearly all of these networks. Some databases leave them unknown.
package anycast

import (
	"iter"
	"net/netip"
	"slices"
)

// Network is a prefix that a public resolver operator uses worldwide.
type Network struct {
	Prefix   netip.Prefix
	Operator string
	// Registered is the country that the registries give for the whole prefix.
	Registered string
}

// The resolvers' source addresses are listed in resolver/open_rsv.py of
// https://github.com/private-octopus/ithitools; Cloudflare's and Google's blocks are from copies of
// https://www.cloudflare.com/ips/ and https://www.gstatic.com/ipranges/goog.json.
var networks = [...]Network{
	{netip.MustParsePrefix("8.0.0.0/16"), "Level 3", "US"},
	{netip.MustParsePrefix("63.246.32.0/20"), "Quad9", "US"},
	{netip.MustParsePrefix("66.96.112.0/20"), "Quad9", "US"},
	{netip.MustParsePrefix("66.102.32.0/20"), "Quad9", "US"},
	{netip.MustParsePrefix("66.185.112.0/20"), "Quad9", "US"},
	{netip.MustParsePrefix("67.215.80.0/21"), "OpenDNS", "US"},
	{netip.MustParsePrefix("74.63.16.0/20"), "Quad9", "US"},
	{netip.MustParsePrefix("74.80.64.0/18"), "Quad9", "US"},
	{netip.MustParsePrefix("74.125.0.0/16"), "Google", "US"},
	{netip.MustParsePrefix("104.22.0.0/15"), "Cloudflare", "US"},
	{netip.MustParsePrefix("108.162.192.0/18"), "Cloudflare", "US"},
	{netip.MustParsePrefix("162.158.0.0/15"), "Cloudflare", "US"},
	{netip.MustParsePrefix("172.64.0.0/13"), "Cloudflare", "US"},
	{netip.MustParsePrefix("172.217.0.0/16"), "Google", "US"},
	{netip.MustParsePrefix("172.253.0.0/16"), "Google", "US"},
	{netip.MustParsePrefix("173.194.0.0/16"), "Google", "US"},
	{netip.MustParsePrefix("185.60.86.0/23"), "OpenDNS", "NL"},
	{netip.MustParsePrefix("192.178.0.0/15"), "Google", "US"},
	{netip.MustParsePrefix("192.221.0.0/16"), "Level 3", "US"},
	{netip.MustParsePrefix("198.41.128.0/17"), "Cloudflare", "US"},
	{netip.MustParsePrefix("208.69.32.0/21"), "OpenDNS", "US"},
	{netip.MustParsePrefix("2001:500:15::/48"), "Quad9", "US"},
	{netip.MustParsePrefix("2404:6800:4000::/40"), "Google", "AU"},
	{netip.MustParsePrefix("2607:f8b0:4000::/40"), "Google", "US"},
	{netip.MustParsePrefix("2620:0:876::/47"), "Quad9", "US"},
	{netip.MustParsePrefix("2620:0:cc0::/44"), "OpenDNS", "US"},
	{netip.MustParsePrefix("2620:119:10::/46"), "OpenDNS", "US"},
	{netip.MustParsePrefix("2620:171::/40"), "Quad9", "US"},
	{netip.MustParsePrefix("2800:3f0:4000::/40"), "Google", "AR"},
	{netip.MustParsePrefix("2a00:1450:4000::/40"), "Google", "IE"},
	{netip.MustParsePrefix("2a04:e4c0::/40"), "OpenDNS", "NL"},
}

// All yields the networks in address order.
func All() iter.Seq[Network] { return slices.Values(networks[:]) }

// Contains reports whether an address is in one of the networks.
func Contains(a netip.Addr) bool {
	return slices.ContainsFunc(networks[:], func(n Network) bool { return n.Prefix.Contains(a) })
}

// Note explains why a public resolver's address has no location. It returns "" for addresses
// outside the listed networks.
func Note(a netip.Addr) string {
	for n := range All() {
		if n.Prefix.Contains(a) {
			return n.Operator + "'s resolvers use " + n.Prefix.String() +
				" worldwide; add the operator's geofeed to locate them, or set \"default=\" in the steering policy"
		}
	}
	return ""
}
