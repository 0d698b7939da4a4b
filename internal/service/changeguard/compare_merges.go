package changeguard

import (
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/riskychange"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
)

// compareMerges judges each parent that ends the delegation of a zone without a file, as if that zone were gone.
// So the author learns of a forgotten name before the removal is confirmed, and that confirmation does not accept the mistake.
func (c *comparison) compareMerges() {
	children := map[wire.Domain]nameSet{} // by parent
	for _, child := range slices.Concat(c.Missing, c.Removed) {
		parent := c.findMergingParent(child)
		if parent == "" {
			continue
		}
		if children[parent] == nil {
			children[parent] = nameSet{}
		}
		children[parent][string(child)] = true
	}
	if len(children) == 0 {
		return
	}
	merged := *c
	merged.after = c.after.with(snapshot.Change{Remove: c.Missing})
	merged.removed = nil // a refused parent keeps its subzone in service, so holding it loses nothing
	merged.undone = map[wire.Domain]*world{}
	isMissing := setOf(c.Missing)
	nested := merged.listNested(children)
	for parent, subtrees := range children {
		merged.losses = nil
		merged.compareLinksBelow(parent, subtrees)
		for _, apex := range nested[parent] {
			merged.compareChain(apex)
		}
		for _, l := range merged.losses {
			if isMissing[l.record.apex] {
				continue
			}
			l.blamed = []wire.Domain{parent}
			l.awaited = c.findHeld(lists.Filter(l.involved, func(apex wire.Domain) bool { return !isMissing[apex] }))
			l.refusedFrom = riskychange.Strict
			c.losses = append(c.losses, l)
		}
	}
}

// listNested returns, by parent, the zones that stay below its leaving children.
func (c *comparison) listNested(children map[wire.Domain]nameSet) map[wire.Domain][]wire.Domain {
	nested := map[wire.Domain][]wire.Domain{}
	for s := range c.after.zones.Each {
		parent := closestZone(c.after.zones, wire.Parent(s.Apex()))
		if parent != nil && children[parent.Domain()].findAncestor(s.Apex()) != "" {
			nested[parent.Domain()] = append(nested[parent.Domain()], s.Domain())
		}
	}
	return nested
}

// findMergingParent returns the changed zone that no longer delegates a child, or "".
func (c *comparison) findMergingParent(child wire.Domain) wire.Domain {
	parent := c.findChangedParent(child)
	if parent == nil {
		return ""
	}
	was := versionIn(c.Before, parent.Domain())
	if was == nil || !redirects(was, []byte(child)) || redirects(parent, []byte(child)) {
		return ""
	}
	return parent.Domain()
}
