package changeguard

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"geodns/internal/base/riskychange"
	"geodns/internal/dns/acme"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file finds the records that stay, or are added, although their targets have nothing for them.

const reverseRoot = "\x07in-addr\x04arpa\x00"

// compareNewLinks judges the links of a new zone.
func (c *comparison) compareNewLinks(z *zone.Zone) {
	if c.isNewDomain(z.Domain()) && !c.Gates[z.Domain()].IsPulled() {
		return // a new domain has nothing to lose, and without a commit its targets may arrive later
	}
	targets := readTargets(z)
	for owner, s := range z.Each {
		targets.eachLink(owner, s, c.compareLink)
	}
	c.compareNewPoolHosts(z.Domain())
}

// isNewDomain reports whether no served zone has answered for a zone's names.
func (c *comparison) isNewDomain(apex wire.Domain) bool {
	return c.Before.Named(apex) == nil && !c.wasHere([]byte(apex))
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
			isAltered := altered[string(p.target)] || subtrees.findAncestor(p.target) != ""
			if isAltered || p.kind == dnameLink {
				c.compareLink(p)
			}
		})
	}
}

// findAncestor returns the closest of the names that is at or above a name, or "".
func (names nameSet) findAncestor(name []byte) string {
	for ; name != nil && len(names) > 0; name = wire.Parent(name) {
		if names[string(name)] {
			return string(name)
		}
	}
	return ""
}

