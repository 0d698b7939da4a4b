package steer

import (
	"slices"

	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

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

// UnwatchedHosts returns the PoolHosts that no check looks up by name, so that none fails for lack of an address.
// The result says nothing about a host that has an address in the zone.
func (p *Program) UnwatchedHosts(r *Rule) (hosts [][]byte) {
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
