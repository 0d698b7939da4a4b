package steer

import (
	"fmt"
	"slices"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
)

// This file finds the checks that a policy names.

// check returns the check that a label in check= stands for: a declared one, or else a built-in one.
// It returns nil if there is neither.
func (b *ruleBuilder) check(label string) *item[steertxt.Check] {
	if k := b.names.check(label); k != nil || !b.spec.BuiltinChecks {
		return k
	}
	k, known := b.builtin[label]
	if !known {
		spec, needs, isType := steertxt.BuiltinCheck(label, b.z.Apex())
		if !isType || needs != "" {
			return nil
		}
		k = newItem(label, b.p.origin, nil, []byte(spec.String()), spec)
		b.builtin[label] = k
	}
	return k
}

// checkIDs resolves the policy's checks to indexes in Program.Checks.
func (b *ruleBuilder) checkIDs() (ids []int) {
	for _, label := range b.spec.Check {
		k := b.check(label)
		if k == nil {
			b.problemAtValue(RuleCheckUnknown, "check", label, fmt.Sprintf("check %q not found", label), b.checkRemedy(label), false)
			continue
		}
		ids = append(ids, b.useCheck(k))
		b.rule.usesService = b.rule.usesService || !k.spec.Type.ReportsState()
	}
	return ids
}

// checkRemedy returns the remedy for a label that is no check.
func (b *ruleBuilder) checkRemedy(label string) string {
	_, needs, isType := steertxt.BuiltinCheck(label, b.z.Apex())
	switch {
	case isType && needs != "":
		return fmt.Sprintf(`type=%s requires %s=, so declare %[1]s._check TXT "v=check2; type=%[1]s; %[2]s=..."`, label, needs)
	case isType:
		return "declare " + label + "._check, or use v=steer2, which has that check built in"
	case b.spec.BuiltinChecks:
		return "declare " + label + "._check, or name a probe type, such as http or smtp"
	}
	return "declare " + label + "._check, or correct the name"
}

// writerChecks reports, for each of the policy's checks, whether it has role=writable. It returns
// nil if none does.
func (b *ruleBuilder) writerChecks() (list []bool) {
	for _, label := range b.spec.Check {
		k := b.check(label)
		list = append(list, k != nil && k.spec.Role == steertxt.RoleWritable)
	}
	if !slices.Contains(list, true) {
		return nil
	}
	return list
}

// requireMailType reports a mail check that would steer a name's addresses, which are usually its web servers.
func (b *ruleBuilder) requireMailType() {
	if _, hasMX := b.node.Set(wire.TypeMX); !hasMX || !b.spec.MailNeedsType || b.s.copy != nil {
		return
	}
	for _, label := range b.spec.Check {
		if k := b.check(label); k != nil && k.spec.Type.IsMail() {
			b.problemAtValue(steertxt.RuleMissing, "check", label,
				"the name has MX records, but without type= the mail check "+label+" would steer its A and AAAA records",
				"add type=MX, or type=A,AAAA if the addresses are meant", false)
		}
	}
}

// Probed reports whether the rule depends on any probe.
func (r *Rule) Probed() (probed bool) {
	r.EachTarget(func(uint32) { probed = true })
	return probed
}

// HealthRule returns the rule by which a check's results are judged.
func HealthRule(c *steertxt.Check) health.Rule {
	return health.Rule{Fall: c.Fall, Rise: c.Rise, Every: c.Every, Timeout: c.Timeout, Writer: c.Role == steertxt.RoleWritable}
}

// FailureSpan is that of the check's health.Rule.
func (k *Check) FailureSpan() time.Duration { return HealthRule(&k.Check).FailureSpan() }

// Detection returns the longest time from a machine's failure to the check's verdict, on each of so many name servers.
func (k *Check) Detection(servers int) time.Duration {
	return HealthRule(&k.Check).Detection(k.countSharers(servers))
}

// PeersProof returns how long a failover waits for proof of a standby that only the other name servers can probe.
func (k *Check) PeersProof(servers int) time.Duration {
	return HealthRule(&k.Check).NextResult(k.countSharers(servers)) + health.ReportAge + peersEvery
}

// countSharers returns how many of so many name servers take turns at the check's probes.
func (k *Check) countSharers(servers int) int {
	if takesTurns := k.AsksForPage() && k.SendsName && !k.Written().Every && !k.NoVote; !takesTurns {
		return 1
	}
	return min(servers, health.MaxSharers)
}
