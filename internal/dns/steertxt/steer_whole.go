package steertxt

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

// steerWhole validates combinations of tags. It skips checks that depend on an invalid policy, pick
// or type.
func (p *parser) steerWhole(s *Steer) {
	if s.Policy != PolicyAll || p.readable("policy", "all") {
		p.validatePolicy(s)
	}
	if t := p.tag("weight"); t != nil && (s.Pick == PickSticky || (s.Pick == PickRotate && p.readable("pick", "rotate"))) {
		p.clash(t.At, t.Key, "weight= requires pick=weighted, but pick is set to "+pickWords[s.Pick],
			"set pick=weighted and answers=1, or remove the weights")
	}
	p.validateFiltered(s)
	p.validateCNAME(s)
	p.validateBackup(s)
	p.requireCheck(s)
}

// requireCheck reports a policy that must say whether it probes.
func (p *parser) requireCheck(s *Steer) {
	if !s.Version.defaults().needsCheck || s.Tags.Has("check") {
		return
	}
	suggested := CheckHTTP
	if s.Steers(wire.TypeMX) {
		suggested = CheckSMTP
	}
	p.missingTag(0, "check", "the policy has no check=, so dead nodes would stay in the answers",
		"add check="+string(suggested)+" or the name of a _check record, or check=none if nothing is to be probed")
}

// validateBackup validates backup=, which only MX records have.
func (p *parser) validateBackup(s *Steer) {
	t := p.tag("backup")
	switch {
	case p.errors > 0:
	case t != nil && !s.Steers(wire.TypeMX):
		p.clash(t.At, t.Key, "backup= applies only to MX records", "set type=MX, or remove backup=")
	case s.Backup == BackupForwards && s.Empty == EmptyNone && (t != nil || !s.Version.defaults().ignoresNoMail):
		p.clash(p.tag("empty").ValueAt, "empty", "empty=none would remove the records that backup=forwards keeps", "remove empty=none")
	}
}

// readable reports whether a tag is absent or is set to the keyword for its zero value.
func (p *parser) readable(key, zero string) bool {
	t := p.tag(key)
	return t == nil || strings.EqualFold(t.Value, zero)
}

// validateFiltered validates a policy for types such as MX and SRV, where steering only removes
// records whose target has no live address.
func (p *parser) validateFiltered(s *Steer) {
	at := slices.IndexFunc(s.Types, func(t wire.Type) bool { return t != wire.TypeA && t != wire.TypeAAAA })
	if at < 0 {
		return
	}
	name := wire.TypeString(s.Types[at])
	if s.Policy.Sequence() == InSteps {
		p.clash(p.tag("policy").ValueAt, "policy", "policy="+s.Policy.String()+" does not apply to "+name+" records",
			"remove policy= and use record priorities instead; check= still removes unhealthy targets")
		return // avoid reporting order= as well
	}
	if s.Empty == EmptyAddress || s.Empty == EmptyHost {
		p.clash(p.tag("empty").ValueAt, "empty", "empty= with an address or host does not apply to "+name+" records",
			"remove empty=, or steer "+name+" with a separate record")
	}
	if s.Steers(wire.TypeA) || s.Steers(wire.TypeAAAA) || p.errors > 0 {
		return
	}
	// A tag that restates the behaviour without it is not reported.
	defaults := map[string]string{"policy": "all", "pick": "rotate"}
	for _, key := range []string{"policy", "default", "map", "country", "floor", "pick", "weight", "ramp"} {
		if t := p.tag(key); t != nil && !strings.EqualFold(t.Value, defaults[key]) {
			p.add(true, RuleNoEffect, t.At, key, key+"= has no effect on "+name+" records, which are only filtered by health", "remove the tag")
		}
	}
}

// validateCNAME validates policies for a CNAME owner, which can have no other data (RFC 1034 3.6.2).
func (p *parser) validateCNAME(s *Steer) {
	alias := cmp.Or(p.tag("cname"), p.tag("pool"))
	if alias == nil {
		return
	}
	with := " cannot be combined with " + alias.Key + "="
	if t := p.tag("pool"); t != nil && t != alias {
		p.clash(t.At, t.Key, "pool="+with, "declare a node with target= and site= for each cname=, and list them all in pool=")
	}
	if t := p.tag("type"); t != nil {
		p.clash(t.At, t.Key, "type="+with, "remove type=, because a CNAME applies to all query types")
	}
	if t := p.tag("answers"); t != nil && s.Answers > 1 {
		p.clash(t.ValueAt, t.Key, "answers="+with, "remove answers=, because a name can have only one CNAME (RFC 2181 10.1)")
	}
	if s.Empty == EmptyAddress {
		p.clash(p.tag("empty").ValueAt, "empty", "empty= with an address"+with, "remove empty=, or set it to a hostname")
	}
	if p.errors > 0 {
		return
	}
	ordered := Parts(strings.Join(s.Order, "+"))
	for _, c := range s.CNAMEs {
		if s.Order != nil && !slices.Contains(ordered, c.Site) {
			p.add(true, RuleNoEffect, s.Tags.Find("cname", c.Site), "cname",
				"cname= has no effect for site "+c.Site+", which is not in order=", "add the site to order=, or remove the tag")
		}
	}
}

// Steers reports whether the record applies to type t. Without type=, it applies to A and AAAA.
func (s *Steer) Steers(t wire.Type) bool {
	if s.Types == nil {
		return t == wire.TypeA || t == wire.TypeAAAA
	}
	return slices.Contains(s.Types, t)
}
