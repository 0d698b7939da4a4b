package steer

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
)

// Member is a read-only view of one record of a rule, or of an address of the host in such a record.
// Its methods give its state under the Inputs that it came from.
type Member struct {
	// Addr is the address. Host is set instead for the host of a CNAME, and for an MX or SRV target.
	Addr netip.Addr
	Host string
	// Node and Site are nil unless the member has one. SiteIndex is the site's index in Program.Sites,
	// or -1. SiteID is its number in the rule, if the rule chooses between sites by this member.
	Node      *Node
	Site      *Site
	SiteIndex int
	SiteID    SiteID
	// Unit is the bit in LiveProgram.Drained of the member's node, or else of the member. Own is the member's.
	Unit, Own uint32
	// Targets holds the member's own local slots: see Quorums.
	Targets []uint32
	// Priority is that of an MX or SRV record. Weight is the relative weight with pick=weighted.
	Priority uint16
	Weight   uint64
	// Foreign is set for an MX or SRV target without addresses in this zone or the with= zone. It counts as live.
	Foreign bool

	in     *Inputs
	rule   *Rule
	member *member
	// index is the position in the RRset, or -1 for a host's address. family may be ofTargets.
	index, family int
}

// Members returns the rule's records of a type, in RRset order. It returns nil for other types.
func (in *Inputs) Members(r *Rule, t wire.Type) []Member { return in.fillMembers([]Member{}, r, t) }

// LendMembers is like Inputs.Members, but its next call overwrites the result. Clear the result after use, so that
// an idle Chooser keeps no old zone in memory.
func (c *Chooser) LendMembers(in *Inputs, r *Rule, t wire.Type) []Member {
	c.lent = in.fillMembers(c.lent, r, t)
	return c.lent
}

// fillMembers returns the rule's records of a type, in spare if that has room.
func (in *Inputs) fillMembers(spare []Member, r *Rule, t wire.Type) []Member {
	reserve := func(n int) []Member { return slices.Grow(spare[:0], n)[:n] }
	if !r.Steers(t) {
		return nil
	}
	if f, ok := familyFor(r, t); ok {
		list := reserve(len(r.family[f].members))
		for i := range list {
			list[i] = in.Member(r, f, i)
		}
		return list
	}
	list := reserve(len(r.hosts))
	for i := range r.hosts {
		h := &r.hosts[i]
		list[i] = in.view(r, &h.member)
		list[i].index = i
		list[i].family = ofTargets
		list[i].Priority = h.priority
		list[i].Foreign = h.foreign()
	}
	return list
}

// Member returns record i of a rule's addresses of one family, or of its hosts in family V4.
func (in *Inputs) Member(r *Rule, f Family, i int) Member {
	view := in.view(r, &r.family[f].members[i])
	view.index = i
	view.family = int(f)
	if weights := r.family[f].weights; weights != nil {
		view.Weight = weights[i]
	}
	return view
}

func (in *Inputs) view(r *Rule, x *member) Member {
	view := Member{
		Addr: x.addr, Node: in.node(x), SiteIndex: -1, SiteID: x.site, Unit: x.unit, Own: x.own,
		Targets: x.targets, in: in, rule: r, member: x, index: -1,
	}
	if x.alias != nil {
		view.Host = x.alias.name
	}
	if x.siteUnit != noUnit {
		view.SiteIndex = int(x.siteUnit) - len(in.Nodes)
		view.Site = &in.Sites[view.SiteIndex]
	}
	return view
}

// AllMembers returns the rule's records of all types, and the addresses of their hosts.
func (in *Inputs) AllMembers(r *Rule) (list []Member) {
	for _, t := range r.TypeList() {
		for _, x := range in.Members(r, t) {
			list = append(append(list, x), x.Addresses()...)
		}
	}
	return list
}

// Name returns the member's address or host.
func (x *Member) Name() string { return Target{Addr: x.Addr, Host: x.Host}.Name() }

// SiteName returns the label of the member's site, or "".
func (x *Member) SiteName() string {
	if x.Site == nil {
		return ""
	}
	return x.Site.Name
}

// NodeName returns the label of the member's node, or "".
func (x *Member) NodeName() string {
	if x.Node == nil {
		return ""
	}
	return x.Node.Name
}

