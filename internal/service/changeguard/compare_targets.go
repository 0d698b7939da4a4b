package changeguard

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"geodns/internal/base/riskychange"
	"geodns/internal/dns/acme"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file finds the records that stay, or are added, although their targets have nothing for them.

// linkKind says what a record needs from its target.
type linkKind uint8

const (
	cnameLink linkKind = iota // whatever the target had
	aliasLink                 // an address, unless another target has one
	poolLink                  // an address, unless a health check notices its lack
	// The rules of geodns check judge these two. They only cannot know that a zone is held.
	hostLink // an address, for NS, MX and SRV
	spfLink  // any record
)

// link is the pointer of one RRset to one name. Names are absolute, in lower-case wire form.
type link struct {
	kind          linkKind
	apex          wire.Domain
	owner, target []byte
	rrType        wire.Type
}

// eachLink calls f for each name that an RRset needs. f must not keep the names.
func (r *targetReader) eachLink(owner []byte, s *zone.RRset, f func(p link)) {
	r.each(owner, s, func(target []byte) {
		p := link{apex: r.z.Domain(), owner: owner, target: target, rrType: s.Type}
		switch t := kindOf(r.z, owner, s.Type); {
		case t == wire.TypeDNAME, string(target) == root, bytes.HasPrefix(target, []byte(siteLabel)):
			return // they point to no single name
		case t == wire.TypeCNAME:
			p.kind = cnameLink
		case t == wire.TypeSPF:
			p.kind = spfLink
		case t != wire.TypeTXT:
			p.kind = hostLink
		case steertxt.IsAlias(s.First()):
			p.kind = aliasLink
		default:
			p.kind = poolLink
		}
		f(p)
	})
}

// findIn returns the record of z that has the link. z may be nil.
func (p *link) findIn(z *zone.Zone) (rr wire.RR, found bool) {
	if z == nil {
		return rr, false
	}
	s := z.Set(p.owner, p.rrType)
	for _, rr := range s.AppendTo(nil, p.owner) {
		one := zone.RRset{Type: rr.Type, Records: wire.AppendRecord(nil, rr.Data)}
		readTargets(z).each(p.owner, &one, func(target []byte) { found = found || bytes.Equal(target, p.target) })
		if found {
			return rr, true
		}
	}
	return rr, false
}

func (p *link) name() []byte { return nameOfOwner(p.apex, p.owner) }

// nameOfOwner returns the name that clients ask for to get the records of an owner. An ALIAS is stored below that name.
func nameOfOwner(apex wire.Domain, owner []byte) []byte {
	if rel, ok := alias.OwnerOf(owner[:len(owner)-len(apex)], steertxt.AliasLabels); ok {
		return slices.Concat(rel, []byte(apex))
	}
	return owner
}

// compareNewLinks judges the links of a new zone.
func (c *comparison) compareNewLinks(z *zone.Zone) {
	if !c.Pulled[z.Domain()] {
		return // it has nothing to lose, and without a commit its targets may arrive later
	}
	targets := readTargets(z)
	for owner, s := range z.Each {
		targets.eachLink(owner, s, c.compareLink)
	}
	c.compareNewPoolHosts(z.Domain())
}

// compareOwnLinks judges the links at a zone's edited names, and those to names in the zone whose answers change.
func (c *comparison) compareOwnLinks(z, old *zone.Zone) {
	targets, edited := readTargets(z), c.listEdited(z.Domain())
	edited.each(z, func(owner []byte, s *zone.RRset) { targets.eachLink(owner, s, c.compareLink) })
	r := reachOf(old, z, edited)
	if r.declarations {
		c.compareNewPoolHosts(z.Domain())
	}
	altered := nameSet{}
	for name := range r.names {
		if asked := nameOfOwner(z.Domain(), []byte(name)); !c.keepsAnswer(asked) {
			altered[string(asked)] = true
		}
	}
	subtrees := nameSet{}
	for name := range altered {
		if parent, isWildcard := strings.CutPrefix(name, wildcardLabel); isWildcard { // it may be an ALIAS, which r omits
			subtrees[parent] = true
		}
	}
	for _, name := range r.subtrees {
		subtrees[name] = true
	}
	if len(altered)+len(subtrees) == 0 {
		return
	}
	for owner, s := range z.Each {
		targets.eachLink(owner, s, func(p link) {
			if altered[string(p.target)] || subtrees.hasAncestorOf(p.target) {
				c.compareLink(p)
			}
		})
	}
}

func (names nameSet) hasAncestorOf(name []byte) bool {
	for ; name != nil && len(names) > 0; name = wire.Parent(name) {
		if names[string(name)] {
			return true
		}
	}
	return false
}

// compareInboundLinks judges the links of other zones into a changed one. A target that keeps its answer costs one
// look-up, however many zones share it.
func (c *comparison) compareInboundLinks(apex wire.Domain) {
	if closestZone(c.Before, []byte(apex)) == nil {
		return // another server has answered so far
	}
	for _, target := range append(c.inbound.below(string(apex)), string(apex)) {
		pointers := c.inbound.to[target]
		if pointers == nil || c.keepsAnswer([]byte(target)) {
			continue
		}
		for _, from := range slices.SortedFunc(maps.Keys(pointers), comparePointers) {
			z := versionIn(c.After, from.apex)
			isNew := c.Before.Named(from.apex) == nil // see compareNewLinks
			if z == nil || isNew || from.owner == "" {
				continue
			}
			nameSet{from.owner: true}.each(z, func(owner []byte, s *zone.RRset) {
				readTargets(z).eachLink(owner, s, func(p link) {
					if string(p.target) == target {
						c.compareLink(p)
					}
				})
			})
		}
	}
}

