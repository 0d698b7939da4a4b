package steer

import (
	"strings"

	"geodns/internal/dns/wire"
)

// Summary describes in one line which records were selected and why.
func (p *Program) Summary(r *Rule, t wire.Type, res *Result) string {
	var b strings.Builder
	b.WriteString("policy ")
	b.WriteString(r.PolicyName())
	b.WriteString(", pick ")
	b.WriteString(r.PickName())
	if name := p.SiteName(r, res.Site); name != "" {
		b.WriteString(", site " + name)
	}
	b.WriteString(": " + res.Stage.String())
	if f, ok := familyFor(r, t); ok {
		fam := &r.family[f]
		switch {
		case res.Stage >= LastResort, r.aliases && res.Pick == nil:
		case res.Pick == nil:
			b.WriteString("; all")
		default:
			for i, at := range res.Pick {
				if i == maxListed {
					b.WriteString(" ..")
					break
				}
				b.WriteString(" " + fam.members[at].name())
			}
		}
	}
	return b.String()
}

// maxListed is the maximum number of addresses in a summary.
const maxListed = 4

// FamilyOf returns the family of A or AAAA, and false for any other type.
func FamilyOf(t wire.Type) (f Family, ok bool) {
	switch t {
	case wire.TypeA:
		return V4, true
	case wire.TypeAAAA:
		return V6, true
	}
	return 0, false
}

// familyFor returns the family in which a rule keeps its members for a type, and false for MX and SRV.
func familyFor(r *Rule, t wire.Type) (f Family, ok bool) {
	if r.aliases {
		return V4, t == wire.TypeCNAME
	}
	return FamilyOf(t)
}
