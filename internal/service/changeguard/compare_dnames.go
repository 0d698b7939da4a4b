package changeguard

import (
	"bytes"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// A link to a name below a DNAME depends on another name than the one that it is indexed by. So such links are judged
// whenever the DNAME is.

// redirect is the owner of a DNAME in a zone.
type redirect struct {
	apex  wire.Domain
	owner string
}

// noteRedirect notes a DNAME for compareRedirectedLinks.
func (c *comparison) noteRedirect(p *link) {
	r := redirect{p.apex, string(p.owner)}
	if !c.seenRedirects[r] {
		c.seenRedirects[r] = true
		c.redirects = append(c.redirects, r)
	}
}

// compareRedirectedLinks judges the links to the names below the noted DNAMEs. Those links may be further DNAMEs.
func (c *comparison) compareRedirectedLinks() {
	for len(c.redirects) > 0 {
		owners := map[wire.Domain]nameSet{}
		for _, r := range c.redirects {
			if owners[r.apex] == nil {
				owners[r.apex] = nameSet{}
			}
			owners[r.apex][r.owner] = true
		}
		c.redirects = nil
		for apex, subtrees := range owners {
			c.compareLinksBelow(apex, subtrees)
		}
	}
}

// compareLinksBelow judges the links of all zones into some subtrees of one zone.
func (c *comparison) compareLinksBelow(apex wire.Domain, subtrees nameSet) {
	for top := range subtrees {
		c.compareInboundLinks(wire.Domain(top))
	}
	z := versionIn(c.After, apex)
	targets := readTargets(z)
	for owner, s := range z.Each {
		targets.eachLink(owner, s, func(p link) {
			if subtrees.findAncestor(p.target) != "" {
				c.compareLink(p)
			}
		})
	}
}

// followDNAME returns the name that a DNAME in z makes of a name, or nil. z may be nil.
func followDNAME(z *zone.Zone, name []byte) []byte {
	var n wire.Name
	if z == nil || !n.Set(name) {
		return nil
	}
	m := z.Lookup(&n)
	if m.Kind != zone.Redirected {
		return nil
	}
	dname, _ := m.Node.Set(wire.TypeDNAME)
	prefix := name[:len(name)-len(m.Node.Rel())-len(z.Apex())]
	return wire.AppendLower(bytes.Clone(prefix), dname.First())
}

// hasSubtree reports whether any name exists beside a wildcard name, which stands for the targets of a DNAME.
func (w *world) hasSubtree(wildcard []byte) bool {
	z, isHere := w.findAuthority(wildcard)
	top, isWildcard := bytes.CutPrefix(wildcard, []byte(wildcardLabel))
	if !isHere || !isWildcard {
		return false
	}
	node, found := z.Find(top)
	return found && node.HasChildren()
}
