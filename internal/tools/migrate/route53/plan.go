package route53

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	"geodns/internal/tools/migrate"
)

// routing is one of Route 53's routing policies.
type routing uint8

const (
	simple routing = iota
	multivalue
	weighted
	failover
	geolocation
	latency // or geoproximity
	byNetwork
)

const (
	maxMultivalue = 8    // records in a multivalue answer
	aliasTTL      = 60   // of AWS's load balancers and distributions
	maxMembers    = 1024 // records of a steered name
)

func routingOf(r *record) routing {
	switch {
	case r.MultiValueAnswer:
		return multivalue
	case r.Weight != nil:
		return weighted
	case r.Failover != "":
		return failover
	case r.GeoLocation != nil:
		return geolocation
	case r.Region != "", r.GeoProximityLocation != nil:
		return latency
	case r.CidrRoutingConfig != nil:
		return byNetwork
	}
	return simple
}

// member is an address or an outside host at the end of a tree of records.
type member struct {
	addr   netip.Addr
	host   string // in wire form
	from   *record
	check  string // the health check's ID, or ""
	weight float64
}

func (m member) same(other member) bool { return m.addr == other.addr && m.host == other.host }

// group is what a client gets at one step.
type group struct {
	name    string
	members []member
	at      []float64
	answers int // the limit, or 0; with 1, members are drawn by weight
}

// plan is a set of records, with its aliases resolved.
type plan struct {
	routing routing // simple (one group), failover, geolocation or latency
	groups  []group
	routes  []migrate.Route
	last    []member // the answer when no group is healthy
}

// add returns the index of a group, which is appended unless the plan has it.
func (p *plan) add(g group) int {
	i := slices.IndexFunc(p.groups, func(other group) bool {
		return (g.answers == other.answers || len(g.members) == 1) && slices.EqualFunc(g.members, other.members, func(a, b member) bool {
			return a.same(b) && (a.weight == b.weight || len(g.members) == 1)
		})
	})
	if i < 0 {
		i, p.groups = len(p.groups), append(p.groups, g)
	} else if p.groups[i].at == nil && g.at != nil {
		p.groups[i].name, p.groups[i].at = g.name, g.at
	}
	return i
}

func (p *plan) members() (list []member) {
	for _, g := range p.groups {
		list = append(list, g.members...)
	}
	return list
}

// planOf converts a set. The result has no groups if nothing is left of it, and must not be changed.
func (z *zone) planOf(k key) *plan {
	if p, begun := z.plans[k]; begun {
		return cmp.Or(p, &plan{})
	}
	z.plans[k] = nil
	set, p := z.sets[k], &plan{}
	switch p.routing = routingOf(set[0]); p.routing {
	case byNetwork:
		r := preferred(set)
		z.Differs(r.at,
			"the networks of %s are in a CIDR collection, which is not part of the source; "+
				"all clients get %q until you add a map with net= (docs/maps.md)", k, r.SetIdentifier)
		p = z.branch(k, r)
	case failover:
		p = z.failover(k, set)
	case geolocation:
		z.geolocation(k, set, p)
	case latency:
		z.Differs(set[0].at,
			"%s is routed by latency or proximity; "+
				"geodns ranks the regions by its own estimate of the route, so some clients get another region", k)
		for _, r := range set {
			if g := z.flat(k, r, z.branch(k, r)); g.members != nil {
				if g.name, g.at = placeOf(r); g.at == nil {
					z.Differs(r.at, "the location of %q is unknown, so it ranks last; add at= to its site", g.name)
				}
				p.add(g)
			}
		}
	default:
		if p.routing == simple && len(set) == 1 {
			p = z.branch(k, set[0])
		} else if g := z.pool(k, set); g.members != nil {
			p = &plan{groups: []group{g}}
		}
	}
	if len(p.members()) > maxMembers {
		z.omit(set[0], "%s leads to more than %d records", k, maxMembers)
		p = &plan{}
	}
	z.plans[k] = p
	return p
}

