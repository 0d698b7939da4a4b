package route53

import (
	"math"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/operate/migrate"
)

// steer writes the routed and alias sets of one name. alone is set if the name has no other records,
// so that it can be a CNAME.
func (z *zone) steer(keys []key, alone bool) {
	isHost := func(m member) bool { return m.host != "" }
	for _, k := range keys {
		alone = alone && !slices.ContainsFunc(z.planOf(k).members(), func(m member) bool { return !isHost(m) })
	}
	var list []migrate.Steered
	var aliased []member
	for _, k := range keys {
		p, first := z.planOf(k), z.sets[k][0]
		all := p.members()
		switch hosts := slices.ContainsFunc(slices.Concat(all, p.last), isHost); {
		case !hosts, k.typ == "CNAME":
		case !alone || len(p.last) > 0 && !isHost(p.last[0]):
			p = z.withoutHosts(k, p)
		case aliased != nil:
			if !slices.EqualFunc(all, aliased, member.same) {
				z.omit(first, "%s points to other hosts than the name's other address type, but a CNAME serves both", k)
			}
			continue
		default:
			aliased = all
			z.Note(first.at, "%s is an alias of a host outside the zone, and became a CNAME", k)
		}
		if p.groups == nil {
			continue
		}
		s := migrate.Steered{Owner: []byte(k.name), TTL: z.ttl(k, p), Policies: []*migrate.Policy{z.policy(k, p)}}
		if len(list) == 1 && list[0].TTL == s.TTL {
			list[0].Policies = append(list[0].Policies, s.Policies...)
			continue
		}
		list = append(list, s)
	}
	for _, s := range list {
		p := s.Policies[0]
		if m := p.Groups[0].Members[0]; m.Host == "" && len(s.Policies) == 1 && z.sets[key{string(s.Owner), "A"}] != nil && z.sets[key{string(s.Owner), "AAAA"}] != nil {
			if p.Steer.Types = []wire.Type{wire.TypeA}; m.Addr.Is6() {
				p.Steer.Types[0] = wire.TypeAAAA
			}
		}
		z.out.Steer(s)
	}
}

// withoutHosts returns a plan without the outside hosts, which only a CNAME could lead to.
func (z *zone) withoutHosts(k key, p *plan) *plan {
	why := "cannot be a CNAME, because it has other records"
	if k.name == string(z.out.Apex) {
		why = "cannot be a CNAME at the apex"
	}
	addresses := func(list []member) []member {
		return slices.DeleteFunc(slices.Clone(list), func(m member) bool {
			if m.host != "" {
				z.omit(m.from, "%s points to %s, outside the zone, and %s; give it address records", k, steertxt.Name(m.host), why)
			}
			return m.host != ""
		})
	}
	kept, index := &plan{routing: p.routing, last: addresses(p.last)}, map[int]int{}
	for i, g := range p.groups {
		if g.members = addresses(g.members); len(g.members) > 0 {
			index[i], kept.groups = len(kept.groups), append(kept.groups, g)
		}
	}
	for _, r := range p.routes {
		var order []int
		for _, i := range r.Order {
			if to, ok := index[i]; ok {
				order = append(order, to)
			}
		}
		if r.Order = order; order != nil {
			kept.routes = append(kept.routes, r)
		}
	}
	return kept
}

// ttl returns the lowest TTL of a plan's records.
func (z *zone) ttl(k key, p *plan) uint32 {
	var list []uint32
	for _, m := range p.members() {
		if list = append(list, min(m.from.TTL, wire.MaxTTL)); m.from.AliasTarget != nil {
			list[len(list)-1] = aliasTTL
		}
	}
	if slices.Min(list) != slices.Max(list) {
		z.Differs(z.sets[k][0].at, "the records of %s have different TTLs; all get the lowest, %d", k, slices.Min(list))
	}
	return slices.Min(list)
}

func (z *zone) policy(k key, p *plan) *migrate.Policy {
	out := &migrate.Policy{Pos: z.sets[k][0].at, Map: migrate.Relative([]byte(k.name), z.out.Apex), Routes: slices.Clone(p.routes)}
	if out.Map == "@" || out.Map == "*" {
		out.Map = "world"
	}
	s := &out.Steer
	s.Policy = map[routing]steertxt.Policy{failover: steertxt.PolicyFailover, geolocation: steertxt.PolicyNearest, latency: steertxt.PolicyNearest}[p.routing]
	scale := 1.0
	for _, g := range p.groups {
		if len(g.members) > 1 && g.answers > 0 && s.Answers != 1 {
			s.Answers = g.answers
		}
		if slices.ContainsFunc(g.members, func(m member) bool { return m.weight != math.Round(m.weight) }) {
			scale = 240
		}
	}
	if s.Answers == 1 {
		s.Pick = steertxt.PickWeighted
	}
	check := z.health.checkFor(z, k, p)
	for _, g := range p.groups {
		if s.Answers > 0 && len(g.members) > s.Answers && g.answers != s.Answers {
			z.Differs(g.members[0].from.at, "%s has one limit for all its answers, so clients get only %d of these %d values", k, s.Answers, len(g.members))
		}
		to := migrate.Group{Name: g.name, At: g.at}
		if p.routing <= failover {
			to.Name = ""
		}
		for _, m := range g.members {
			to.Members = append(to.Members, migrate.Member{
				Addr: m.addr, Host: steertxt.Name(m.host), Label: m.from.SetIdentifier, Weight: int(math.Ceil(m.weight*scale - 1e-9)),
				Down: z.health.alwaysDown(m), Overrides: check.overrides[m.check],
			})
		}
		out.Groups = append(out.Groups, to)
	}
	if check.label != "" {
		s.Check = []string{check.label}
	}
	for i := range out.Routes {
		out.Routes[i].Only = out.Routes[i].Only && s.Check != nil
	}
	last := p.last
	if p.routing == failover && last == nil && s.Check != nil {
		// If both are unhealthy, Route 53 answers with the primary.
		if last = p.groups[0].members; len(last) > 1 {
			last = nil
			z.Note(out.Pos, "if all records of %s are down, geodns keeps the last target, and Route 53 returns to the primary", k)
		}
	}
	switch {
	case s.Check == nil || len(last) == 0:
		if p.routing == failover {
			s.Empty = steertxt.EmptyHold // the default
		}
	case last[0].host != "":
		s.Empty, s.EmptyHost = steertxt.EmptyHost, steertxt.Name(last[0].host)
	default:
		s.Empty, s.EmptyAddrs = steertxt.EmptyAddress, []netip.Addr{last[0].addr}
	}
	z.sites.note(out)
	return out
}
