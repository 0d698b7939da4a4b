package route53

import (
	"math"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

func isHost(m member) bool { return m.host != "" }

// hosts returns the outside hosts of a plan, sorted.
func (p *plan) hosts() (list []string) {
	for _, m := range slices.Concat(p.members(), p.last) {
		if isHost(m) {
			list = append(list, m.host)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// needsAlias reports whether the address sets of a name lead to outside hosts, but cannot become one CNAME.
// types lists all types of the name.
func (z *zone) needsAlias(name string, types []string) bool {
	var plans []*plan
	for _, typ := range types {
		k := key{name, typ}
		if (typ == "A" || typ == "AAAA") && slices.ContainsFunc(z.sets[k], func(r *record) bool { return r.AliasTarget != nil }) {
			plans = append(plans, z.planOf(k))
		}
	}
	return slices.ContainsFunc(plans, func(p *plan) bool { return p.hosts() != nil }) && (len(plans) < len(types) ||
		slices.ContainsFunc(plans, func(p *plan) bool {
			return !slices.EqualFunc(p.members(), plans[0].members(), member.same) ||
				slices.ContainsFunc(slices.Concat(p.members(), p.last), func(m member) bool { return !isHost(m) })
		}))
}

// flatten writes the address sets of a name as ALIAS records.
func (z *zone) flatten(keys []key) {
	s := migrate.Steered{Owner: []byte(keys[0].name), TTL: aliasTTL}
	first, last := z.planOf(keys[0]), z.planOf(keys[len(keys)-1])
	at := z.sets[keys[0]][0].at
	for _, k := range keys {
		if z.planOf(k).groups == nil {
			continue
		}
		p := z.policy(k, z.planOf(k))
		p.Flatten = true
		if len(keys) > 1 {
			typ, _ := zonefile.ParseType(k.typ)
			p.Steer.Types = []wire.Type{typ}
		}
		if p.Steer.Pick == steertxt.PickWeighted {
			z.Note(at, "Route 53 returns all addresses of the host that it draws; geodns returns one of them")
		}
		s.Policies, s.TTL = append(s.Policies, p), min(s.TTL, z.ttl(k, z.planOf(k)))
	}
	if !migrate.Flattens(s.Policies) {
		z.omit(z.sets[keys[0]][0], "%s leads to more hosts or addresses than ALIAS records can give (docs/alias.md)", keys[0])
		return
	}
	z.Note(at, "an alias of an outside host became an ALIAS, which has the IPv4 and IPv6 addresses that the primary name server gets")
	if !slices.Equal(first.hosts(), last.hosts()) {
		z.Differs(at, "%s points to other hosts than %s, but an ALIAS gives the addresses of both families", keys[0], keys[len(keys)-1])
	}
	z.out.Steer(s)
}

// steer writes the routed and alias sets of a name that has only addresses, or becomes a CNAME.
func (z *zone) steer(keys []key) {
	var list []migrate.Steered
	aliased := false
	for _, k := range keys {
		p := z.planOf(k)
		if p.groups == nil || aliased {
			continue
		}
		if aliased = k.typ != "CNAME" && p.hosts() != nil; aliased {
			z.Note(z.sets[k][0].at, "%s is an alias of a host outside the zone, and became a CNAME", k)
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
		if m := p.Groups[0].Members[0]; m.Host == "" && len(s.Policies) == 1 && z.sets[key{string(s.Owner), "A"}] != nil &&
			z.sets[key{string(s.Owner), "AAAA"}] != nil {
			p.Steer.Types = []wire.Type{wire.TypeA}
			if m.Addr.Is6() {
				p.Steer.Types[0] = wire.TypeAAAA
			}
		}
		z.out.Steer(s)
	}
}

// ttl returns the lowest TTL of a plan's records.
func (z *zone) ttl(k key, p *plan) uint32 {
	var list []uint32
	for _, m := range p.members() {
		ttl := min(m.from.TTL, wire.MaxTTL)
		if m.from.AliasTarget != nil {
			ttl = aliasTTL
		}
		list = append(list, ttl)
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
	s.Policy = map[routing]steertxt.Policy{
		failover: steertxt.PolicyFailover, geolocation: steertxt.PolicyNearest, latency: steertxt.PolicyNearest,
	}[p.routing]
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
			z.Differs(g.members[0].from.at, "%s has one limit for all its answers, so clients get only %d of these %d values",
				k, s.Answers, len(g.members))
		}
		to := migrate.Group{Name: g.name, At: g.at}
		if p.routing <= failover {
			to.Name = ""
		}
		for _, m := range g.members {
			to.Members = append(to.Members, migrate.Member{
				Addr: m.addr, Host: wire.Domain(m.host), Label: m.from.SetIdentifier, Weight: int(math.Ceil(m.weight*scale - 1e-9)),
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
		s.Empty, s.EmptyHost = steertxt.EmptyHost, wire.Domain(last[0].host)
	default:
		s.Empty, s.EmptyAddrs = steertxt.EmptyAddress, []netip.Addr{last[0].addr}
	}
	z.sites.note(out)
	return out
}
