package check

import (
	"bytes"
	"slices"

	"geodns/internal/base/riskychange"
	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
)

// A slip is an error that only a file's text proves. "MX 10 mx" below "$ORIGIN ." is one, but "MX 10 mx." is the same record
// on purpose. A server has only records, so it reads the file again if a changed record looks like the result of a slip.

const (
	ruleFinalDot = "final-dot"
	ruleOrigin   = "target-origin"
)

type foundSlip struct {
	rule, text string
	record     riskychange.Record
}

// slipAt adds the finding for a slip in a record.
func (c *checker) slipAt(rule string, r recID, pos zonefile.Pos, message, remedy string) {
	h := mistyped
	h.isWritten = true
	c.harmAtPos(rule, r, pos, h, message, remedy)
	rr := c.z.rr(r)
	c.slips = append(c.slips, foundSlip{rule, message + "; " + remedy, c.cause(rr.Owner, rr.Type, rr.Data)})
}

// collectSlips remembers how the record that was added last is written.
func (c *checker) collectSlips(rr *wire.RR, entry *zonefile.Entry) {
	r := recID(len(c.z.records))
	c.gluedComment = 0
	if rr.Type == wire.TypeTXT && hasCommentString(rr.Data) && entry.HasGluedComment() {
		c.gluedComment = r
	}
	if c.isDoubled(rr.Owner) && entry.HasRelativeOwner() {
		if c.doubledOwners == nil {
			c.doubledOwners = map[recID]bool{}
		}
		c.doubledOwners[r] = true
	}
}

// hasCommentString reports whether a string after the first in the RDATA of a TXT record begins like a comment.
func hasCommentString(data []byte) bool {
	for at := 0; at < len(data); at += 1 + int(data[at]) {
		s := data[at+1 : min(at+1+int(data[at]), len(data))]
		if at > 0 && (bytes.HasPrefix(s, []byte("#")) || bytes.HasPrefix(s, []byte("//")) || bytes.HasPrefix(s, []byte("/*"))) {
			return true
		}
	}
	return false
}

// isDoubled is like repeatsApex for an owner. An ALIAS is stored below the name that it is written with.
func (c *checker) isDoubled(owner []byte) bool {
	rel := bytes.TrimSuffix(owner, c.z.apex)
	if name, isAlias := aliases.OwnerOf(rel, steertxt.AliasLabels); isAlias {
		owner = slices.Concat(name, c.z.apex)
	}
	return c.repeatsApex(owner)
}

// doubledOwner reports an owner that has the zone's name twice. That is no slip if it is written out in full.
func (c *checker) doubledOwner(n *node) {
	message := "the owner name " + steer.ShownName(n.owner) + " contains the zone name twice"
	const remedy = "add a trailing dot, or omit the zone name"
	if at := slices.IndexFunc(n.recs, func(r recID) bool { return c.doubledOwners[r] }); at >= 0 {
		c.slipAt(ruleFinalDot, n.recs[at], c.z.pos(n.recs[at]), message, remedy)
		return
	}
	c.at(ruleFinalDot, n.recs[0], message, remedy)
}

// suspect is a name whose records look like the result of a slip.
type suspect struct{ rule, owner string }

// Slips returns the flaws of those slips in a zone file that a version of the zone has at some names. The version before the file
// has the file's old slips, even if their records have changed. findFile is called only if the file is needed.
func Slips(z *zone.Zone, names []string, others ZoneFinder, findFile func() (path string, o *Options)) (list []riskychange.Flaw) {
	c := servedChecker(z, nil)
	zs := &zoneSet{zones: map[wire.Domain]*checker{z.Domain(): c}, served: others}
	suspects := map[suspect]bool{}
	for _, owner := range names {
		for _, rr := range RecordsAt(z, []byte(owner)) {
			for _, rule := range zs.suspectSlips(c, &rr) {
				suspects[suspect{rule, owner}] = true
			}
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	rd := reader{builder: zone.NewBuilder()}
	written := rd.check(findFile())
	if written.z.zone == nil {
		return nil // the file has changed again
	}
	zs.strayTargets(written)
	for _, s := range written.slips {
		if suspects[suspect{s.rule, s.record.Owner}] {
			list = append(list, riskychange.Flaw{
				Summary: riskychange.FailsCheck, ID: text([]byte(s.record.Owner)) + ": " + s.rule, Text: s.text,
				Causes: []riskychange.Record{s.record}, NeedsEdit: true, SparesNewZone: true, RefusedFrom: mistyped.refusedFrom,
			})
		}
	}
	return list
}

// suspectSlips returns the rules of the slips that may have led to a record.
func (zs *zoneSet) suspectSlips(c *checker, rr *wire.RR) (rules []string) {
	if c.isDoubled(rr.Owner) {
		rules = append(rules, ruleFinalDot)
	}
	if rr.Type == wire.TypeTXT && hasCommentString(rr.Data) {
		rules = append(rules, zonefile.RuleHash)
	}
	if (endsWithTarget(rr) || rr.Type == wire.TypeNS) && zs.lacksZoneName(c, targetOf(rr, c.z.apex)) {
		rules = append(rules, ruleOrigin)
	}
	return rules
}

// targetOf returns the target of an ALIAS, or of a record that ends with a name.
func targetOf(rr *wire.RR, apex []byte) []byte {
	if rr.Type != wire.TypeTXT {
		return wire.Target(rr.Type, rr.Data)
	}
	name, _ := steertxt.ParseAlias(rr.Data, apex)
	return []byte(name)
}
