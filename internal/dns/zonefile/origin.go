package zonefile

import (
	"bytes"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

// RuleOtherZone is the rule for a file whose name, origin and SOA do not agree on the zone.
const RuleOtherZone = "other-zone"

// apexWatch keeps relative names in line with the zone that the SOA defines.
type apexWatch struct {
	name     []byte // owner of the first SOA
	relative bool   // that owner was completed with the initial origin
	doubted  []byte // an origin whose next use is reported
}

// note compares the origin with the owner of the first SOA.
func (a *apexWatch) note(p *parser) {
	if a.name == nil {
		addMissingDot(p)
		a.name = bytes.Clone(p.owner)
		a.relative = !p.lx.blank && relative(p.text(&p.lx.toks[0])) && !p.stated
		a.align(p)
	}
}

// align replaces an initial origin that is not the zone's name, if FollowSOA is set. Otherwise
// it marks a surprising origin, so that its first use is reported.
func (a *apexWatch) align(p *parser) {
	switch {
	case a.name == nil, bytes.Equal(a.name, p.originLower):
	case !p.stated && a.relative:
		// The SOA's owner was itself completed with this origin, so it is no evidence against it.
	case !p.stated && p.o.FollowSOA:
		p.origin, p.originLower = a.name, a.name
	case !p.stated, !wire.HasSuffix(a.name, p.originLower):
		a.doubted = p.originLower
	}
}

func relative(text []byte) bool { return text[len(text)-1] != '.' }

// completingOrigin returns the origin that a directive has set, if the name in t is relative. Otherwise it returns nil.
func (p *parser) completingOrigin(t *token) []byte {
	if !p.stated || t.quoted || !relative(p.text(t)) {
		return nil
	}
	return p.originLower
}

// BecauseOfOrigin returns the clause that blames an origin for a name.
func BecauseOfOrigin(origin []byte) string {
	return "because `$ORIGIN " + wire.NameString(origin) + "` applies to this line"
}

// OriginRemedy returns the remedy for a record whose names were meant to be relative to apex. A new $ORIGIN in the middle
// of a file would also change the records after it.
func OriginRemedy(apex []byte) string {
	return "move the record to the end of the file, below a line `$ORIGIN " + wire.NameString(apex) + "`"
}

// checkName warns about a valid name that probably does not mean what its author intended.
func (a *apexWatch) checkName(p *parser, t *token) {
	likeGdnsd := t.end-t.start > 1 && p.lx.buf[t.end-2] == '@' // it may end in @Z or @F
	if a.doubted != nil || likeGdnsd {
		a.doubtName(p, t)
	}
}

func (a *apexWatch) doubtName(p *parser, t *token) {
	text := string(p.text(t))
	if last := text[strings.LastIndexByte(text, '.')+1:]; last == "@Z" || last == "@F" {
		p.warn(t, "foreign", last+" is an ordinary label here, but gdnsd replaces it with an origin", movingFromGdnsd)
	}
	if a.doubted == nil || !relative(p.text(t)) || !bytes.Equal(a.doubted, p.originLower) {
		return
	}
	a.doubted = nil
	from, zone := "which comes from the file's name", wire.NameString(a.name)
	if p.stated {
		from = "the $ORIGIN above"
	}
	p.warn(t, RuleOtherZone, "the relative name "+quote(p.text(t))+" is completed with "+
		wire.NameString(p.originLower)+", "+from+", but the zone is "+zone,
		"put `$ORIGIN "+zone+"` above the SOA")
}

// mayBeApex reports whether the current entry may be, or include, an SOA or NS record.
func mayBeApex(p *parser) bool {
	head := p.lx.toks[:min(len(p.lx.toks), 4)]
	return len(head) == 0 || slices.ContainsFunc(head, func(t token) bool {
		word := strings.ToUpper(string(p.text(&t)))
		return word == "SOA" || word == "NS" || word == "$INCLUDE"
	})
}
