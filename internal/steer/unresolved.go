package steer

import (
	"bytes"
	"slices"

	aliases "geodns/internal/dns/alias"
)

// Unresolved reports whether a name, relative to the apex, is an ALIAS whose addresses are not known yet:
// see aliases.Unresolved.
func (p *Program) Unresolved(rel []byte) bool {
	_, found := slices.BinarySearchFunc(p.unresolved, rel, bytes.Compare)
	return found
}

// noteUnresolved adds an owner to Program.unresolved or Program.emptied if it belongs there. sortUnresolved must follow.
func (c *compiler) noteUnresolved(owner []byte) {
	if aliases.Unresolved(c.p.zone, owner) {
		c.p.unresolved = append(c.p.unresolved, owner)
	}
	c.noteEmptied(owner)
}

func (c *compiler) sortUnresolved() {
	slices.SortFunc(c.p.unresolved, bytes.Compare)
	slices.SortFunc(c.p.emptied, bytes.Compare)
}

// reviseUnresolved judges the changed owners again. The previous program keeps its lists.
func (c *compiler) reviseUnresolved(owners map[string]bool) {
	changed := func(owner []byte) bool { return owners[string(owner)] }
	c.p.unresolved = slices.DeleteFunc(slices.Clone(c.p.unresolved), changed)
	c.p.emptied = slices.DeleteFunc(slices.Clone(c.p.emptied), changed)
	for owner := range owners {
		c.noteUnresolved([]byte(owner))
	}
	c.sortUnresolved()
}
