package overview

import (
	"net/netip"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Only a _node record says which IPv4 and IPv6 addresses are one machine. Without it, a drain by address
// leaves the machine's other address in service, and we can only name the addresses that it might be.

// OtherFamily lists the addresses that stay in service during a drain, and may be on the drained machine or at the drained site.
type OtherFamily struct {
	names []string
	addrs []netip.Addr
	// unsteered is set if no drain could remove one of them.
	unsteered bool
	// guessed is set unless _node records list them all.
	guessed bool
	// siteless is set for the drain of a site, because the addresses are in no site.
	siteless bool
}

// OtherFamilyOf examines a drain for all names, which may be only planned. It also counts the drains in alongside
// that are active when d starts.
func OtherFamilyOf(snap *snapshot.Snapshot, d health.Drain, alongside health.Drains) (o OtherFamily) {
	together := steer.IndexDrains(append(slices.Clone(alongside), d), d.From)
	for z := range snap.Zones.Each {
		if z.Zone == nil || z.Steering == nil {
			continue
		}
		covered := map[uint32]bool{}
		z.Steering.Covered(&d, func(unit uint32) { covered[unit] = true })
		if len(covered) == 0 {
			continue
		}
		p := pairing{Inputs: &steer.Inputs{LiveProgram: z.Steering, Verdicts: snap.Verdicts}, covered: covered, found: &o}
		p.planned, _ = z.Steering.DrainedBy(together)
		for _, r := range p.Rules() {
			if r.Kind() == steer.Addresses {
				p.examine(r, wire.TypeA, wire.TypeAAAA)
				p.examine(r, wire.TypeAAAA, wire.TypeA)
				p.examineSite(r)
			}
		}
	}
	o.names = sortedSet(o.names)
	slices.SortFunc(o.addrs, netip.Addr.Compare)
	o.addrs = slices.Compact(o.addrs)
	return o
}

// Note returns the warning for geodns drain, or "" if there are no such addresses.
func (o *OtherFamily) Note() string {
	if o.addrs == nil {
		return ""
	}
	return o.fact() + "; " + o.remedy()
}

// text is Note in sentences.
func (o *OtherFamily) text() string {
	if o.addrs == nil {
		return ""
	}
	return o.fact() + ". " + sentence(o.remedy())
}

func (o *OtherFamily) fact() string {
	text := clause(o.names, "also has ", "also have ")
	if o.siteless {
		return text + humanize.List(lists.Strings(o.addrs), humanize.MaxListed) + " outside all sites"
	}
	return text + join(o.addrs)
}

func (o *OtherFamily) note(owner []byte, addrs []netip.Addr, unsteered bool) {
	o.names = append(o.names, short(wire.NameString(owner)))
	o.addrs = append(o.addrs, addrs...)
	o.unsteered = o.unsteered || unsteered
}

func (o *OtherFamily) remedy() string {
	var condition string
	switch {
	case o.siteless:
		return o.siteRemedy()
	case !o.guessed:
	case len(o.addrs) == 1:
		condition = "if the machine has that address, "
	default:
		condition = "if the machine has one of these addresses, "
	}
	if o.unsteered {
		return condition + "steer both A and AAAA records, so that you can drain it too"
	}
	return condition + "drain it too, or list each machine's addresses in a _node record"
}

// pairing compares the two address families of one zone's names.
type pairing struct {
	*steer.Inputs
	covered map[uint32]bool // the units of the drain in question
	planned []uint64        // like LiveProgram.Drained, once that drain has begun
	found   *OtherFamily
}

// examine notes a name's addresses of type other that may be on the machine of a covered record of type t.
func (p *pairing) examine(r *steer.Rule, t, other wire.Type) {
	own := p.Members(r, t)
	i := slices.IndexFunc(own, p.covers)
	if i < 0 {
		return
	}
	others := p.membersAt(r.Owner, other)
	if slices.ContainsFunc(others, p.covers) {
		return // the drain is of a node with both families
	}
	owner := slices.Concat(r.Owner, p.Zone().Apex())
	addrs := p.undrained(&own[i], own, others)
	if others == nil {
		addrs = p.unsteered(&own[i], owner, other)
	}
	if addrs != nil {
		p.found.note(owner, addrs, others == nil)
		p.found.guessed = p.found.guessed || !hasBothFamilies(&own[i])
	}
}

// membersAt returns a name's steered addresses of one type.
func (p *pairing) membersAt(owner []byte, t wire.Type) (list []steer.Member) {
	for r := range p.RulesAt(owner) {
		if r.Kind() == steer.Addresses {
			list = append(list, p.Members(r, t)...)
		}
	}
	return list
}

// undrained returns the addresses in others that may be on the machine of x, which is one of own. It
// returns none once the operator has drained as many machines in others as in own.
func (p *pairing) undrained(x *steer.Member, own, others []steer.Member) (addrs []netip.Addr) {
	var partners []steer.Member
	for _, y := range others {
		switch {
		case !mayPair(x, &y):
		case p.drained(&y):
			partners = append(partners, y)
		case !declared(&y) && !y.Stray():
			addrs = append(addrs, y.Addr)
		}
	}
	// A drained partner can belong to another machine that is drained.
	claimants := where(own, func(y steer.Member) bool {
		return p.drained(&y) && slices.ContainsFunc(partners, func(partner steer.Member) bool { return mayPair(&y, &partner) })
	})
	if len(partners) > 0 && machines(partners) >= machines(claimants) {
		return nil
	}
	return addrs
}

// unsteered returns a name's addresses of a type without a policy that are, or may be, on the machine of x.
// It ignores their sites and other nodes, because a program has only those that its policies use.
func (p *pairing) unsteered(x *steer.Member, owner []byte, t wire.Type) (addrs []netip.Addr) {
	for data := range wire.Records(p.Zone().Set(owner, t).Records) {
		a, _ := netip.AddrFromSlice(data)
		if !hasBothFamilies(x) || slices.Contains(x.Node.Addrs, a) {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

func (p *pairing) covers(x steer.Member) bool { return p.covered[x.Unit] || p.covered[x.Own] }

func (p *pairing) drained(x *steer.Member) bool {
	planned := func(unit uint32) bool { return int(unit/64) < len(p.planned) && p.planned[unit/64]&(1<<(unit%64)) != 0 }
	return x.Drainer() != steer.NotDrained || planned(x.Unit) || planned(x.Own)
}

// mayPair reports whether two records of different families could belong to one machine, given the zone's sites and nodes.
func mayPair(x, y *steer.Member) bool {
	atOtherSites := x.Site != nil && y.Site != nil && x.SiteIndex != y.SiteIndex
	ofOtherTargets := fromAliasTarget(x) && fromAliasTarget(y) && x.Unit != y.Unit
	return !atOtherSites && !ofOtherTargets && !hasBothFamilies(x) && !hasBothFamilies(y)
}

// fromAliasTarget reports whether an address comes from the target of an ALIAS. Those are drained one by one, although
// they have a node.
func fromAliasTarget(x *steer.Member) bool { return x.Node != nil && x.Node.Target != "" }

// declared reports whether a _node record lists the address.
func declared(x *steer.Member) bool { return x.Node != nil && !fromAliasTarget(x) }

func hasBothFamilies(x *steer.Member) bool {
	return declared(x) && slices.ContainsFunc(x.Node.Addrs, netip.Addr.Is4) && slices.ContainsFunc(x.Node.Addrs, netip.Addr.Is6)
}

// machines counts records of one family. Those of one _node record count once.
func machines(list []steer.Member) int {
	units := map[uint32]bool{}
	for _, x := range list {
		if declared(&x) {
			units[x.Unit] = true
		} else {
			units[x.Own] = true
		}
	}
	return len(units)
}
