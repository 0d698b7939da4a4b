package check

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
)

// hidden reports whether a name is below a cut or a DNAME. If so, it adds findings for the occluded
// records other than glue (RFC 1034 4.2.1, RFC 6672 2.4).
func (c *checker) hidden(n *node) bool {
	if !n.hidden {
		return false
	}
	k, at := c.z.resolve(n.owner)
	top := text(c.z.nameOf(at))
	for _, s := range n.sets {
		switch {
		case k == redirected:
			c.at("occluded-by-dname", s.recs[0], "this "+wire.TypeString(s.typ)+" record is never served: the DNAME at "+top+
				" redirects all names below it", "remove the record, or move it below the DNAME target")
		case !c.glue(n, s):
			why := ""
			if s.typ == wire.TypeA || s.typ == wire.TypeAAAA {
				why = " and " + text(n.owner) + " is not an NS target"
			}
			c.at("occluded-by-cut", s.recs[0], "this "+wire.TypeString(s.typ)+" record is never served: "+top+" is delegated"+why,
				"move the record to zone "+top)
		}
	}
	return true
}

// glue reports whether an RRset holds name server addresses.
func (c *checker) glue(n *node, s set) bool {
	return (s.typ == wire.TypeA || s.typ == wire.TypeAAAA) && n.nsTarget
}

// delegation checks a zone cut and reports DS records at names that are not delegated.
func (c *checker) delegation(n *node) {
	z := c.z
	if ds := n.get(wire.TypeDS); ds != nil && !n.cut {
		if len(n.owner) == len(z.apex) {
			c.at("ds-apex", ds[0], "a DS record at the zone apex is never queried", "move the DS record to the parent zone (RFC 4035 2.4)")
		} else {
			c.at("ds-without-ns", ds[0], text(n.owner)+" has a DS record but is not delegated",
				"add NS records, or remove the DS record (RFC 4035 2.4)")
		}
	}
	if !n.cut {
		return
	}
	for _, s := range n.sets {
		switch s.typ {
		case wire.TypeNS, wire.TypeDS, wire.TypeNSEC, wire.TypeRRSIG:
		case wire.TypeDNAME: // already reported as dname-ns
		default:
			if !c.glue(n, s) {
				c.at("occluded-by-cut", s.recs[0], "this "+wire.TypeString(s.typ)+" record is never served: "+text(n.owner)+
					" is delegated", "move the record to zone "+text(n.owner)+", or remove the NS records")
			}
		}
	}
	for _, r := range n.get(wire.TypeNS) {
		c.delegate(n, r)
	}
}

// delegate checks that the target of an NS record has an address or the necessary glue.
func (c *checker) delegate(n *node, r recID) {
	z := c.z
	target := z.data(r)
	k, top := z.resolve(target)
	switch {
	case k == delegated && len(z.addressesOf(target)) > 0:
		c.checkTargetSyntax(r, nsPointer.what)
	case wire.Below(target, n.owner) && k == delegated && len(n.owner) > len(z.apex):
		if !c.rejectAddress(r, target, nsPointer.what) {
			// RFC 9471 2.1: without glue, resolvers cannot reach the child zone to look up its
			// servers.
			c.at("glue-missing", r, "the name server "+text(target)+" is inside the delegated zone "+text(n.owner)+
				" but has no glue, so resolvers cannot reach it", c.suggestDotOr(target, k, "add a glue record: "+text(target)+" A ..."))
		}
	case k == delegated:
		c.at("glue-sibling", r, "the name server "+text(target)+" is below the delegation of "+text(z.nameOf(top))+
			" and has no glue, so resolvers need an extra lookup, or fail if the two delegations depend on each other",
			"add a glue record: "+text(target)+" A ... (RFC 9471 2.2)")
	default:
		c.follow(r, target, nsPointer)
	}
}

// nameServers checks the NS records at the apex.
func (c *checker) nameServers() {
	recs := c.apexNode.get(wire.TypeNS)
	for _, r := range recs {
		c.delegate(&c.apexNode, r)
	}
	c.fleetAddresses(recs)
	switch {
	case len(recs) == 1:
		c.at("ns-single", recs[0], "the zone has only one name server, which is a single point of failure",
			"use at least two name servers in different locations (RFC 2182 5)")
	case len(recs) > 1 && c.oneAddress(recs):
		c.at("ns-one-address", recs[1], "all of the zone's name servers share one address, which is a single point of failure",
			"move one name server to a different address and location (RFC 2182 5)")
	}
}

// oneAddress reports whether the name servers are all in the zone and share at most one IPv4 and
// one IPv6 address.
func (c *checker) oneAddress(recs []recID) bool {
	var all []netip.Addr
	for _, r := range recs {
		target := c.z.data(r)
		addrs := c.z.addressesOf(target)
		if !wire.Below(target, c.z.apex) || len(addrs) == 0 {
			return false
		}
		all = append(all, addrs...)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	all = slices.Compact(all)
	return len(all) == 1 || (len(all) == 2 && all[0].Is4() != all[1].Is4())
}
