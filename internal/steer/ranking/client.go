package ranking

import (
	"math/bits"
	"net/netip"

	"geodns/internal/geo/place"
)

// Client is the address that an answer is chosen for: the EDNS Client Subnet (RFC 7871) or the
// packet's source.
type Client struct {
	V4 bool
	// Hi and Lo hold the address, with unknown bits set to zero. IPv4 uses the low half of Lo.
	Hi, Lo uint64
}

// ClientOf converts an address to a Client.
func ClientOf(a netip.Addr) Client {
	a = a.Unmap()
	k := place.KeyOf(a)
	return Client{V4: a.Is4(), Hi: k.Hi, Lo: k.Lo}
}

// Addr returns the client's address.
func (c *Client) Addr() netip.Addr { return place.Key{Hi: c.Hi, Lo: c.Lo}.Addr(c.V4) }

// find returns a client's class in a view, and its scope.
func find(v *place.View, c *Client) (class uint32, scope uint8) {
	if c.V4 {
		return v.Find4(uint32(c.Lo))
	}
	return v.Find6(c.Hi, c.Lo)
}

// block is a prefix of at most 64 bits, aligned to the left.
type block struct {
	first uint64
	bits  int
}

// unroutable lists the blocks without a location that IPv4 and IPv6 clients use (RFC 6890). The blocks for documentation
// and benchmarks are left out, because they stand in for public networks.
var unroutable = [2][]block{
	{
		{0, 8},
		{10 << 56, 8},
		{100<<56 | 64<<48, 10},
		{127 << 56, 8},
		{169<<56 | 254<<48, 16},
		{172<<56 | 16<<48, 12},
		{192<<56 | 168<<48, 16},
		{224 << 56, 3},
	},
	{{0, 64}, {0xfc00 << 48, 7}, {0xfe80 << 48, 9}},
}

// privateScope reports whether c is private, and returns the widest prefix around it in which that
// is the same.
func privateScope(c *Client) (inside bool, scope uint8) {
	a := c.Hi
	list := unroutable[1]
	if c.V4 {
		a = c.Lo << 32
		list = unroutable[0]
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
// Sticky picks and spills still go by the subnet.
func UseResolver(places *place.View, subnet *Client) (use bool, scope uint8) {
	inside, scope := privateScope(subnet)
	if !inside {
		return false, scope
	}
	at, same := find(places, subnet)
	return at == 0, max(scope, same)
}
