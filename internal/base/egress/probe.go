package egress

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// MayProbe returns the reason why an address must not be probed, or "". A zone may only probe its
// own nodes; otherwise its author could scan the server's networks. own is true for the address
// of a steered record. Local addresses can change, so they are checked on each probe
// rather than here.
func (g *Guard) MayProbe(a netip.Addr, own bool) string {
	refusal := g.CheckRange(a)
	switch {
	case refusal != nil:
		return refusal.Error() + ": add it to probe-allow to enable probing"
	case !own && !g.Allowed(a):
		return a.String() + " is in probe=, and is not the address of a steered record: add it to probe-allow to enable probing"
	}
	return ""
}

// AllowLine returns a suggested "probe-allow" line for geodns.yaml that covers both allowed and
// more. In a long list, private addresses are grouped into IPv4 /24 or IPv6 /64 networks.
func AllowLine(allowed []netip.Prefix, more []netip.Addr) string {
	const many, most = 8, 50
	var list []string
	for _, p := range allowed {
		text := p.String()
		if p.IsSingleIP() {
			text = p.Addr().String()
		}
		list = append(list, text)
	}
	for _, a := range more {
		text := a.String()
		if a = a.Unmap(); len(more) > many && a.IsPrivate() {
			bits := 24
			if a.Is6() {
				bits = 64
			}
			network, _ := a.Prefix(bits)
			text = network.String()
		}
		if !slices.Contains(list, text) && len(list) < len(allowed)+most {
			list = append(list, text)
		}
	}
	for i, text := range list {
		if strings.Contains(text, ":") {
			list[i] = strconv.Quote(text)
		}
	}
	return "probe-allow: [" + strings.Join(list, ", ") + "]"
}