// WireHost returns Host in wire form, or nil.
func (x *Member) WireHost() []byte {
	if x.member.alias == nil {
		return nil
	}
	return x.member.alias.wireName()
}

// IsBorrowed reports whether the member is an address of a host in its policy's with= zone.
func (x *Member) IsBorrowed() bool { return x.member.borrowed }

// Addresses returns the addresses of the member's host that decide its health.
func (x *Member) Addresses() (list []Member) {
	addresses := x.member.addresses()
	for i := range addresses {
		list = append(list, x.in.view(x.rule, &addresses[i]))
	}
	return list
}

// Quorums yields groups of the member's own targets, which have one check each, and how many of the
// group must be live for the member to be.
func (x *Member) Quorums(yield func(targets []uint32, need int) bool) {
	for q := range x.member.quorums() {
		if !yield(x.member.quorum(q, Normal)) {
			return
		}
	}
}

// At returns whether the member may be returned at a fallback stage.
func (x *Member) At(stage Stage) Eligibility { return x.rule.eligible(x.in, x.member, stage) }

// Health is like At(Normal), but ignores drains.
func (x *Member) Health() Eligibility {
	if x.in.Slots == nil {
		return Eligible
	}
	return x.rule.live(x.in, x.member, Normal)
}

// Drainer is the source of a drain.
type Drainer uint8

// Values of Drainer. If several apply, the first one counts.
const (
	NotDrained Drainer = iota
	DrainedInZone
	DrainedByCommand
	DrainedByAgent
)

// Drainer returns what has drained the member.
func (x *Member) Drainer() Drainer {
	inZone := func(a member) bool { return a.drained }
	switch {
	case x.At(Normal) != Drained:
		return NotDrained
	case x.member.drained, slices.ContainsFunc(x.member.addresses(), inZone):
		return DrainedInZone
	case !x.member.commanded(x.in.Drained) && x.in.Slots != nil && x.in.drainedByAgent(x.member):
		return DrainedByAgent
	}
	return DrainedByCommand
}

// Kept reports whether the record was among the last live ones (empty=hold).
func (x *Member) Kept() bool { return x.index >= 0 && x.in.wasLive(x.rule, x.family, x.index) }

// Step returns the index of the first failover step that has the record, or -1.
func (x *Member) Step() int {
	if x.index < 0 {
		return -1
	}
	return slices.IndexFunc(x.rule.steps, x.isIn)
}

// IsInActiveStep reports whether the active step of a failover has the record. Several steps can have it.
func (x *Member) IsInActiveStep() bool { return x.IsInStep(x.rule.active(x.in)) }

// IsInStep reports whether the failover step with that index has the record.
func (x *Member) IsInStep(step int) bool {
	return step >= 0 && x.index >= 0 && x.isIn(x.rule.steps[step])
}

func (x *Member) isIn(s step) bool {
	return (s.site != NoSite && s.site == x.SiteID) || s.record[x.family] == x.index || slices.ContainsFunc(s.parts, x.isIn)
}

// Stray reports whether the record is never returned, because it is in no step of a failover.
func (x *Member) Stray() bool { return x.rule.FailsOver() && x.index >= 0 && x.Step() < 0 }

// each calls f for every member of a rule, including the addresses of its hosts and of MX and SRV
// targets.
func (r *Rule) each(f func(*member)) {
	for i := range r.family {
		for j := range r.family[i].members {
			x := &r.family[i].members[j]
			f(x)
			x.eachAddress(f)
		}
	}
	for i := range r.hosts {
		r.hosts[i].eachAddress(f)
	}
}

// EachTargetAt calls f with the local slots of the members at the sites that are marked, by index in Sites. The
// addresses of a member's host count too, unless they have a site of their own.
func (p *Program) EachTargetAt(sites []bool, f func(local uint32)) {
	visit := func(x *member) {
		if x.siteUnit == noUnit || !sites[int(x.siteUnit)-len(p.Nodes)] {
			return
		}
		for _, local := range x.targets {
			f(local)
		}
		addresses := x.addresses()
		for i := range addresses {
			if a := &addresses[i]; a.siteUnit == noUnit {
				for _, local := range a.targets {
					f(local)
				}
			}
		}
	}
	for _, r := range p.rules.All {
		r.each(visit)
	}
}
