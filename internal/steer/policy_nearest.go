package steer

import (
	"encoding/binary"
	"fmt"

	"geodns/internal/dns/steertxt"
	"geodns/internal/geo/towns"
	"geodns/internal/steer/ranking"
)

// rank sets up the ranking for policy=nearest.
func (b *ruleBuilder) rank() {
	r := b.rule
	if b.spec.Policy.Sequence() != steertxt.ByPlace {
		return
	}
	if len(r.sites) == 0 {
		members := "addresses"
		if r.aliases {
			members = "hosts"
		}
		onlyWarn := b.alias != nil // the addresses of an ALIAS change without an edit
		b.problem(RuleNoSite, "policy", "policy=nearest requires sites, but none of the "+members+" belongs to a site",
			b.siteRemedy("declare NAME._site with net= and at="), onlyWarn)
		return
	}
	var stray []string
	for f := range r.family {
		for i := range r.family[f].members {
			m := &r.family[f].members[i]
			node := b.nodeOf(m.addr)
			namesSite := node != nil && node.spec.Site != "" // an unknown site= has an error of its own
			if m.site == NoSite && !namesSite {
				stray = append(stray, m.name())
			}
		}
	}
	if len(stray) > 0 {
		b.problem(RuleStray, "policy", some(stray)+" not in any site and will be returned only when no site is up",
			b.siteRemedy("add a matching net= to a _site record"), true)
	}
	if k := b.ranking(); k != nil {
		r.ranking, r.mapping = k.ranking, k.mapping
		if r.mapping != nil {
			mapBuilder{b}.join(r.mapping.Joints)
		}
	}
}

// siteRemedy returns the given remedy for addresses without a site, or the one for hosts.
func (b *ruleBuilder) siteRemedy(forAddresses string) string {
	if b.rule.aliases {
		return "add site= to the _node records"
	}
	return forAddresses
}

// ranking returns the ranking of the rule's sites, or nil after an error. Many names share the same
// sites, so it is cached by site indexes, which are cheaper to compare than full definitions.
func (b *ruleBuilder) ranking() *usedRanking {
	var key []byte
	for _, at := range b.rule.sites {
		key = binary.BigEndian.AppendUint32(key, uint32(at))
	}
	for _, o := range b.spec.CountryOverrides {
		key = append(append(key, o.Country...), o.Site...)
		key = append(key, 0)
	}
	var found *item[*ranking.Map]
	var ids map[string]SiteID
	if b.spec.Map != "" {
		if found, ids = (mapBuilder{b}).findMap(); found == nil {
			return nil
		}
		key = fmt.Append(key, "\x00map", found.at, ids)
	}
	k := b.ranked[string(key)]
	if k == nil {
		k = new(usedRanking)
		b.ranked[string(key)] = k
	}
	if firstOrLastUse := b.count(&k.uses); !firstOrLastUse {
		return k
	}
	// These two calls also charge the budget on first use, and refund it on last release, so both cases make them.
	sites, overrides := b.rankedSites()
	if found != nil {
		k.mapping = mapBuilder{b}.newMapping(found, ids)
	}
	if k.uses == 0 {
		delete(b.ranked, string(key)) // Revise has retracted the last policy that used it
	} else if b.o.Rankings != nil && b.o.Advise == nil {
		k.ranking = b.o.Rankings.Get(sites, overrides, k.mapping)
	}
	return k
}

type usedRanking struct {
	ranking *ranking.Current // nil if the program ranks no sites
	mapping *ranking.Mapping
	uses    int
}

// rankedSites returns the rule's sites and country overrides as input for a Ranking.
func (b *ruleBuilder) rankedSites() (sites []ranking.Site, overrides []ranking.Override) {
	sites = make([]ranking.Site, len(b.rule.sites))
	for i, at := range b.rule.sites {
		s := &b.p.Sites[at]
		b.spend(priceWord * (1 + len(s.Subdivisions) + len(s.Countries) + len(s.ASNs)))
		x := &sites[i]
		x.Placed = s.Placed
		x.At = towns.Point{Lat: s.Lat, Lon: s.Lon}
		if b.spec.Map == "" {
			x.Subdivisions = s.Subdivisions
			x.Countries = s.Countries
			x.ASNs = s.ASNs
			x.Continents = s.Continents
		}
	}
	for _, o := range b.spec.CountryOverrides {
		if s := b.names.site(o.Site); s != nil {
			overrides = append(overrides, ranking.Override{Country: o.Country, Site: b.localSite(s)})
		}
	}
	return sites, overrides
}

// siteOrder returns the sites in order of preference for the client, and the Ranking used. It also
// sets res.Scope. The order is nil if location does not apply or is unknown.
func (c *Chooser) siteOrder(in *Inputs, r *Rule, res *Result, t *Trace) (order []SiteID, k *Ranking) {
	c.reach = ranking.Reach{}
	if r.ranking == nil || in.NoClient {
		return nil, nil
	}
	c.beyond = nil
	k = r.ranking.Load()
	order, c.reach, res.Scope = k.Order(&in.Client, &c.scratch)
	if (order == nil || c.reach.Unplaced) && in.Resolver != nil {
		order = c.unlocated(in, k, order, res)
	}
	t.ranked(order, res.Scope)
	return order, k
}

// byPlace selects the highest-ranked site that is up.
func (c *Chooser) byPlace(in *Inputs, r *Rule, f Family, p pass, order []SiteID, res *Result, t *Trace) bool {
	for at := range order {
		if c.takeOrSkip(in, r, f, order, at, p, res, t) {
			return true
		}
	}
	near := len(order)
	if c.reach.Partial {
		// None of the nearest sites is available, so rank the rest for this client.
		if c.beyond == nil {
			c.beyond = c.allSites(in, c.ranking, res)
		}
		t.ranked(c.beyond, res.Scope)
		for at := near; at < len(c.beyond); at++ {
			if c.takeOrSkip(in, r, f, c.beyond, at, p, res, t) {
				return true
			}
		}
	}
	if c.overflow(in, r, f, p, res, t) {
		return true
	}
	// No site is up. Records without a site come last, unless only=yes rules them out.
	if !c.reach.Only {
		c.siteless(in, r, f, p.stage, t)
	}
	return len(c.candidates) > 0
}

// Located returns the address whose location decided a result.
func (in *Inputs) Located(res *Result) *Client {
	if res.ByResolver {
		return in.Resolver
	}
	return &in.Client
}

// unlocated returns the order of sites for a client subnet that k cannot place: the resolver's, or
// else the given one. It narrows res.Scope so that subnets that follow the resolver never share a
// scope with others.
func (c *Chooser) unlocated(in *Inputs, k *Ranking, order []SiteID, res *Result) []SiteID {
	use, scope := ranking.UseResolver(k.Places, &in.Client)
	res.ByResolver = use
	res.Scope = max(res.Scope, scope)
	if use {
		order, c.reach, _ = k.Order(in.Resolver, &c.scratch)
	}
	return order
}

// allSites ranks all sites for a client whose nearest ones are not enough, and narrows res.Scope
// to match.
func (c *Chooser) allSites(in *Inputs, k *Ranking, res *Result) []SiteID {
	order, _, scope := k.FullOrder(in.Located(res), &c.scratch)
	if !res.ByResolver {
		res.Scope = max(res.Scope, scope)
	}
	return order
}
