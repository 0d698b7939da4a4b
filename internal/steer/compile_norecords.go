package steer

import (
	"iter"
	"net/netip"
	"slices"

	"geodns/internal/base/lists"
	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/ranking"
)

// Tools split one change into several updates, so a policy may be vacant: its records are gone, or not
// there yet. It then has no rule among Program.Rules, and only its empty= applies.

// vacantTTL is the TTL of a vacant policy's answers unless it has ttl=. The records usually return
// within seconds.
const vacantTTL = 5

// mayBeVacant reports whether missing records are only a warning.
func (o *Options) mayBeVacant() bool { return o.Dynamic || o.Lenient }

// absent reports a policy whose name does not exist.
func (c *compiler) absent(s *steering, owner []byte) {
	spec := &c.parse(s.data).spec
	remedy := "add A or AAAA records, or remove this record"
	aliases := len(spec.Pool)+len(spec.CNAMEs) > 0
	if aliases {
		remedy = "add an ordinary CNAME record that points to one of the hosts, or remove this record"
	}
	if string(owner) == "\x01@"+string(c.z.Apex()) { // "@" means the apex only if it stands alone
		remedy = "to steer the apex, write _steer in place of @._steer"
	}
	b := &ruleBuilder{compiler: c, s: s, spec: spec, local: map[int]SiteID{}, firstProblem: len(c.problems)}
	text := "cannot steer " + wire.NameString(owner) + ": the name does not exist"
	c.problem(RuleNoRecords, s.name, s.data, 0, text, remedy, c.o.mayBeVacant())
	if c.noteVacancy(s) && b.scope() {
		b.begin().aliases = aliases
		b.checkIDs()
		b.keepLastResort()
	}
}

// vacant reports a policy whose name lacks the records to choose from.
func (b *ruleBuilder) vacant(tag, text, remedy string) (accepted bool) {
	b.problem(RuleNoRecords, tag, text, remedy, b.o.mayBeVacant())
	return b.noteVacancy(b.s)
}

// noteVacancy keeps the last problem for the status, and reports whether the policy may be vacant.
func (c *compiler) noteVacancy(s *steering) bool {
	c.irregular = true // Revise does not maintain vacancies
	if c.o.mayBeVacant() && len(c.problems) > 0 {
		c.p.vacancies = append(c.p.vacancies, c.problems[len(c.problems)-1])
		c.noteGaps(s)
	}
	return c.o.mayBeVacant()
}

// keepLastResort keeps b.rule, which has no members, if its empty= gives an answer without any.
func (b *ruleBuilder) keepLastResort() {
	r := b.rule
	types := b.spec.Types
	b.last()
	if b.errors > 0 || b.p.Revised() {
		return // the policy is withdrawn, or the zone is compiled again
	}
	if r.Spec.Empty != steertxt.EmptyNone && r.Spec.Empty != steertxt.EmptyHost && len(r.Spec.EmptyAddrs) == 0 {
		return
	}
	r.family[V4].present = types == nil || slices.Contains(types, wire.TypeA)
	r.family[V6].present = !r.aliases && (types == nil || slices.Contains(types, wire.TypeAAAA))
	if b.p.vacant.slots.Len() == 0 {
		b.p.vacant = newIndex(len(b.steers))
	}
	b.p.vacant.add(b.z.Hash(r.Owner), r)
}

// awaits reports whether a name in order= is a node or an address whose record may be missing. A
// secondary prefers the last good policy to one in which no entry has a record.
func (b *ruleBuilder) awaits(what string) bool {
	if _, err := netip.ParseAddr(what); err != nil && b.names.node(what) == nil {
		return false
	}
	answered := func(name string) bool { _, ok := b.find(name); return ok }
	if b.o.Dynamic {
		return true
	}
	return b.o.Lenient && slices.ContainsFunc(ranking.SitesIn(b.spec.Order), answered)
}

// Vacancies returns a warning for each policy that has no records to choose from.
func (p *Program) Vacancies() []Problem { return p.vacancies }

// HasVacant reports whether Vacant can find anything. In a signed zone it can't: there is no proof for
// records that the zone lacks.
func (p *Program) HasVacant() bool { return p.vacant.slots.Len() > 0 && p.Signatures == nil }

// Vacant returns the vacant policy whose empty= answers for a name, preferably one that steers type t.
// It may only be used for Steers, Last and VacantSet.
func (p *Program) Vacant(rel []byte, t wire.Type) *Rule {
	first := p.vacant.find(p.zone.Hash(rel), rel)
	for r := first; r != nil; r = r.next {
		if r.Steers(t) {
			return r
		}
	}
	return first
}

