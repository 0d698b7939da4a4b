package check

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// steeredWildcards warns of the names that a steered wildcard would answer for, if they did not exist. A name exists
// as soon as it has any record, or a name below it has one, such as an ACME challenge (RFC 4592 2.2.2).
func (c *checker) steeredWildcards() {
	parents := map[string]bool{}
	for _, r := range c.steering.program.Rules() {
		if isWildcard(r.Owner) && (r.Spec.Steers(wire.TypeA) || r.Spec.Steers(wire.TypeAAAA) || r.Spec.Steers(wire.TypeCNAME)) {
			parents[string(slices.Concat(wire.Parent(r.Owner), c.z.apex))] = true
		}
	}
	if len(parents) == 0 {
		return
	}
	judged := map[string]bool{}
	for i := range c.z.names {
		n := &c.z.names[i]
		owner := c.z.owner(nameID(i + 1))
		if n.first == 0 || n.hidden || steer.Hidden(c.z.zone.Relative(owner)) {
			continue
		}
		for name := owner; len(name) > len(c.z.apex); name = wire.Parent(name) {
			if !parents[string(wire.Parent(name))] || judged[string(name)] {
				continue
			}
			judged[string(name)] = true
			if c.lacksAddresses(name) {
				c.at("wildcard-blocked", n.first,
					"this record keeps the steered wildcard *."+text(wire.Parent(name))+" from answering for "+text(name)+
						", which therefore has no addresses",
					"give that name addresses or a CNAME of its own, or remove the record (RFC 4592 2.2.2)")
			}
		}
	}
}

// lacksAddresses reports whether a name could be a host, but gives clients no address.
func (c *checker) lacksAddresses(name []byte) bool {
	k, n := c.z.resolve(name)
	couldBeHost := k == exists && isHostName(name[:1+name[0]]) && !has(n, wire.TypeNSEC3)
	return couldBeHost && !hasAddress(n) && !n.HasCNAME()
}
