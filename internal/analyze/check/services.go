package check

import (
	"bytes"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

// services checks SRV, TLSA, CAA, SVCB and HTTPS records.
func (c *checker) services(n *node) {
	// RFC 6763 4.1: an instance name may precede the service.
	if recs := n.get(wire.TypeSRV); recs != nil && !underscored(n.owner, isService) && !underscored(wire.Parent(n.owner), isService) {
		c.at("srv-owner", recs[0], "clients never query an SRV record at "+text(n.owner),
			"start the name with the service and protocol, such as _imaps._tcp (RFC 2782)")
	}
	if recs := n.get(wire.TypeTLSA); recs != nil && !underscored(n.owner, isNumber) && !c.sharesTLSA(n.owner) {
		c.at("tlsa-owner", recs[0], "clients never query a TLSA record at "+text(n.owner),
			"start the name with the port and protocol, such as _25._tcp (RFC 6698 3)")
	}
	for _, r := range n.get(wire.TypeCAA) {
		c.caa(r)
	}
	for _, t := range []wire.Type{wire.TypeSVCB, wire.TypeHTTPS} {
		c.svcb(n, t)
	}
}

// sharesTLSA reports whether CNAMEs lead clients to the TLSA records of a name (RFC 7671 5.1 and 5.2).
func (c *checker) sharesTLSA(owner []byte) bool {
	// These labels are the custom for shared records, whose CNAMEs may be in customers' zones.
	if anyLabel(owner, func(l []byte) bool { return string(l) == "_dane" || string(l) == "_tlsa" }) {
		return true
	}
	if c.sharedTLSA == nil {
		c.sharedTLSA = findSharedTLSA(c.z)
	}
	return c.sharedTLSA[string(owner)]
}

// findSharedTLSA follows the chains of CNAMEs that begin at names such as _25._tcp.mail.
func findSharedTLSA(z *zoneData) map[string]bool {
	reached := map[string]bool{}
	for r := range z.all(wire.TypeCNAME) {
		if !underscored(z.owner(z.rec(r).owner), isNumber) {
			continue
		}
		for target := z.data(r); target != nil; {
			k, n := z.resolve(target)
			if !k.found() || reached[string(z.nameOf(n))] {
				break
			}
			reached[string(z.nameOf(n))] = true
			target = alias(n)
		}
	}
	return reached
}

// underscored reports whether owner starts with two underscore labels, as in _25._tcp. The first
// label must either be a wildcard or, without its underscore, satisfy first.
func underscored(owner []byte, first func(label []byte) bool) bool {
	a, b := labelAt(owner, 0), labelAt(owner, 1)
	if len(b) < 2 || b[0] != '_' {
		return false
	}
	return string(a) == "*" || (len(a) > 1 && a[0] == '_' && first(a[1:]))
}

func isService([]byte) bool { return true }

func isNumber(label []byte) bool { return len(bytes.Trim(label, "0123456789")) == 0 }

// caa checks a CAA record (RFC 8659 4).
func (c *checker) caa(r recID) {
	data := c.z.data(r)
	if len(data) < 2 || len(data) < 2+int(data[1]) {
		return
	}
	tag, value := string(lowered(data[2:2+int(data[1])])), string(data[2+int(data[1]):])
	switch tag {
	case "issue", "issuewild", "issuemail", "issuevmc":
		domain, _, _ := strings.Cut(value, ";")
		if strings.ContainsAny(strings.TrimSpace(domain), "/:@ ,") {
			c.at("caa-value", r, "the CAA "+tag+" value "+zonefileQuote(value)+" is not a valid CA domain",
				`use the CA's domain, such as "ca.example.net", or ";" to forbid issuance (RFC 8659 4.2)`)
		}
	case "iodef":
		if !hasScheme(value, "mailto:", "http://", "https://") {
			c.at("caa-value", r, "the CAA iodef value "+zonefileQuote(value)+" is not a valid reporting URL",
				`use a URL, such as "mailto:security@example.org" (RFC 8659 4.4)`)
		}
	case "contactemail", "contactphone":
	default:
		c.at("caa-value", r, "unknown CAA tag "+zonefileQuote(tag),
			"use issue, issuewild, issuemail, issuevmc, iodef, contactemail or contactphone")
	}
}

func zonefileQuote(s string) string { return `"` + strings.ToValidUTF8(s, "?") + `"` }

func hasScheme(value string, schemes ...string) bool {
	return slices.ContainsFunc(schemes, func(s string) bool { return len(value) > len(s) && strings.EqualFold(value[:len(s)], s) })
}

// svcb checks a name's SVCB or HTTPS records (RFC 9460).
func (c *checker) svcb(n *node, t wire.Type) {
	alias, service := recID(0), recID(0)
	for _, r := range n.get(t) {
		data := c.z.data(r)
		target, keys := wire.Service(data)
		switch {
		case len(target) == 0:
			continue
		case data[0]|data[1] == 0: // RFC 9460 2.4.2: AliasMode
			alias = r
			if wire.EqualFold(target, n.owner) {
				c.at("svcb-loop", r, "the "+wire.TypeString(t)+" alias points to itself",
					"point the alias to a different name (RFC 9460 2.4.2)")
			} else if !isRoot(target) && !c.hasType(target, t) {
				c.follow(r, target, svcbPointer)
			}
			continue
		case isRoot(target):
			// RFC 9460 2.5.2: the target "." stands for the owner.
			target = n.owner
		}
		service = r
		// RFC 9460 7.3: with ipv4hint or ipv6hint, the record already carries addresses.
		if wire.ServiceKey(keys, 4) == nil && wire.ServiceKey(keys, 6) == nil {
			c.checkServiceTarget(n, r, target)
		}
	}
	if alias != 0 && service != 0 {
		c.at("svcb-mixed", max(alias, service),
			wire.TypeString(t)+" alias records (priority 0) and service records are mixed at "+text(n.owner)+
				": clients may ignore either kind", "remove either the alias or the service records (RFC 9460 2.4.1)")
	}
}

func (c *checker) hasType(name []byte, t wire.Type) bool {
	k, n := c.z.resolve(name)
	return k.found() && has(n, t)
}

// checkServiceTarget checks the target of a ServiceMode record.
func (c *checker) checkServiceTarget(n *node, r recID, target []byte) {
	if !wire.EqualFold(target, n.owner) {
		c.follow(r, target, svcbPointer)
		return
	}
	// The meaning of a plain SVCB record depends on the protocol (RFC 9460 2.4).
	if c.z.rec(r).typ != wire.TypeHTTPS {
		return
	}
	if k, at := c.z.resolve(target); k == exists && !hasAddress(at) && !at.HasCNAME() && !hasUnderscore(target) {
		c.at("svcb-no-address", r, "the HTTPS record points to its own name, "+text(target)+", which has no address",
			"add an A or AAAA record, or set the target to the host that provides the service")
	}
}