func (c *comparison) keepsAnswer(name []byte) bool {
	was, is := c.before.resolve(name), c.after.resolve(name)
	return was.content == is.content && slices.Equal(was.way, is.way)
}

// compareLink judges a link of the zones that would be served.
func (c *comparison) compareLink(p link) {
	is := c.after.resolveTarget(&p)
	if !is.lacksAddress() || c.isBeyondAuthor(&p, is) {
		return
	}
	p.owner, p.target = bytes.Clone(p.owner), bytes.Clone(p.target)
	l := loss{kind: lostTarget, other: wire.Domain(p.target), record: p, refusedFrom: riskychange.Strict}
	l.involved = append([]wire.Domain{p.apex}, is.way...)
	l.lastsIn = func(w *world) bool {
		_, stays := p.findIn(versionIn(w.zones, p.apex))
		return stays && w.resolveTarget(&p).content <= is.content
	}
	old := versionIn(c.Before, p.apex)
	var victims []string
	if rr, stays := p.findIn(old); stays {
		was := c.before.resolveTarget(&p)
		l.involved = append(l.involved, was.way...)
		if c.losesTarget(&p, was, is, c.findHeld(l.involved) != "") && !c.isFromUpdate(old, &rr) {
			victims = c.listVictims(&p)
		}
	} else {
		l.blamed = []wire.Domain{p.apex} // one customer's mistake stays with that customer
		victims = c.listVictimsOfNew(&p, old, is)
	}
	for _, l.victim = range victims {
		c.add(l)
	}
}

// isBeyondAuthor reports whether a link, or its missing target, is for someone else to supply than the author of the files.
func (c *comparison) isBeyondAuthor(p *link, is answer) bool {
	if c.after.rules.Secondary(p.apex) {
		return true
	}
	if acme.IsChallengeName(p.owner[:len(p.owner)-len(p.apex)], p.owner) {
		return true // its target exists only while a certificate is issued
	}
	z, _ := c.after.findAuthority(is.end)
	if z == nil {
		return false
	}
	for _, grants := range c.after.rules.Zone(z.Domain()).Granted {
		if grants.NameAddressesOf(z, is.end) {
			return true // machines register after the file is written
		}
	}
	return false
}

// isFromUpdate reports whether a record of a served zone is a program's.
func (c *comparison) isFromUpdate(z *zone.Zone, rr *wire.RR) bool {
	added, known := c.additions[z.Domain()]
	if !known {
		added = map[string]bool{}
		for _, rr := range c.Additions(z) {
			added[zone.RecordKey(&rr)] = true
		}
		c.additions[z.Domain()] = added
	}
	return added[zone.RecordKey(rr)]
}

// losesTarget reports whether a target has less for a link that stays. isHalf is true if a held zone is involved.
func (c *comparison) losesTarget(p *link, was, is answer, isHalf bool) bool {
	if _, wasHere := c.before.findAuthority(is.end); !wasHere {
		return false // the name moves in from another server, which may have lacked it too
	}
	switch {
	case p.kind >= hostLink && !isHalf:
		return false
	case p.needsAddress():
		return !was.lacksAddress()
	case was.content == unknown: // its own CNAME led to another server, for records of any type
		return is.content == nothing
	}
	return is.content < was.content
}

func (p *link) needsAddress() bool { return p.kind != cnameLink && p.kind != spfLink }

// listVictims returns the names that suffer because a link's target has no address.
func (c *comparison) listVictims(p *link) []string {
	if p.kind == poolLink {
		return c.listPoolVictims(p)
	}
	if p.kind == aliasLink && c.hasWorkingTarget(*p) {
		return nil
	}
	return []string{string(p.name())}
}

// hasWorkingTarget reports whether any target of a link's ALIAS has an address.
func (c *comparison) hasWorkingTarget(p link) bool {
	z := versionIn(c.After, p.apex)
	targets, _ := alias.Targets(z, z.Relative(p.name()))
	return slices.ContainsFunc(targets, func(target wire.Domain) bool {
		p.target = []byte(target)
		return c.after.resolveTarget(&p).content >= addresses
	})
}

// listVictimsOfNew is like listVictims for a link that the change adds. old is the zone's served version, or nil.
func (c *comparison) listVictimsOfNew(p *link, old *zone.Zone, is answer) []string {
	isLost := false
	switch {
	case p.kind == poolLink:
		return c.listBorrowersOfNode(p, old) // compareNewPoolHosts judges the zone's own policies
	case c.findHeld(is.way) != "": // the target may be in a file that is held
		isLost = is.content == nothing || p.needsAddress()
	case p.kind == aliasLink: // geodns check warns of a private target, and of one that a new zone still lacks
		isLost = c.after.resolve(p.target).content < addresses && (old != nil || !wire.Below(p.target, []byte(p.apex)))
	case p.kind == cnameLink && old != nil && (HasOwnRecords(old, p.owner) || alias.DeclaredAt(old, p.owner) != nil):
		was := c.before.resolve(p.owner).content // a new name may wait for its target
		isLost = was == addresses || (was != nothing && is.content == nothing)
	}
	if !isLost {
		return nil
	}
	return []string{string(p.name())}
}
