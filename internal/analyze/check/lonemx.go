package check

import (
	"bytes"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// noteLoneMailHost notes that a domain's only MX host hides its other sites, and is not checked with mail=yes.
// With plain DNS, a sender would try another site after a temporary refusal. rules are the host's policies, in home.
func (zs *zoneSet) noteLoneMailHost(c *checker, mx recID, home *checker, rules []*steer.Rule) {
	host := c.mailHost(mx)
	if rules == nil || zs.loneMailHosts[string(host)] {
		return // many domains can share one host
	}
	owner := c.z.rec(mx).owner
	for other := range c.z.of(owner, wire.TypeMX) {
		if !bytes.Equal(c.mailHost(other), host) {
			return
		}
	}
	p := home.steering.program
	if !slices.ContainsFunc(rules, func(r *steer.Rule) bool { return hidesSites(r) && !mayFindRefusals(p, r) }) {
		return
	}
	zs.loneMailHosts[string(host)] = true
	c.addNote(c.z.pos(mx), text(host)+" is the only MX host of "+text(c.z.owner(owner))+
		" and is steered to one site, so senders have no second address if that site greets but refuses mail",
		"add a second MX host, or use an SMTP check with mail=yes; see docs/health.md")
}

func (c *checker) mailHost(mx recID) []byte { return lowered(wire.Target(wire.TypeMX, c.z.data(mx))) }

// hidesSites reports whether a rule answers with one of several sites or failover steps.
func hidesSites(r *steer.Rule) bool {
	if r.FailsOver() {
		return len(r.Order()) > 1
	}
	return r.Spec.Policy.Sequence() == steertxt.ByPlace && r.Sites() > 1
}

// mayFindRefusals reports whether one of a rule's checks offers mail, or runs a program that may do so.
func mayFindRefusals(p *steer.Program, r *steer.Rule) (found bool) {
	r.EachTarget(func(local uint32) {
		check := &p.Checks[p.Targets[local].Check]
		found = found || check.Mail || check.Type == steertxt.CheckExec
	})
	return found
}
