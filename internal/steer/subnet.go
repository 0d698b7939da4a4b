package steer

import (
	"math/bits"

	"geodns/internal/geo/place"
)

// This file locates clients. A private client subnet that no source places is replaced by the
// resolver's address (RFC 7871 10 and 11.3).

// block is a prefix of at most 64 bits, aligned to the left.
type block struct {
	first uint64
	bits  int
}

// private lists the unroutable blocks that clients use (RFC 6890). The blocks for documentation and
// benchmarks are left out, because they stand in for public networks.
var private = [families][]block{
	V4: {{0, 8}, {10 << 56, 8}, {100<<56 | 64<<48, 10}, {127 << 56, 8}, {169<<56 | 254<<48, 16}, {172<<56 | 16<<48, 12}, {192<<56 | 168<<48, 16}, {224 << 56, 3}},
	V6: {{0, 64}, {0xfc00 << 48, 7}, {0xfe80 << 48, 9}},
}

// privateScope reports whether c is private, and returns the widest prefix around it in which that
// is the same.
func privateScope(c *Client) (inside bool, scope uint8) {
	a, list := c.Hi, private[V6]
	if c.V4 {
		a, list = c.Lo<<32, private[V4]
	}
	for _, b := range list {
		common := bits.LeadingZeros64(a ^ b.first)
		if common >= b.bits {
			return true, uint8(b.bits)
		}
		scope = max(scope, uint8(common+1))
	}
	return false, scope
}

// UseResolver reports whether a client subnet is private and has no place, so that the resolver's
// address locates the client. scope is the widest prefix around the subnet in which that holds.
func UseResolver(places *place.View, subnet *Client) (use bool, scope uint8) {
	inside, scope := privateScope(subnet)
	if !inside {
		return false, scope
	}
	at, same := find(places, subnet)
	return at == 0, max(scope, same)
}

// Located returns the address whose location decided a result.
func (m *Inputs) Located(res *Result) *Client {
	if res.ByResolver {
		return m.Resolver
	}
	return &m.Client
}

// unlocated returns the order of sites for a client subnet that k cannot place: the resolver's, or
// else the given one. It narrows res.Scope so that subnets that follow the resolver never share a
// scope with others.
func (c *Chooser) unlocated(m *Inputs, k *Ranking, order []SiteID, res *Result) []SiteID {
	use, scope := UseResolver(k.base, &m.Client)
	if res.ByResolver, res.Scope = use, max(res.Scope, scope); use {
		order, c.reach, _ = k.order(m.Resolver, &c.scratch)
	}
	return order
}

// allSites ranks all sites for a client whose nearest ones are not enough, and narrows res.Scope
// to match.
func (c *Chooser) allSites(m *Inputs, k *Ranking, res *Result) []SiteID {
	order, _, scope := k.rest(m.Located(res), &c.scratch)
	if !res.ByResolver {
		res.Scope = max(res.Scope, scope)
	}
	return order
}