// VacantRules yields the policies that Vacant can return.
func (p *Program) VacantRules(yield func(*Rule) bool) {
	for i := 0; p.HasVacant() && i < p.vacant.slots.Len(); i++ {
		for r := p.vacant.slots.At(i).rule; r != nil; r = r.next {
			if !yield(r) {
				return
			}
		}
	}
}

// VacantAt yields the policies of VacantRules for an owner, which is relative to the apex.
func (p *Program) VacantAt(owner []byte) iter.Seq[*Rule] {
	if !p.HasVacant() {
		return func(func(*Rule) bool) {}
	}
	return p.vacant.all(p.zone.Hash(owner), owner)
}

// VacantSet returns an RRset without records that has the TTL of a vacant policy's answers.
func (r *Rule) VacantSet(t wire.Type) zone.RRset {
	if r.Spec.TTLHigh > 0 {
		return zone.RRset{Type: t, TTL: r.Spec.TTLLow}
	}
	return zone.RRset{Type: t, TTL: vacantTTL}
}

// Gap is a kind of record that a policy steers, and that its name lacks altogether.
type Gap struct {
	// Owner is relative to the apex.
	Owner []byte
	// Type is a result of GapType.
	Type wire.Type
}

// GapType returns MX or SRV for those types, and A for the others, which all lead clients to an address.
func GapType(t wire.Type) wire.Type {
	if t == wire.TypeMX || t == wire.TypeSRV {
		return t
	}
	return wire.TypeA
}

// Gaps lists what the vacant policies lack, and may repeat an entry. A zone does not show whether it ever had those records.
func (p *Program) Gaps() []Gap { return p.gaps }

// noteGaps adds to Program.gaps what the name of a vacant policy lacks.
func (c *compiler) noteGaps(s *steering) {
	node, exists := c.z.Find(slices.Concat(s.owner, c.z.Apex()))
	for _, t := range c.typesOf(s.data) {
		t = GapType(t)
		if exists {
			_, has := node.Set(t)
			hasOtherAddress := t == wire.TypeA && (node.HasCNAME() || node.Addresses() != nil)
			if has || hasOtherAddress {
				continue
			}
		}
		c.p.gaps = append(c.p.gaps, Gap{s.owner, t})
	}
}

// EmptiedAliases lists the aliases, relative to the apex, whose targets on this server have lost all their addresses.
func (p *Program) EmptiedAliases() [][]byte { return p.emptied }

// noteEmptied adds an owner to Program.emptied if it belongs there. A host that never had an address is pending.
func (c *compiler) noteEmptied(owner []byte) {
	found, _ := aliases.Notes(c.p.zone, owner)
	mayAnswer := slices.ContainsFunc(found, func(f steertxt.Found) bool { return f.Outside || f.Addrs != nil })
	hadAddress := slices.ContainsFunc(found, func(f steertxt.Found) bool { return !f.Pending })
	if hadAddress && !mayAnswer {
		c.p.emptied = append(c.p.emptied, owner)
	}
}

// PoolHosts returns the hosts in pool= or cname=, in wire form. It returns nil for other policies.
func (r *Rule) PoolHosts() (hosts [][]byte) {
	for i := 0; r.aliases && i < len(r.family[V4].members); i++ {
		hosts = append(hosts, r.family[V4].members[i].alias.wireName())
	}
	return hosts
}

// ListEmptyHosts returns the PoolHosts that have no address, and get clients all the same.
func (p *Program) ListEmptyHosts(r *Rule, lacksAddress func(host []byte) bool) [][]byte {
	hosts := r.PoolHosts()
	if empty := lists.Filter(hosts, lacksAddress); len(empty) == len(hosts) {
		return empty
	}
	return lists.Filter(p.listUnwatchedHosts(r), lacksAddress) // a health check takes the others out of the answers
}

// listUnwatchedHosts returns the PoolHosts that no check looks up by name, so that none fails for lack of an address.
// The result says nothing about a host that has an address in the zone.
func (p *Program) listUnwatchedHosts(r *Rule) (hosts [][]byte) {
	needsAddress := func(local uint32) bool {
		t := &p.Targets[local]
		return t.Host != "" && !p.Checks[t.Check].Type.ReportsState()
	}
	for i, host := range r.PoolHosts() {
		if !slices.ContainsFunc(r.family[V4].members[i].targets, needsAddress) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}
