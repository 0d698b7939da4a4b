package changeguard

import (
	"bytes"
	"maps"
	"slices"

	"geodns/internal/base/riskychange"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// This file finds the names that are lost between a parent and a child that are both served here.

// compareTakenNames judges the names that a new zone takes from its parent.
func (c *comparison) compareTakenNames(z *zone.Zone) {
	child := z.Domain()
	was, _ := c.before.findAuthority(z.Apex())
	if was == nil {
		return
	}
	parent := versionIn(c.after.zones, was.Domain())
	if parent == nil {
		return
	}
	if c.hadAnswers(z) || c.held[was.Domain()] {
		c.compareChain(child)
	}
	if !hasNamesAt(was, z.Apex()) {
		return
	}
	for owner, s := range was.Each {
		if s.Type == wire.TypeNS && wire.Below(owner, z.Apex()) && c.Before.Get(owner) != nil {
			c.compareChain(wire.Domain(owner)) // the new zone becomes its parent
		}
		if parent.Set(owner, s.Type).Records != nil { // deleting a record says what is meant
			c.compareHidden(child, was, owner, s)
		}
	}
}

// hasNamesAt reports whether z has records at or below a name. An ALIAS may have none yet.
func hasNamesAt(z *zone.Zone, name []byte) bool {
	rel, _ := alias.Match(z, z.Relative(name))
	return bytes.Equal(rel, z.Relative(name))
}

// hadAnswers reports whether clients got an answer for any name of a new zone.
func (c *comparison) hadAnswers(z *zone.Zone) bool {
	for owner := range z.Each {
		if !steer.Hidden(z.Relative(owner)) && c.before.resolve(owner).content != nothing {
			return true
		}
	}
	return false
}

// compareHidden judges an RRset that stays in the parent of a new zone.
func (c *comparison) compareHidden(child wire.Domain, parent *zone.Zone, owner []byte, s *zone.RRset) {
	record, t := link{apex: parent.Domain(), owner: owner, rrType: s.Type}, s.Type
	name := record.name()
	switch {
	case !wire.Below(name, []byte(child)), alias.Generated(parent, owner, t):
		return
	case t == wire.TypeTXT && alias.DeclaredAt(parent, name) != nil && !bytes.Equal(name, owner):
		t = wire.TypeA
	case t == wire.TypeNS && len(owner) > len(child): // a delegation to another server
	case t != wire.TypeA && t != wire.TypeAAAA && t != wire.TypeCNAME && t != wire.TypeMX:
		return
	}
	if _, wasHere := c.before.findAuthority([]byte(child)); !wasHere {
		return // the parent has delegated the zone already, so its records are only glue
	}
	if t == wire.TypeCNAME && c.before.resolve(name).content != addresses {
		t = wire.TypeNS // any record will do
	}
	if !c.before.serves(name, t) || c.after.serves(name, t) || c.isFromUpdate(parent, &s.AppendTo(nil, owner)[0]) {
		return
	}
	name, record.owner = bytes.Clone(name), bytes.Clone(owner)
	c.add(loss{
		kind: hiddenName, victim: string(name), other: parent.Domain(), record: record,
		involved: []wire.Domain{child, parent.Domain()}, blamed: []wire.Domain{child}, refusedFrom: riskychange.Commits,
		lastsIn: func(w *world) bool {
			z := versionIn(w.zones, record.apex)
			return z != nil && z.Set(record.owner, record.rrType).Records != nil && !w.serves(name, t)
		},
	})
}

// compareHandedNames judges the names that a parent gives to a new zone that is held.
func (c *comparison) compareHandedNames(child wire.Domain) {
	parent, _ := c.after.findAuthority([]byte(child))
	if parent == nil || !c.changed[parent.Domain()] {
		return
	}
	was := versionIn(c.Before, parent.Domain())
	if was == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(c.listEdited(parent.Domain()))) {
		owner := []byte(name)
		isDeleted := HasOwnRecords(was, owner) && !HasOwnRecords(parent, owner)
		asked := nameOfOwner(was.Domain(), owner)
		if wire.Below(asked, []byte(child)) && (isDeleted || redirects(parent, owner)) {
			involved := []wire.Domain{parent.Domain(), child}
			c.add(loss{kind: handedOver, victim: string(asked), other: child, involved: involved, blamed: involved[:1]})
		}
	}
}

// compareDelegations judges the served zones whose delegations a change removes.
func (c *comparison) compareDelegations(z, old *zone.Zone) {
	for _, name := range slices.Sorted(maps.Keys(c.listEdited(z.Domain()))) {
		child := wire.Domain(name)
		if child != z.Domain() && c.Before.Named(child) != nil && redirects(old, []byte(name)) {
			c.compareChain(child)
		}
	}
}

// compareChain judges whether validating resolvers would begin to reject a zone.
func (c *comparison) compareChain(child wire.Domain) {
	parent := c.after.findSignedParent(child)
	if parent == "" || c.before.findSignedParent(child) != "" {
		return
	}
	involved := []wire.Domain{child, parent}
	if !c.after.covers(child, parent) && c.findHeld(involved) == "" {
		return // a private zone needs no delegation, but half of a commit must not take one away
	}
	c.add(loss{
		kind: undelegated, victim: string(child), other: parent, involved: involved, refusedFrom: riskychange.Strict,
		lastsIn: func(w *world) bool { return w.findSignedParent(child) != "" },
	})
}