// branch converts one record of a set.
func (z *zone) branch(k key, r *record) *plan {
	g := group{}
	for _, v := range r.ResourceRecords {
		if data, ok := z.value(r, v.Value); ok {
			m := member{from: r, check: r.HealthCheckID, weight: 1}
			m.addr, _ = netip.ParseAddr(data)
			if k.typ == "CNAME" {
				m.addr, m.host = netip.Addr{}, string(zonefile.Apex(data))
			}
			g.members = append(g.members, m)
		}
	}
	switch alias := r.AliasTarget; {
	case alias == nil && len(r.ResourceRecords) == 0:
		z.omit(r, "%s has no value", k)
	case alias == nil:
	case z.sets[key{parseName(alias.DNSName), k.typ}] != nil:
		return z.alias(k, r)
	case parseName(alias.DNSName) == "" || wire.HasSuffix([]byte(parseName(alias.DNSName)), z.out.Apex):
		z.omit(r, "%s is an alias of %s, which has no such record", k, alias.DNSName)
	default:
		g.members = []member{{host: parseName(alias.DNSName), from: r, check: r.HealthCheckID, weight: 1}}
		if alias.EvaluateTargetHealth && routingOf(r) != simple {
			z.Differs(r.at,
				"%s follows the health that AWS reports for %s, which geodns cannot see; make sure that its policy has a check=",
				k, alias.DNSName)
		}
	}
	if g.members == nil {
		return &plan{}
	}
	return &plan{groups: []group{g}}
}

// alias returns the plan of the set in this zone that r points to.
func (z *zone) alias(k key, r *record) *plan {
	target := &plan{}
	if z.depth++; z.depth <= maxAliases {
		target = z.planOf(key{parseName(r.AliasTarget.DNSName), k.typ})
	}
	z.depth--
	if target.groups == nil {
		z.omit(r, "%s is an alias of %s, which leads to no usable record", k, r.AliasTarget.DNSName)
		return target
	}
	z.Note(r.at, copied, k, r.AliasTarget.DNSName)
	p := *target
	p.groups = slices.Clone(p.groups)
	for i := range p.groups {
		p.groups[i].members = slices.Clone(p.groups[i].members)
		for j := range p.groups[i].members {
			m := &p.groups[i].members[j]
			switch {
			case routingOf(r) == simple, m.check == r.HealthCheckID:
			case m.check == "":
				m.check = r.HealthCheckID
			case r.HealthCheckID != "":
				z.Differs(r.at, "both %s and the records that it points to have health checks; only the latter are used", k)
			case !r.AliasTarget.EvaluateTargetHealth:
				z.Differs(r.at, "%s ignores the health of %s, but geodns moves clients elsewhere when all of that is down",
					k, r.AliasTarget.DNSName)
			}
		}
	}
	return &p
}

// flat turns a branch into one group. A failover between single records becomes the weights 1 and 0.
func (z *zone) flat(k key, r *record, p *plan) group {
	switch all := p.members(); {
	case len(p.groups) == 1:
		return p.groups[0]
	case p.routing == failover && len(all) == 2:
		all[1].weight = 0
		return group{members: all, answers: 1}
	case all != nil:
		z.Differs(r.at, "%s nests routing policies in a way that geodns cannot; the records behind %q are used as equals",
			k, r.SetIdentifier)
		return group{members: all, answers: 1}
	}
	return group{}
}

// pool converts a weighted or multivalue set.
func (z *zone) pool(k key, set []*record) (g group) {
	allZero := !slices.ContainsFunc(set, func(r *record) bool { return r.Weight != nil && *r.Weight > 0 })
	for _, r := range set {
		inner := z.flat(k, r, z.branch(k, r))
		share := 1.0
		total := 0.0
		if r.Weight != nil && !allZero {
			share = float64(*r.Weight)
		}
		if r.Weight != nil && len(inner.members) > 1 && inner.answers != 1 {
			z.Differs(r.at, "Route 53 returns the %d values of %q together; geodns returns one of them for %s",
				len(inner.members), r.SetIdentifier, k)
		}
		for _, m := range inner.members {
			total += m.weight
			if m.weight == 0 && len(set) > 1 && inner.members[0].check != "" {
				z.Differs(r.at, "%q is the standby of %q, but geodns uses it only when all other records of %s are down",
					m.from.SetIdentifier, r.SetIdentifier, k)
			}
		}
		for _, m := range inner.members {
			m.weight *= share / cmp.Or(total, 1)
			if i := slices.IndexFunc(g.members, m.same); i >= 0 {
				g.members[i].weight += m.weight
			} else if len(g.members) <= maxMembers {
				g.members = append(g.members, m)
			}
		}
	}
	if routingOf(set[0]) == weighted {
		g.answers = 1
	} else if len(g.members) > maxMultivalue {
		g.answers = maxMultivalue
	}
	return g
}

