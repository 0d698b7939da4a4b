package changeguard

import (
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
)

// compareDS judges a new zone that another signer has served so far. It cannot be served while its parent keeps that signer's DS.
func (c *comparison) compareDS(child wire.Domain) {
	parent := c.after.findParentWithDS(child)
	if parent == "" || c.Gates[child] == publish.Lenient || !c.after.covers(child, parent) {
		return
	}
	was, wasHere := c.before.findAuthority([]byte(child))
	if was == nil || wasHere || c.before.findLameCut(was, []byte(child)) != "" {
		return // no other server has answered for it
	}
	if !c.after.lacksKeys(versionIn(c.After, child)) {
		return
	}
	c.add(loss{
		kind: foreignDS, victim: string(child), other: parent, record: link{apex: parent, owner: []byte(child), rrType: wire.TypeDS},
		involved: []wire.Domain{child, parent}, blamed: []wire.Domain{child}, refusedFrom: riskychange.Strict,
		lastsIn: func(w *world) bool {
			z := versionIn(w.zones, child)
			return z != nil && w.findParentWithDS(child) != "" && w.lacksKeys(z)
		},
	})
}

// findParentWithDS returns the signed zone whose file has DS records for a child, or "".
func (w *world) findParentWithDS(child wire.Domain) wire.Domain {
	apex := []byte(child)
	above := wire.Parent(apex)
	if above == nil {
		return ""
	}
	parent, _ := w.findAuthority(above)
	if parent == nil || !w.isSigned(parent) {
		return ""
	}
	if parent.Set(apex, wire.TypeDS).Records == nil || dnssec.Generated(parent, apex, wire.TypeDS) {
		return ""
	}
	return parent.Domain()
}
