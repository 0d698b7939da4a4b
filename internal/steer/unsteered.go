package steer

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Unsteered describes the first policy that is not used, or returns "".
func (p *Program) Unsteered() string { return p.unsteered }

func hasSubtree(z *zone.Zone, label string) bool {
	_, ok := z.Find(append([]byte(label), z.Apex()...))
	return ok
}

// noteUnsteered records that a policy is not used. problems holds its findings, which are empty if the cause
// is an invalid declaration.
func (c *compiler) noteUnsteered(s *steering, problems []Problem) {
	if c.p.unsteered != "" {
		return
	}
	c.p.unsteered = wire.NameString(s.name) + " cannot be used"
	for _, list := range [][]Problem{problems, c.problems} {
		if i := slices.IndexFunc(list, func(p Problem) bool { return p.downgraded }); i >= 0 {
			c.p.unsteered = list[i].Error()
			return
		}
	}
}

// RuleSignedElsewhere is the warning for steering in a zone that geodns did not sign. RuleSigning is
// for the notes of package sigtables.
const (
	RuleSignedElsewhere = "steer-signed-elsewhere"
	RuleSigning         = "steer-signing"
)

// signedElsewhere returns the problem with a zone whose signatures allow no steering. It is an error
// if some name's records must not be returned all at once.
func (c *compiler) signedElsewhere() []Problem {
	c.own = c.declarations(c.z, true)
	p := Problem{
		Owner: c.z.Apex(), Rule: RuleSignedElsewhere, Warning: true,
		Text:   "the zone was signed elsewhere, so its steering is not used and queries get all records",
		Remedy: "let geodns sign the zone (dnssec: on), or remove the steering records",
	}
	if slices.ContainsFunc(c.steers, func(s steering) bool { return c.unsafe(&c.parse(s.data).spec) }) {
		p.Rule = RuleSigned
		p.Warning = false
		p.Text = "cannot steer a signed zone: steering would invalidate its signatures"
		p.Remedy = "remove the steering records or the signatures, or let geodns sign the zone (dnssec: on)"
	}
	return []Problem{p}
}
