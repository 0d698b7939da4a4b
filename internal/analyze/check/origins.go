package check

import (
	"bytes"
	"fmt"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// This file finds names that were written for the zone, but completed with another $ORIGIN. Files that BIND or PowerDNS
// wrote begin with "$ORIGIN .".

// strayTarget is a relative target that an $ORIGIN has placed outside the zone.
type strayTarget struct {
	rec    recID
	origin []byte
}

// collectOrigins remembers the record that was added last, if an $ORIGIN has placed its owner or target outside the zone.
func (c *checker) collectOrigins(rr *wire.RR, entry *zonefile.Entry) {
	r := recID(len(c.z.records))
	if origin := entry.OwnerOrigin(); origin != nil && !wire.Below(rr.Owner, c.z.apex) {
		if c.strayOwners == nil {
			c.strayOwners = map[recID][]byte{}
		}
		c.strayOwners[r] = origin
	}
	if !endsWithTarget(rr) && rr.Type != wire.TypeNS {
		return
	}
	if origin := entry.TargetOrigin(); origin != nil && !wire.Below(origin, c.z.apex) {
		c.strayTargets = append(c.strayTargets, strayTarget{r, origin})
	}
}

// endsWithTarget reports whether a record is an ALIAS, MX, CNAME or SRV record.
func endsWithTarget(rr *wire.RR) bool {
	isAlias := rr.Type == wire.TypeTXT && steertxt.IsAlias(rr.Data)
	return isAlias || rr.Type == wire.TypeMX || rr.Type == wire.TypeCNAME || rr.Type == wire.TypeSRV
}

// strayTargets warns only if the name also exists in the zone, because a full name needs no dot below "$ORIGIN .".
func (zs *zoneSet) strayTargets(c *checker) {
	for _, t := range c.strayTargets {
		if owner := c.z.rec(t.rec).owner; owner == 0 || c.z.nm(owner).hidden {
			continue
		}
		typ, target := c.readTarget(t.rec)
		if len(target) <= len(t.origin) || zs.zoneOf(target) != nil {
			continue
		}
		written := target[:len(target)-len(t.origin)]
		meant := slices.Concat(written, c.z.apex)
		message := fmt.Sprintf("the %s target %s is outside the zone, %s", typ, text(target), zonefile.BecauseOfOrigin(t.origin))
		remedy := "write " + text(meant) + " if you meant that name, or else end the target with a dot"
		switch {
		case isRoot(t.origin) && zs.lacksZoneName(c, target):
			c.slipAt(ruleOrigin, t.rec, c.z.pos(t.rec), message, remedy)
		case zs.seemsMeant(meant, append(bytes.Clone(written), 0)):
			c.at(ruleOrigin, t.rec, message, remedy)
		}
	}
}

// lacksZoneName reports whether a target below "$ORIGIN ." cannot be a full name. Below another origin, it may be a neighbour's.
func (zs *zoneSet) lacksZoneName(c *checker, target []byte) bool {
	if len(target) <= 1 || zs.zoneOf(target) != nil {
		return false
	}
	last := labelAt(target, wire.Labels(target)-1)
	isReserved := wire.EqualFold(last, []byte("localhost")) || wire.EqualFold(last, []byte("invalid")) // RFC 6761 6.3, 6.4
	return !isReserved && !topLevel(last) && zs.seemsMeant(slices.Concat(target[:len(target)-1], c.z.apex), target)
}

// seemsMeant reports whether a name in the zone is a likelier target than the name as it was written.
func (zs *zoneSet) seemsMeant(inZone, written []byte) bool {
	if len(inZone) > wire.MaxName {
		return false
	}
	c, k, n := zs.resolve(inZone)
	last := wire.Labels(written) - 1
	switch {
	case last == 0:
		return true // no host has a single label
	case k == exists:
		return !empty(n)
	case k == delegated, k == wildcard:
		// Both match any name, so they count only if they are for the last label, and that is no common top-level domain.
		isCatchAll := k == wildcard && wire.Labels(c.z.nameOf(n)) <= wire.Labels(inZone)-last
		return !isCatchAll && !topLevel(labelAt(written, last))
	}
	return false
}
