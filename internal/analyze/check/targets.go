package check

import (
	"fmt"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// pointer holds the wording and rule IDs for findings about an NS, MX, SRV or SVCB target.
type pointer struct {
	what        string
	alias, none string
	mayAlias    bool
}

var (
	nsPointer   = pointer{what: "name server", alias: "ns-cname", none: "ns-no-address"}
	mxPointer   = pointer{what: "mail exchanger", alias: "mx-cname", none: "mx-no-address"}
	srvPointer  = pointer{what: "SRV target", alias: "srv-cname", none: "srv-no-address"}
	svcbPointer = pointer{what: "service target", alias: "svcb-no-address", none: "svcb-no-address", mayAlias: true}
)

// isRoot reports whether name is the null target ".".
func isRoot(name []byte) bool { return len(name) == 1 }

// targets checks the hosts that a name's records point to.
func (c *checker) targets(n *node) {
	for _, s := range n.sets {
		switch s.typ {
		case wire.TypeMX:
			c.pointers(s, mxPointer)
			c.nullAlone(s, "mx-null", "a null MX declares that the name accepts no mail, but there is another MX",
				"remove either the null MX or the other MX records (RFC 7505 3)")
		case wire.TypeSRV:
			c.pointers(s, srvPointer)
			c.nullAlone(s, "srv-null", "an SRV with the target \".\" declares the service unavailable, but there is another SRV",
				"remove either this record or the other SRV records (RFC 2782)")
		case wire.TypePTR:
			for _, r := range s.recs {
				c.checkTargetSyntax(r, "PTR target")
			}
		}
	}
}

func (c *checker) pointers(s set, p pointer) {
	for _, r := range s.recs {
		target := wire.Target(s.typ, c.z.data(r))
		if len(target) > 0 && !isRoot(target) {
			c.follow(r, target, p)
		}
	}
}

// nullAlone adds a finding if a record with the null target "." is not the only one in its RRset.
func (c *checker) nullAlone(s set, r string, message, remedy string) {
	for _, rec := range s.recs {
		if len(s.recs) > 1 && isRoot(wire.Target(s.typ, c.z.data(rec))) {
			c.at(r, rec, message, remedy)
		}
	}
}

// follow checks that an in-zone target exists and has an address, and that it is not a forbidden
// alias.
func (c *checker) follow(r recID, target []byte, p pointer) {
	if c.rejectAddress(r, target, p.what) {
		return
	}
	z := c.z
	name := "the " + p.what + " " + text(target)
	switch k, n := z.resolve(target); {
	case k == redirected && !p.mayAlias:
		c.at(p.alias, r, name+" is below the DNAME "+text(z.nameOf(n))+", so it is an alias", "use the canonical hostname")
	case k == missing:
		c.at(p.none, r, name+" does not exist", c.suggestDotOr(target, k, "add an A or AAAA record for the host, or correct the name"))
	case !k.found():
		c.hostTarget(r, target, p.what)
	case n.HasCNAME() && p.mayAlias:
	case n.HasCNAME():
		c.at(p.alias, r, name+" is an alias", "use the name that the CNAME at "+text(z.nameOf(n))+" points to")
	case !hasAddress(n):
		c.at(p.none, r, name+" has no address", c.suggestDotOr(target, k, "add an A or AAAA record for the host"))
	default:
		c.checkTargetSyntax(r, p.what)
	}
}

func (c *checker) checkTargetSyntax(r recID, what string) {
	target := wire.Target(c.z.rec(r).typ, c.z.data(r))
	if c.rejectAddress(r, target, what) {
		return
	}
	k, _ := c.z.resolve(target)
	if meant, ok := c.intendedName(target, k); ok {
		c.at(ruleFinalDot, r, "the "+what+" "+text(target)+" may be missing its trailing dot", "use "+text(meant)+" if you meant that name")
		return
	}
	c.hostTarget(r, target, what)
}

// rejectAddress adds a finding and returns true if target is an IP address rather than a name.
func (c *checker) rejectAddress(r recID, target []byte, what string) bool {
	if !looksLikeAddress(target, c.z.apex) {
		return false
	}
	c.at("ip-as-name", r, "the "+what+" "+text(target)+" looks like an IP address, but a hostname is required",
		"use a hostname that has an A or AAAA record")
	return true
}

// hostTarget checks that a target is a valid hostname.
func (c *checker) hostTarget(r recID, target []byte, what string) {
	p := c.z.rec(r)
	// RFC 9460 2.3: an SVCB target need not be a hostname.
	reversePTR := p.typ == wire.TypePTR && inReverse(c.z.owner(p.owner))
	needsHost := p.typ == wire.TypeNS || p.typ == wire.TypeMX || p.typ == wire.TypeSRV || reversePTR
	rootAsServer := p.typ == wire.TypeNS && isRoot(target)
	if !needsHost || (isHostName(target) && !rootAsServer) {
		return
	}
	c.at("target-name", r, "the "+what+" "+text(target)+" is not a valid hostname",
		"use only letters, digits and interior hyphens (RFC 1123 2.1)")
}

// maxChainWalk is the chain length at which the checker gives up.
const maxChainWalk = 64

// aliases checks the target of a name's CNAME or DNAME.
func (c *checker) aliases(n *node) {
	if recs := n.get(wire.TypeCNAME); recs != nil {
		c.alias(n, recs[0])
	}
	if recs := n.get(wire.TypeDNAME); recs != nil {
		target := c.z.data(recs[0])
		switch {
		case c.rejectAddress(recs[0], target, "DNAME target"):
		case wire.Below(target, n.owner) && len(n.owner) > 1:
			// RFC 6672 2.2: each substitution would make the name longer.
			c.at("dname-loop", recs[0], "the DNAME points to "+text(target)+", which is at or below "+text(n.owner)+" itself",
				"point the DNAME to a name outside its own subtree")
		case c.repeatsApex(target):
			c.checkTargetSyntax(recs[0], "DNAME target")
		}
	}
}

func (c *checker) alias(n *node, r recID) {
	z := c.z
	target := z.data(r)
	if c.rejectAddress(r, target, "CNAME target") {
		return
	}
	steps := 1
	for at := target; ; steps++ {
		k, next := z.resolve(at)
		if steps == 1 && c.dangling(r, target, k, next) {
			return
		}
		if !k.found() || !next.HasCNAME() {
			break
		}
		if wire.EqualFold(z.nameOf(next), n.owner) {
			c.at("cname-loop", r, "the CNAME points back to itself"+afterHops(steps), "point the CNAME to a name outside the loop")
			return
		}
		if steps == maxChainWalk {
			c.at("cname-chain", r, fmt.Sprintf("the CNAME chain loops or is at least %d records long", steps),
				"point the CNAME directly to the final target")
			return
		}
		at = alias(next)
	}
	if steps > steer.ResolverAliases {
		c.at("cname-chain", r, fmt.Sprintf("the CNAME chain is %d records long, so resolvers may give up", steps),
			"point the CNAME directly to the final target")
		return
	}
	if c.repeatsApex(target) {
		c.checkTargetSyntax(r, "CNAME target")
	}
}

func afterHops(steps int) string {
	if steps == 1 {
		return ""
	}
	return fmt.Sprintf(" after %d hops", steps)
}

// dangling adds a finding and returns true if a CNAME's target is in this zone but has no records.
func (c *checker) dangling(r recID, target []byte, k kind, n zone.Node) bool {
	switch {
	case k == missing:
		c.at("cname-dangling", r, "the CNAME points to "+text(target)+", which does not exist",
			c.suggestDotOr(target, k, "add that name, or remove the CNAME"))
	case k == exists && empty(n):
		c.at("cname-dangling", r, "the CNAME points to "+text(target)+", which has subdomains but no records",
			c.suggestDotOr(target, k, "add records to that name, or remove the CNAME"))
	case k == exists && steer.Hidden(n.Rel()) && !c.places.Knows(c.z.owner(c.z.rec(r).owner)):
		c.at("cname-dangling", r, "the CNAME points to the steering record "+text(target)+", which clients cannot see",
			"to share that policy, name the CNAME NAME._steer")
	default:
		return false
	}
	return true
}
