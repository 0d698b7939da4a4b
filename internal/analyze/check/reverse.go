package check

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// The roots of the reverse trees (RFC 1035 3.5, RFC 3596 2.5), in wire form.
const (
	inAddrArpa = "\x07in-addr\x04arpa\x00"
	ip6Arpa    = "\x03ip6\x04arpa\x00"
)

func inReverse(name []byte) bool {
	return wire.Below(name, []byte(inAddrArpa)) || wire.Below(name, []byte(ip6Arpa))
}

// reverse checks for PTR records outside reverse zones and for suspicious records inside them.
func (c *checker) reverse(n *node) {
	ptr := n.get(wire.TypePTR)
	if !inReverse(n.owner) {
		if ptr != nil && !hasUnderscore(n.owner) {
			c.noteForwardPTR(ptr[0], n.owner)
		}
		return
	}
	for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA} {
		if recs := n.get(t); recs != nil && !n.nsTarget {
			c.at("address-reverse", recs[0], "unexpected "+wire.TypeString(t)+" record in a reverse zone at "+text(n.owner),
				"move the record to the forward zone, or use a PTR record")
		}
	}
	if ptr == nil || hasUnderscore(n.owner) || len(n.owner) == len(c.z.apex) || isWildcard(n.owner) {
		return
	}
	if odd := reverseNameError(withoutClasslessLabels(n.owner, c.z.apex)); odd != "" {
		c.at("reverse-name", ptr[0], text(n.owner)+" is not a valid reverse name: "+odd,
			"use "+addressParts(c.z.apex, n.owner)+", and check the $ORIGIN")
	}
}

func addressParts(apex, owner []byte) string {
	if network, ok := classlessNetwork(apex); ok && len(network) == 3 {
		return "only the last octet of the address before the zone's name"
	}
	if wire.Below(owner, []byte(ip6Arpa)) {
		return "all 32 hexadecimal digits of the address, in reverse order"
	}
	return "all four octets of the address, in reverse order"
}

// hasUnderscore reports whether any label begins with an underscore, as in DNS-SD names (RFC 6763).
func hasUnderscore(name []byte) bool {
	return anyLabel(name, func(l []byte) bool { return l[0] == '_' })
}

// reverseNameError explains why owner is not a valid reverse name. It returns "" for valid names,
// including RFC 2317 forms.
func reverseNameError(owner []byte) string {
	top := wire.Labels(owner) - 2 // index of the "in-addr" or "ip6" label
	six := wire.Below(owner, []byte(ip6Arpa))
	for i, l := range labels(owner) {
		switch {
		case i >= top:
		case six && (len(l) != 1 || !strings.Contains("0123456789abcdef", string(lowered(l)))):
			return "the label " + zonefileQuote(string(l)) + " is not a hexadecimal digit"
		case six:
		case !isNumber(l):
			return "" // RFC 2317 4: classless delegation labels may have any form
		default:
			if _, ok := parseOctet(l); !ok {
				return "the label " + zonefileQuote(string(l)) + " is not a valid IPv4 octet"
			}
		}
	}
	switch {
	case six && top != 32:
		return "expected 32 hexadecimal digits"
	case !six && top != 4:
		return "expected four octets"
	}
	return ""
}

// addressOf returns the address encoded in a reverse name.
func addressOf(owner []byte) (a netip.Addr, ok bool) {
	labels := strings.Split(text(lowered(owner)), ".")
	slices.Reverse(labels) // now starts with "", "arpa" and either "in-addr" or "ip6"
	switch len(labels) {
	case 3 + 4:
		a, _ = netip.ParseAddr(strings.Join(labels[3:], "."))
	case 3 + 32:
		digits := strings.Join(labels[3:], "")
		for i := len(digits) - 4; i > 0; i -= 4 {
			digits = digits[:i] + ":" + digits[i:]
		}
		a, _ = netip.ParseAddr(digits)
	}
	return a, a.IsValid() && wire.EqualFold(reverseOf(a), owner)
}

// reverseOf returns the reverse name of an address.
func reverseOf(a netip.Addr) []byte {
	// ReverseAddr only fails for invalid addresses.
	reverse, _ := dns.ReverseAddr(a.String())
	name, _ := zonefile.ParseName(reverse, nil)
	return name
}

const ruleForwardPTR = "ptr-forward"

// noteForwardPTR notes a zone's first such record. It is no warning, because a provider's reverse zone may have a
// CNAME to it (RFC 2317 5.2).
func (c *checker) noteForwardPTR(r recID, owner []byte) {
	c.counts[ruleForwardPTR]++
	if c.counts[ruleForwardPTR] == 1 && !slices.Contains(c.o.Ignore, ruleForwardPTR) {
		c.addNote(c.z.pos(r), "clients find the PTR record at "+text(owner)+" only if a reverse zone has a CNAME to it",
			"otherwise move such records to a zone under in-addr.arpa or ip6.arpa")
	}
}
