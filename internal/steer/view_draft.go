package steer

import (
	"net/netip"

	"geodns/internal/dns/steertxt"
	"geodns/internal/steer/ranking"
)

// Draft is a compiled zone as Options.Advise sees it. If the zone has errors, Failed is set, and the
// Program has only the policies without any.
type Draft struct {
	*Inputs
	Failed bool

	c *compiler
}

// Policy is a rule, together with the record that it was compiled from.
type Policy struct {
	*Rule
	b *ruleBuilder
}

// Declaration is a site, node, check or map of the zone.
type Declaration struct {
	Kind, Label string
	Owner, Data []byte
	// Used is set if one of the zone's policies uses the declaration.
	Used bool
	// Host is set for a node with target=, and Map for a map.
	Host bool
	Map  *ranking.Map
}

// advise calls Options.Advise, if there is one.
func (c *compiler) advise() {
	if c.o.Advise == nil {
		return
	}
	if c.failed {
		c.rules = nil
		for _, p := range c.sound {
			c.rules = append(c.rules, p.Rule)
		}
		c.finish()
	}
	c.o.Advise(&Draft{c.p.AllUp(), c.failed, c})
}

// Policies yields the rules that have no error. A Policy is valid until the next one is yielded.
func (d *Draft) Policies(yield func(Policy) bool) {
	var last *ruleBuilder
	for _, p := range d.c.sound {
		if p.b != last {
			last = p.b
			p.b.firstProblem = len(d.c.problems)
		}
		p.b.rule = p.Rule
		clear(p.b.local)
		for id, at := range p.sites {
			p.b.local[at] = SiteID(id)
		}
		if !yield(p) {
			return
		}
	}
}

// Declarations returns the zone's own sites, nodes, maps and checks, each sorted by label.
func (d *Draft) Declarations() (list []Declaration) {
	for _, it := range sorted(d.c.own.sites) {
		list = append(list, it.declaration("site"))
	}
	for _, it := range sorted(d.c.own.nodes) {
		list = append(list, it.declaration("node"))
		list[len(list)-1].Host = it.spec.Target != ""
	}
	for _, it := range sorted(d.c.own.maps) {
		list = append(list, it.declaration("map"))
		list[len(list)-1].Map = it.spec
	}
	for _, it := range sorted(d.c.own.checks) {
		list = append(list, it.declaration("check"))
	}
	return list
}

func (it *item[T]) declaration(kind string) Declaration {
	return Declaration{Kind: kind, Label: it.label, Owner: it.owner, Data: it.data, Used: it.at >= 0}
}

// Warn adds a warning at an offset into a record's text.
func (d *Draft) Warn(rule string, owner, data []byte, at int, text, remedy string) {
	d.c.problem(rule, owner, data, at, text, remedy, true)
}

// WarnMap adds a warning at a tag of a map's record.
func (d *Draft) WarnMap(m *ranking.Map, record uint32, rule, tag, value, text, remedy string) {
	d.c.mapProblem(m, record, rule, tag, value, text, remedy, true)
}

// Warn adds a warning at a tag of the policy, or at one of its values.
func (p Policy) Warn(rule, tag, value, text, remedy string) {
	p.b.problemAtValue(rule, tag, value, text, remedy, true)
}

// SiteRanking returns the order of the policy's sites without its map, or nil without geolocation data.
func (p Policy) SiteRanking() *Ranking {
	if p.b.o.Rankings == nil {
		return nil
	}
	sites, overrides := p.b.rankedSites()
	return p.b.o.Rankings.Uncached(sites, overrides, nil)
}

// SiteAt returns the label of an address's site among all that the policy can see, or "".
func (p Policy) SiteAt(a netip.Addr) string {
	if site := p.b.names.siteOf(a, p.b.names.nodeOf(a)); site != nil {
		return site.label
	}
	return ""
}

// UnsteeredAddresses returns the addresses that a host leads to in this zone, unless a policy chooses among them.
func (p Policy) UnsteeredAddresses(host []byte) []netip.Addr {
	last, addrs := p.b.followHost(host)
	if addrs != nil {
		if _, n, ok := policyNode(p.b.z, p.b.z.Relative(last)); ok && new(n.All()).Next() {
			return nil
		}
	}
	return addrs
}

// Siblings returns all policies of the name, including this one.
func (p Policy) Siblings() (list []*steertxt.Steer) {
	for _, data := range p.b.s.all {
		list = append(list, &p.b.parse(data).spec)
	}
	return list
}

// Rivals yields the sets of records that a weighted pick chooses among.
func (p Policy) Rivals(yield func(Family, []uint16) bool) { p.b.rivals(yield) }

// WeightOf returns the address, node or site whose weight a member has. listed reports whether the
// policy sets that weight.
func (p Policy) WeightOf(x *Member) (name string, weight uint64, listed bool) {
	name, listed = p.b.weighedAs(x.member)
	weight, _ = p.b.weightOf(name)
	return name, weight, listed
}
