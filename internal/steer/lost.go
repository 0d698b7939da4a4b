package steer

import (
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Lost explains why names that z has policies for are not steered, and gives the remedy. It returns
// "" if they all are. p is the program that serves z, or nil.
func Lost(z *zone.Zone, p *Program) string {
	switch {
	case p != nil:
		return p.lost
	case !hasSubtree(z, "\x06_steer"):
		return ""
	case dnssec.Presigned(z):
		return "the zone is signed, and steering would invalidate its signatures; let geodns sign it (dnssec: on), serve it unsigned, or delegate the steered names to an unsigned zone"
	}
	return "its steering records cannot be compiled; run geodns check on the zone's file"
}

// maxSearched is the number of names above which Slip does not search for misnamed records.
const maxSearched = 10_000

// Slip is like Lost, but for mistakes that compile. It is for transferred zones: reading a file
// finds these mistakes exactly, but a copy shows only their traces.
func Slip(z *zone.Zone, p *Program) (text string) {
	if p == nil {
		return ""
	}
	// Without quotes, all tags after the version are a comment. A policy without tags is valid, so it
	// counts only if the zone has checks or positions that it fails to use.
	rules := p.Rules()
	if i := slices.IndexFunc(rules, func(r *Rule) bool { return len(r.Spec.Tags) == 1 }); i >= 0 &&
		(hasSubtree(z, "\x06_check") || slices.ContainsFunc(p.Sites, func(s Site) bool { return s.Placed })) {
		return rules[i].SteerName + ` has no tags after v=steer1; put the whole text in quotes on the primary, or add "policy=all" if that is intended`
	}
	if z.Names() > maxSearched {
		return ""
	}
	z.Each(func(owner []byte, s *zone.RRset) bool {
		if s.Type != wire.TypeTXT {
			return true
		}
		for data := range wire.Records(s.Records) {
			if name, ok := Misplaced(wire.AppendLower(nil, owner), z.Apex(), data); ok {
				// The order of names depends on the zone's history, so report the first in sorted order.
				if one := wire.NameString(owner) + " is a misnamed steering record; rename it to " + name + " on the primary"; text == "" || one < text {
					text = one
				}
			}
		}
		return true
	})
	return text
}

func hasSubtree(z *zone.Zone, label string) bool {
	_, ok := z.Find(append([]byte(label), z.Apex()...))
	return ok
}

// lose records that a policy is not used. problems holds its findings, which are empty if the cause
// is an invalid declaration.
func (c *compiler) lose(s *steering, problems []Problem) {
	if c.p.lost != "" {
		return
	}
	c.p.lost = wire.NameString(s.name) + " cannot be used"
	for _, list := range [][]Problem{problems, c.problems} {
		if i := slices.IndexFunc(list, func(p Problem) bool { return p.downgraded }); i >= 0 {
			c.p.lost = list[i].Error()
			return
		}
	}
}
