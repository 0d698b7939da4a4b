package changeguard

import (
	"geodns/internal/base/lists"
	"geodns/internal/base/riskychange"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
)

// compareMerges judges each parent that ends the delegation of a zone whose removal is held, as if that were confirmed.
// The confirmation would come too late for a correction: it removes the zone whatever becomes of the parent's file.
func (c *comparison) compareMerges() {
	children := map[wire.Domain]nameSet{} // by parent
	for _, child := range c.Missing {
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
	merged.undone = map[wire.Domain]*world{}
	isMissing := setOf(c.Missing)
	for parent, subtrees := range children {
		merged.losses = nil
		merged.compareLinksBelow(parent, subtrees)
		for s := range merged.after.zones.Each {
			if subtrees.findAncestor(s.Apex()) != "" {
				merged.compareChain(s.Domain())
			}
		}
		for _, l := range merged.losses {
			if l.isNewRecord || isMissing[l.record.apex] {
				continue
			}
			l.blamed = []wire.Domain{parent}
			l.awaited = c.findHeld(lists.Filter(l.involved, func(apex wire.Domain) bool { return !isMissing[apex] }))
			l.refusedFrom = riskychange.Strict
			c.losses = append(c.losses, l)
		}
	}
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
