package check

import (
	"slices"

	steertext "geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// ruleAt returns the rule that steers a node's records of one type, or nil.
func (c *checker) ruleAt(n zone.Node, t wire.Type) *steer.Rule {
	if c.steering.program == nil {
		return nil
	}
	return c.steering.program.Find(c.zone.Hash(n.Rel()), n.Rel(), t)
}

// aliasTargets returns all names that a node's CNAME can point to.
func (c *checker) aliasTargets(n zone.Node) [][]byte {
	targets := [][]byte{alias(n)}
	if r := c.ruleAt(n, wire.TypeCNAME); r != nil {
		for _, to := range aliasTargets(c.steering.program, r) {
			targets = append(targets, []byte(to.Target))
		}
	}
	return targets
}

// aliasTargets returns the hosts of a rule's cname= or pool=, with their sites or nodes.
func aliasTargets(p *steer.Program, r *steer.Rule) []steertext.CNAME {
	list := r.Spec.CNAMEs
	if len(r.Spec.Pool) > 0 {
		for _, u := range report.Uses(p.AllUp(), r, wire.TypeCNAME) {
			list = append(list, steertext.CNAME{Site: u.Node.Name, Target: u.Node.Target})
		}
	}
	return list
}

// steeredAliases checks the hosts of cname= and pool= like those of ordinary CNAMEs.
func (zs *zoneSet) steeredAliases(c *checker) {
	for _, r := range c.steering.program.Rules() {
		tag := "cname"
		if len(r.Spec.Pool) > 0 {
			tag = "pool"
		}
		for _, to := range aliasTargets(c.steering.program, r) {
			message, remedy := zs.aliasDefect(c, slices.Concat(r.Owner, c.z.apex), to)
			if message == "" {
				continue
			}
			name := slices.Concat(r.Owner, []byte("\x06_steer"), c.z.apex)
			c.addSteeringProblem(&steer.Problem{
				Owner: name, Data: c.firstText(name), At: r.Spec.Tags.Find(tag, to.Site), Rule: "steer-alias", Warning: true,
				Text: tag + "= sends the clients of " + to.Site + " to " + to.Target.String() + ", which " + message, Remedy: remedy,
			})
		}
	}
}

func (zs *zoneSet) aliasDefect(c *checker, owner []byte, to steertext.CNAME) (message, remedy string) {
	target := []byte(to.Target)
	switch other, k, n := zs.resolve(target); {
	case looksLikeAddress(target, c.z.apex):
		return "looks like an IP address", "use a hostname that has an A or AAAA record"
	case k == missing:
		return "does not exist", c.suggestDotOr(target, k, "add that name, or correct the tag")
	case k == exists && (empty(n) || steer.Hidden(n.Rel())):
		return "has no records that clients can see", "add records to that name, or correct the tag"
	case other == c && k == wildcard && c.repeatsApex(target):
		return "contains the zone name twice", c.suggestDotOr(target, k, "")
	case zs.leadsTo(target, owner, map[string]bool{}):
		return "leads back to " + text(owner), "use a name outside the loop"
	}
	return "", ""
}

// leadsTo reports whether any chain of ordinary and steered CNAMEs leads from name to owner.
func (zs *zoneSet) leadsTo(name, owner []byte, seen map[string]bool) bool {
	c, k, n := zs.resolve(name)
	if !k.found() || !n.HasCNAME() {
		return false
	}
	at := c.z.nameOf(n)
	if wire.EqualFold(at, owner) || seen[string(at)] || len(seen) == maxChainWalk {
		return wire.EqualFold(at, owner)
	}
	seen[string(at)] = true
	return slices.ContainsFunc(c.aliasTargets(n), func(next []byte) bool { return zs.leadsTo(next, owner, seen) })
}

// steeredServers warns about name servers whose policy leaves out live addresses. A resolver keeps only the
// answer that it got, so the loss of one site can cut it off from the whole zone.
func (zs *zoneSet) steeredServers(c *checker) {
	for r := range c.z.all(wire.TypeNS) {
		host := c.z.data(r)
		other, k, n := zs.resolve(host)
		if !k.found() || other.zone == nil {
			continue
		}
		rules := other.addressRules(n)
		i := slices.IndexFunc(rules, func(r *steer.Rule) bool {
			return r.Spec.AddressAnswers() > 0 || r.Spec.Policy.Sequence() != steertext.Together
		})
		if i >= 0 {
			c.at("steer-ns", r, "the name server "+text(host)+" answers with only some of its live addresses; "+
				"a resolver that has those cannot reach the zone when they fail",
				"remove policy= and answers= from "+rules[i].SteerName+": resolvers find the nearest name server by themselves")
		}
	}
}
