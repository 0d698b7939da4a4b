package changeguard

import (
	"bytes"
	"maps"
	"slices"

	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file finds the names that are lost between a parent and a child that are both served here.

// compareNewZone judges what a new zone takes from its parent.
func (c *comparison) compareNewZone(child wire.Domain) {
	parent, wasHere := c.before.findAuthority([]byte(child))
	if parent == nil {
		return
	}
	if wasHere { // below a delegation, the parent has only glue
		c.noteTaken(parent, child)
	}
	c.compareChain(child)
}

// compareNewParents judges the served zones below the new ones that are signed. One pass serves all of those.
func (c *comparison) compareNewParents() {
	parents := nameSet{}
	for _, apex := range c.Changed {
		isNew := versionIn(c.Before, apex) == nil && !c.mayBeOld(apex)
		if isNew && c.after.isSigned(versionIn(c.After, apex)) {
			parents[string(apex)] = true
		}
	}
	if len(parents) == 0 {
		return
	}
	for s := range c.Before.Each {
		if parents.findAncestor(wire.Parent(s.Apex())) != "" {
			c.compareChain(s.Domain())
		}
	}
}

// mayBeOld reports whether a new domain may only seem new, so that its faults may be old ones.
func (c *comparison) mayBeOld(apex wire.Domain) bool {
	return c.Gates[apex] == publish.Lenient && c.isNewDomain(apex)
}

// noteTaken notes that a served zone no longer answers for the names at and below one.
func (c *comparison) noteTaken(parent *zone.Zone, child wire.Domain) {
	if !hasNamesAt(parent, []byte(child)) {
		return
	}
	if c.taken[parent.Domain()] == nil {
		c.taken[parent.Domain()] = nameSet{}
	}
	c.taken[parent.Domain()][string(child)] = true
}

// compareTakenNames judges the names that noteTaken has noted for a parent. One pass serves all children.
func (c *comparison) compareTakenNames(apex wire.Domain, children nameSet) {
	parent := versionIn(c.after.zones, apex)
	if parent == nil {
		return
	}
	for owner, s := range parent.Each { // deleting a record says what is meant
		if child := children.findAncestor(nameOfOwner(apex, owner)); child != "" {
			c.compareHidden(wire.Domain(child), parent, owner, s)
		}
	}
}

// compareUncovered judges the records that a parent has at the names which its child edits. They may have moved up in vain.
func (c *comparison) compareUncovered(child wire.Domain) {
	above := wire.Parent([]byte(child))
	if above == nil {
		return
	}
	parent, _ := c.after.findAuthority(above)
	if parent == nil || versionIn(c.Before, parent.Domain()) == nil {
		return
	}
	owners := nameSet{}
	for name := range c.listEdited(child) {
		asked := nameOfOwner(child, []byte(name))
		owners[string(asked)] = true
		if declaration := alias.DeclaredAt(parent, asked); declaration != nil {
			owners[string(declaration)] = true
		}
	}
	owners.each(parent, func(owner []byte, s *zone.RRset) { c.compareHidden(child, parent, owner, s) })
}

// hasNamesAt reports whether z has records at or below a name. An ALIAS may have none yet.
func hasNamesAt(z *zone.Zone, name []byte) bool {
	rel, _ := alias.Match(z, z.Relative(name))
	return bytes.Equal(rel, z.Relative(name))
}

// compareHidden judges an RRset that stays in a parent, where its child hides it.
func (c *comparison) compareHidden(child wire.Domain, parent *zone.Zone, owner []byte, s *zone.RRset) {
	record := link{apex: parent.Domain(), owner: owner, rrType: s.Type}
	name := record.name()
	if alias.Generated(parent, owner, s.Type) {
		return
	}
	var need offer
	switch {
	case s.Type == wire.TypeA, s.Type == wire.TypeAAAA, len(name) != len(owner): // the last is an ALIAS
		need = anAddress
	case s.Type == wire.TypeCNAME && c.before.resolve(name).hasAddress():
		need = anAddress
	case s.Type == wire.TypeCNAME, s.Type == wire.TypeNS && len(owner) > len(child):
		need = anyRecord
	case s.Type == wire.TypeMX:
		need = mailHosts
	case s.Type == wire.TypeTXT && isMailPolicyName(name):
		need = mailPolicy
	case s.Type == wire.TypeTXT:
		need = spfRecord
	default:
		return
	}
	if !c.before.serves(name, need) || c.after.serves(name, need) {
		return
	}
	if c.after.rules.Settings(child).MayGainHosts && c.additions.has(parent.Domain(), &s.AppendTo(nil, owner)[0]) {
		return // its program can add it to the child
	}
	name, record.owner = bytes.Clone(name), bytes.Clone(owner)
	l := loss{
		kind: hiddenName, victim: string(name), other: parent.Domain(), record: record,
		involved: []wire.Domain{child, parent.Domain()}, blamed: []wire.Domain{child}, refusedFrom: riskychange.Commits,
		lastsIn: func(w *world) bool {
			z := versionIn(w.zones, record.apex)
			return z != nil && z.Set(record.owner, record.rrType).Records != nil && !w.serves(name, need)
		},
	}
	if !c.changed[child] {
		l.kind, l.other = lameDelegation, child
		l.blamed, l.refusedFrom = []wire.Domain{parent.Domain()}, riskychange.Strict
	}
	c.add(l)
}

// findChangedParent returns the new version of the zone above another, or nil if that zone gets none.
func (c *comparison) findChangedParent(child wire.Domain) *zone.Zone {
	above := wire.Parent([]byte(child))
	if above == nil {
		return nil
	}
	parent, _ := c.after.findAuthority(above)
	if parent == nil || !c.changed[parent.Domain()] {
		return nil
	}
	return parent
}

// compareHandedNames judges the names that a parent gives to a held zone, if that cannot answer its clients yet.
func (c *comparison) compareHandedNames(child wire.Domain) {
	parent := c.findChangedParent(child)
	if parent == nil {
		return
	}
	if !c.after.awaited[child] && !c.after.awaitsOpening(child, parent.Domain()) {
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
			c.add(loss{kind: handedOver, victim: string(asked), other: child, involved: involved, blamed: involved[:1], refusedFrom: riskychange.Always})
		}
	}
}

// compareDelegations judges the delegations that a change removes or adds.
func (c *comparison) compareDelegations(z, old *zone.Zone) {
	for _, name := range slices.Sorted(maps.Keys(c.listEdited(z.Domain()))) {
		child := wire.Domain(name)
		if child != z.Domain() && c.Before.Named(child) != nil && redirects(old, []byte(name)) {
			c.compareChain(child)
		}
		lacksFile := c.After.Named(child) == nil && !c.after.awaited[child]
		if lacksFile && redirects(z, []byte(name)) && c.after.findLameCut(z, []byte(name)) == child && c.wasHere([]byte(name)) {
			c.noteTaken(old, child)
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
	// A private zone needs no delegation, but its names may rely on one in the half of a commit that is held.
	hadNames := c.Before.Named(child) != nil || c.taken[parent][string(child)]
	if !c.after.covers(child, parent) && (!hadNames || c.findHeld(involved) == "") {
		return
	}
	c.add(loss{
		kind: undelegated, victim: string(child), other: parent, involved: involved, refusedFrom: riskychange.Strict,
		lastsIn: func(w *world) bool { return w.findSignedParent(child) != "" },
	})
}
