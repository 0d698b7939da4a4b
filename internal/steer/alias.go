package steer

import (
	"fmt"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// alias builds the rule for a CNAME that differs by site.
func (b *ruleBuilder) alias() {
	if _, ok := b.node.Set(wire.TypeCNAME); !ok {
		b.problem(RuleNoRecords, "cname", "the name has no CNAME to fall back on when no site is available", "add a default CNAME record", b.o.Lenient)
		return
	}
	if b.spec.Policy.Sequence() == steertxt.Together {
		b.problem(steertxt.RuleTogether, "policy", "cname= requires a policy that selects a single site", "set policy=nearest, or policy=failover with order=", false)
		return
	}
	r := b.begin()
	r.cnames = [][]byte{}
	b.checkIDs() // validation only: CNAME targets are not probed
	for _, n := range b.spec.CNAMEs {
		s := b.names.site(n.Site)
		if s == nil {
			b.problemAtValue(RuleSiteUnknown, "cname", n.Site, fmt.Sprintf("site %q not found", n.Site), "declare "+n.Site+"._site, or correct the name", false)
			continue
		}
		id := b.localSite(s)
		for len(r.cnames) <= int(id) {
			r.cnames = append(r.cnames, nil)
		}
		r.cnames[id] = wire.AppendRecord(nil, []byte(n.Target))
	}
	b.named()
	b.order()
	if b.tooManySites() {
		return
	}
	for len(r.cnames) < len(r.sites) {
		r.cnames = append(r.cnames, nil)
	}
	b.rank()
	b.add()
}

// Alias returns the packed CNAME for a policy with cname=, or nil to use the zone's ordinary CNAME.
// It skips drained sites but does not consider the health of CNAME targets.
func (c *Chooser) Alias(m *Inputs, r *Rule, t *Trace) (records []byte, res Result) {
	res = Result{Site: NoSite}
	t.begin(r, V4)
	order, k := c.siteOrder(m, r, &res, t)
	if order != nil && len(order) < len(r.sites) {
		order = c.allSites(m, k, &res)
		t.ranked(order, res.Scope)
	}
	if k != nil && order == nil && r.def != NoSite && c.aliasAt(m, r, r.def, &res, t) {
		return r.cnames[r.def], res
	}
	for _, s := range order {
		if c.aliasAt(m, r, s, &res, t) {
			return r.cnames[s], res
		}
	}
	for i := range r.steps {
		if s := r.steps[i].site; c.aliasAt(m, r, s, &res, t) {
			return r.cnames[s], res
		}
	}
	return nil, res
}

func (c *Chooser) aliasAt(m *Inputs, r *Rule, s SiteID, res *Result, t *Trace) bool {
	if r.cnames[s] == nil {
		t.site(s, whyNoRecord)
		return false
	}
	at := r.sites[s]
	if m.Sites[at].Drain || bit(m.Drained, m.SiteUnit(at)) {
		t.site(s, isDrained.String())
		return false
	}
	res.Site = s
	t.site(s, "")
	return true
}