// compareInboundLinks judges the links of other zones to the names at and below one. A target that keeps its answer costs one
// look-up, however many zones share it.
func (c *comparison) compareInboundLinks(top wire.Domain) {
	if closestZone(c.Before, []byte(top)) == nil {
		return // another server has answered so far
	}
	for _, target := range append(c.inbound.below(string(top)), string(top)) {
		pointers := c.inbound.to[target]
		isSubtree := strings.HasPrefix(target, wildcardLabel) // of a DNAME, so no single answer tells
		if pointers == nil || (!isSubtree && c.keepsAnswer([]byte(target))) {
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

// keepsAnswer reports whether all clients surely get the same kind of answer for a name.
func (c *comparison) keepsAnswer(name []byte) bool {
	was, is := c.before.resolve(name), c.after.resolve(name)
	hasSameContent := was.content == is.content && was.hasText() == is.hasText()
	return hasSameContent && slices.Equal(was.way, is.way) && !slices.ContainsFunc(is.way, c.isShadowOfChange)
}

// isShadowOfChange reports whether a zone is private, and a changed zone answers for its names to outsiders.
func (c *comparison) isShadowOfChange(apex wire.Domain) bool {
	if c.after.rules.Zone(apex).Access.IsPublic() {
		return false
	}
	parent := closestZone(c.After, wire.Parent([]byte(apex)))
	return parent != nil && c.changed[parent.Domain()]
}

func (c *comparison) wasHere(name []byte) bool {
	_, isHere := c.before.findAuthority(name)
	return isHere
}

// compareLink judges a link of the zones that would be served.
func (c *comparison) compareLink(p link) {
	p.owner, p.target = bytes.Clone(p.owner), bytes.Clone(p.target)
	if p.kind == dnameLink {
		c.noteRedirect(&p)
	}
	if rr, stays := p.findIn(versionIn(c.Before, p.apex)); !stays {
		c.compareNewLink(p)
	} else if !c.compareKeptLink(p, &rr) {
		p.asOutsider = true // a new CNAME may point into a private zone, but an old one must not lose its clients to it
		c.compareKeptLink(p, &rr)
	}
}

// compareKeptLink reports whether a link that stays would lose its target. rr is its served record.
func (c *comparison) compareKeptLink(p link, rr *wire.RR) (isLost bool) {
	is := c.after.resolveTarget(&p)
	if is.content >= addresses || c.isBeyondAuthor(&p, is) {
		return false
	}
	was := c.before.resolveTarget(&p)
	l := p.describeLoss(is)
	l.involved = append(l.involved, was.way...)
	if !c.losesTarget(&p, was, is, c.findHeld(l.involved) != "") || c.additions.has(p.apex, rr) {
		return false
	}
	if is.content == onlyIPv6 {
		l.kind = lostIPv4
	} else if p.asOutsider {
		l.kind = lostToOutsiders
	}
	c.addForEach(l, c.listVictims(&p, is))
	return true
}

// compareNewLink judges a link that the change adds.
func (c *comparison) compareNewLink(p link) {
	is := c.after.resolveTarget(&p)
	if !is.isAddressless() || c.isBeyondAuthor(&p, is) {
		return
	}
	l := p.describeLoss(is)
	l.isNewRecord = true
	l.blamed = []wire.Domain{p.apex} // one customer's mistake stays with that customer
	if p.kind == poolLink {          // compareNewPoolHosts judges the zone's own policies
		c.addForEach(l, c.listBorrowersOfNode(&p, versionIn(c.Before, p.apex)))
	} else if c.isMistyped(&p, is) {
		c.addForEach(l, []string{string(p.name())})
	}
}

// describeLoss returns the loss of a link's target, for which clients get an answer. It lacks the victim.
func (p link) describeLoss(is answer) loss {
	return loss{
		kind: lostTarget, other: wire.Domain(p.target), record: p, refusedFrom: riskychange.Strict,
		involved: append([]wire.Domain{p.apex}, is.way...),
		lastsIn: func(w *world) bool {
			_, stays := p.findIn(versionIn(w.zones, p.apex))
			return stays && w.resolveTarget(&p).content <= is.content
		},
	}
}

func (c *comparison) addForEach(l loss, victims []string) {
	for _, name := range victims {
		l.victim = name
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
	if wire.Below(p.owner, []byte(reverseRoot)) {
		return true // each address of a classless zone has a CNAME, whether or not it is in use (RFC 2317)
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

// losesTarget reports whether a target has less for a link that stays. isHalf is true if a held zone is involved.
func (c *comparison) losesTarget(p *link, was, is answer, isHalf bool) bool {
	if !c.wasHere(is.end) {
		return c.breaksByMovingIn(p, was, is)
	}
	switch {
	case is.content == onlyIPv6:
		return was.content == addresses && (p.kind == cnameLink || p.kind == aliasLink)
	case p.kind.hasRule() && !isHalf && !is.isLame:
		return false
	case p.kind == relayLink && !c.before.serves(p.target, mailHosts):
		return false
	case p.kind.needsAddress():
		return !was.isAddressless()
	case p.kind != cnameLink, was.content == unknown: // a CNAME to another server stands for records of any type
		return was.content != nothing && is.content == nothing
	}
	return is.content < was.content
}

// breaksByMovingIn judges a target that another server has answered so far, and that may have been missing there too.
// Only a new error of geodns check counts, and only in a subzone, whose clients move as soon as it is served.
func (c *comparison) breaksByMovingIn(p *link, was, is answer) bool {
	parent, _ := c.before.findAuthority(is.end)
	if parent == nil || was.content != unknown || !p.kind.hasRule() {
		return false
	}
	if _, isHere := c.after.findAuthority(is.end); !isHere && !is.isLame {
		return false // the subzone is held, so the other server goes on answering
	}
	return is.content == nothing || (p.kind.needsAddress() && is.isAddressless())
}

// listVictims returns the names that suffer because a link's target has only some answer.
func (c *comparison) listVictims(p *link, is answer) []string {
	if p.kind == poolLink {
		return c.listPoolVictims(p)
	}
	if p.kind == aliasLink && c.hasBetterTarget(*p, is) {
		return nil
	}
	return []string{string(p.name())}
}

// hasBetterTarget reports whether another target of a link's ALIAS has the addresses that an answer lacks.
func (c *comparison) hasBetterTarget(p link, is answer) bool {
	z := versionIn(c.After, p.apex)
	targets, _ := alias.Targets(z, z.Relative(p.name()))
	return slices.ContainsFunc(targets, func(target wire.Domain) bool {
		p.target = []byte(target)
		return c.after.resolveTarget(&p).content > max(is.content, otherRecords)
	})
}

// isMistyped reports whether clients lose by a new link, whose target has no address.
func (c *comparison) isMistyped(p *link, is answer) bool {
	lacksTarget := is.content == nothing || p.kind.needsAddress()
	if c.findHeld(is.way) != "" { // the target may be in a file that is held
		return lacksTarget
	}
	switch p.kind {
	case cnameLink, textLink, dnameLink:
		return c.replacesBetterAnswer(p, is)
	case aliasLink:
		return c.isMistypedAlias(p)
	case senderLink, relayLink:
		isNewZone := c.Before.Named(p.apex) == nil
		return lacksTarget && !isNewZone && !c.hasMoved(*p)
	case serviceLink, serviceAliasLink:
		return lacksTarget && c.divertsService(p)
	}
	return false
}

// replacesBetterAnswer reports whether the clients of a CNAME or a DNAME got more before. A new name may wait for its target.
func (c *comparison) replacesBetterAnswer(p *link, is answer) bool {
	asked := p.name()
	if !c.hadName(asked) {
		return false
	}
	if p.kind == dnameLink {
		asked = slices.Concat([]byte(wildcardLabel), asked)
	}
	was := c.before.resolveFor(p.kind, asked)
	if is.content == nothing {
		return was.content != nothing
	}
	return was.hasAddress()
}

// divertsService reports whether a new HTTPS or SVCB record sends the clients of a working name to its dead target.
// A new name may wait for its target, as with a CNAME.
func (c *comparison) divertsService(p *link) bool {
	if !c.hadName(p.owner) {
		return false
	}
	rr, _ := p.findIn(versionIn(c.After, p.apex))
	if hasAddressHints(rr.Data) {
		return false
	}
	home, _ := c.before.findAuthority(p.owner)
	if _, isCopied := p.findIn(home); isCopied { // it moves between a parent and a subzone
		return false
	}
	worked := c.before.resolve(p.owner).hasAddress()
	old := home.Set(p.owner, p.rrType)
	readTargets(home).each(p.owner, &old, func(target []byte) { worked = worked || c.before.serves(target, anyRecord) })
	return worked
}

func (c *comparison) isMistypedAlias(p *link) bool {
	switch {
	case !c.after.lacksAddress(p.target):
		return false // geodns check warns of a private target
	case c.Before.Named(p.apex) != nil:
		return true
	case c.hadName(p.name()): // it moves into a new subzone
		return c.before.resolve(p.name()).hasAddress()
	}
	return c.Gates[p.apex].IsPulled() && !wire.Below(p.target, []byte(p.apex))
}

// hadName reports whether a served zone has records or an ALIAS at a name.
func (c *comparison) hadName(name []byte) bool {
	home, wasHere := c.before.findAuthority(name)
	return wasHere && (HasOwnRecords(home, name) || alias.DeclaredAt(home, name) != nil)
}

// hasMoved reports whether another edited name of the zone had a link.
func (c *comparison) hasMoved(p link) bool {
	for name := range c.listEdited(p.apex) {
		p.owner = []byte(name)
		if _, found := p.findIn(versionIn(c.Before, p.apex)); found {
			return true
		}
	}
	return false
}