func (z *zone) failover(k key, set []*record) *plan {
	set = slices.Clone(set)
	slices.SortStableFunc(set, func(a, b *record) int { return strings.Compare(a.Failover, b.Failover) })
	p := &plan{routing: failover}
	for i, r := range set {
		b := z.branch(k, r)
		severalSites := b.routing > failover && len(b.groups) > 1
		if i == 0 && len(set) == 2 && severalSites && b.last == nil {
			// The secondary is the last resort of a primary that has several sites.
			if standby := z.branch(k, set[1]).members(); len(standby) == 1 {
				if !z.health.alwaysUp(standby[0]) {
					z.Note(set[1].at, "if the primary of %s is down, geodns answers with the secondary without checking it", k)
				}
				return &plan{routing: b.routing, groups: b.groups, routes: b.routes, last: standby}
			}
		}
		for _, g := range z.steps(k, r, b) {
			p.add(g)
		}
		// A secondary without a check is used even if it is down.
		if all := b.members(); i == 1 && len(all) == 1 && z.health.alwaysUp(all[0]) {
			p.last = all
		}
	}
	return p
}

// steps returns the groups of a branch in the order in which they are tried.
func (z *zone) steps(k key, r *record, p *plan) []group {
	if p.routing == failover || p.groups == nil {
		return slices.Clone(p.groups)
	}
	return []group{z.flat(k, r, p)}
}

// geolocation fills p. Route 53 tries the records of ever larger regions until one is healthy.
func (z *zone) geolocation(k key, set []*record, p *plan) {
	own, hasDefault := map[string][]int{}, false
	var selectors []string
	for _, r := range set {
		at, selector := cmp.Or(r.GeoLocation, set[0].GeoLocation), ""
		switch {
		case at.ContinentCode != "":
			selector = "continent=" + at.ContinentCode
		case at.SubdivisionCode != "":
			selector = "subdivision=" + at.CountryCode + "-" + at.SubdivisionCode
			if !builtin.HasStates(at.CountryCode) {
				z.Differs(r.at, "%s has a record for %s-%s, but the built-in geolocation data does not divide that country; "+
					"set geo.database in geodns.yaml to a database of cities", k, at.CountryCode, at.SubdivisionCode)
			}
		case at.CountryCode != "*":
			selector = "country=" + at.CountryCode
		}
		if !validSelector(selector) || own[selector] != nil {
			z.omit(r, "%s has an invalid or repeated location: %s", k, selector)
			continue
		}
		b := z.branch(k, r)
		hasDefault = hasDefault || selector == ""
		if selector == "" && b.routing == latency {
			for _, g := range b.groups {
				p.add(g) // clients that match no record of the map are ranked by route
			}
			continue
		}
		for _, g := range z.steps(k, r, b) {
			g.name = cmp.Or(r.SetIdentifier, "site")
			own[selector] = append(own[selector], p.add(g))
		}
		if own[selector] != nil {
			selectors = append(selectors, selector)
		}
	}
	if !hasDefault {
		z.Differs(set[0].at, "%s has no default location, so Route 53 gives other clients no answer; geodns gives them one of the records",
			k)
	}
	z.Note(set[0].at, "geodns locates clients with its own data, which may differ from Amazon's for %s", k)
	for _, selector := range selectors {
		_, code, _ := strings.Cut(selector, "=")
		order := slices.Clone(own[selector])
		code, _, _ = strings.Cut(code, "-")
		if selector != "" && !strings.HasPrefix(selector, "continent") {
			order = slices.Concat(order, own["country="+code], own["continent="+country.Continent(code)])
		}
		var steps []int
		for _, i := range append(order, own[""]...) {
			steps = lists.AppendNew(steps, i)
		}
		p.routes = append(p.routes, migrate.Route{Selector: selector, Order: steps, Only: !hasDefault || own[""] != nil})
	}
}

func validSelector(selector string) bool {
	_, problems := steertxt.ParseMap([]byte("v=map1; order=a; "+selector), steertxt.Origin{})
	return !strings.Contains(selector, ";") && !slices.ContainsFunc(problems, func(p steertxt.Problem) bool { return !p.Warning })
}
