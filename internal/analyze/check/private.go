package check

import (
	"slices"

	"geodns/internal/base/riskychange"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// This file finds the records of public zones that send their clients into a private zone.

const (
	rulePrivate   = "target-private"
	privateRemedy = "use a name in a public zone"
)

// accessOf returns the query-allow of a zone, or nil.
func (zs *zoneSet) accessOf(c *checker) *snapshot.Access {
	if zs.o.Access != nil && !c.knowsAccess {
		c.access, c.knowsAccess = zs.o.Access(wire.Domain(c.z.apex)), true
	}
	return c.access
}

// isHiddenFrom reports whether the public gets the zone of reader, but not that of c. A zone that goes to peers
// that may not query it may be a hidden primary's, and so is not known to be private.
func (zs *zoneSet) isHiddenFrom(c, reader *checker) bool {
	access := zs.accessOf(c)
	if access.IsPublished() || access.Shared {
		return false
	}
	return zs.accessOf(reader).IsPublished() && !access.Covers(zs.accessOf(reader))
}

// findPrivate returns the zone on the way from a name along its CNAMEs that is hidden from the clients of reader, or nil.
// isDeadEnd is false if a public zone above it has an answer for them instead.
func (zs *zoneSet) findPrivate(reader *checker, name []byte) (private *checker, isDeadEnd bool) {
	for range steer.ResolverAliases {
		c, k, n := zs.resolve(name)
		switch {
		case c == nil:
			return nil, false
		case zs.isHiddenFrom(c, reader):
			return c, !zs.hasPublicView(reader, c, name)
		case !k.found() || !n.HasCNAME():
			return nil, false
		}
		name = alias(n)
	}
	return nil, false
}

// hasPublicView reports whether the zone that answers the public for a name of a private zone has records for it, or
// delegates it to other servers.
func (zs *zoneSet) hasPublicView(reader, private *checker, name []byte) bool {
	above := private
	for zs.isHiddenFrom(above, reader) {
		if above = zs.zoneOf(wire.Parent(above.z.apex)); above == nil {
			return false
		}
	}
	switch k, n := above.z.resolve(name); k {
	case missing:
		return false
	case wildcard:
		return wire.Below(above.z.nameOf(n), private.z.apex)
	case delegated:
		servers, _ := n.Set(wire.TypeNS)
		own := slices.Collect(wire.Records(private.z.zone.Set(private.z.apex, wire.TypeNS).Records))
		for server := range wire.Records(servers.Records) {
			if slices.ContainsFunc(own, func(host []byte) bool { return wire.EqualFold(host, server) }) {
				return false
			}
		}
	}
	return true
}

// rejectPrivate adds a finding and returns true if the public cannot resolve the target of an NS, MX or SRV record.
// what names the target.
func (zs *zoneSet) rejectPrivate(c *checker, r recID, target []byte, what string) bool {
	private, isDeadEnd := zs.findPrivate(c, target)
	// A record for a name of a private zone, such as its delegation, is meant for that zone's clients.
	if !isDeadEnd || zs.isHiddenFrom(zs.zoneOf(c.z.owner(c.z.rec(r).owner)), c) {
		return false
	}
	c.harmAt(rulePrivate, r, harm{refusedFrom: riskychange.Commits, acrossZones: true, needsEdit: true},
		"the "+what+" "+text(target)+" leads into the private zone "+text(private.z.apex)+", so the public cannot resolve it", privateRemedy)
	return true
}
