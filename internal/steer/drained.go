package steer

import (
	"net/netip"
	"strings"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
)

// DrainIndex indexes drains by zone and name. The cost of applying it depends on the program's
// size, not on the number of drains, which third parties may control.
type DrainIndex map[string]zoneDrains // by lower-case zone name, or "" for all zones

type zoneDrains struct {
	names map[string]drained
	addrs map[netip.Addr]drained
}

// drained is the combined effect of the drains on one name or unit.
type drained struct {
	named bool      // at least one drain exists
	now   bool      // a drain is in force
	turn  time.Time // when the drain state next changes, or zero for never
}

// IndexDrains indexes drains as of the given time.
func IndexDrains(list health.Drains, at time.Time) DrainIndex {
	type key struct{ zone, name string }
	same := map[key]health.Drains{}
	for _, d := range list {
		k := key{strings.ToLower(d.Zone), d.Name}
		same[k] = append(same[k], d)
	}
	x := DrainIndex{}
	for k, list := range same {
		z, ok := x[k.zone]
		if !ok {
			z = zoneDrains{map[string]drained{}, map[netip.Addr]drained{}}
			x[k.zone] = z
		}
		d := drained{true, list.Covers(list[0].Zone, k.name, at), list.NextTransition(at)}
		z.names[k.name] = d
		if a, err := netip.ParseAddr(k.name); err == nil {
			z.addrs[a] = z.addrs[a].and(d)
		}
	}
	return x
}

// and merges two drain states for the same site or node. If the drains overlap, the computed time
// of the next change may be too early, but never too late.
func (d drained) and(o drained) drained {
	turn := sooner(d.turn, o.turn)
	switch {
	case d.now && o.now && (d.turn.IsZero() || o.turn.IsZero()):
		turn = time.Time{}
	case d.now && (!o.now || d.turn.After(o.turn)):
		turn = d.turn
	case o.now:
		turn = o.turn
	}
	return drained{d.named || o.named, d.now || o.now, turn}
}

// concerns reports whether any drain might apply to a program's sites, nodes or addresses.
func (x DrainIndex) concerns(p *Program) bool {
	has := func(zone string) bool { _, ok := x[zone]; return ok }
	if len(x) == 0 || has("") || has(p.origin) {
		return len(x) > 0
	}
	for _, apex := range p.with {
		if has(strings.ToLower(wire.NameString(apex))) {
			return true
		}
	}
	return false
}

// eachDrained calls f for each unit that has drains. Draining an address drains all addresses of
// its node, whether or not the node has a name.
func (p *Program) eachDrained(x DrainIndex, f func(unit uint32, d drained)) {
	if !x.concerns(p) {
		return
	}
	call := func(unit uint32, d drained) {
		if d.named {
			f(unit, d)
		}
	}
	all, own := x[""], x[p.origin]
	for i := range p.Nodes {
		n := &p.Nodes[i]
		theirs := x[strings.ToLower(n.Zone)]
		d := all.names[n.Name].and(theirs.names[n.Name])
		for _, a := range n.Addrs {
			d = d.and(all.addrs[a]).and(own.addrs[a]).and(theirs.addrs[a])
		}
		call(p.NodeUnit(i), d)
	}
	for i := range p.Sites {
		s := &p.Sites[i]
		call(p.SiteUnit(i), all.names[s.Name].and(x[strings.ToLower(s.Zone)].names[s.Name]))
	}
	if len(all.addrs)+len(own.addrs) == 0 {
		return
	}
	for _, r := range p.rules.All {
		r.each(func(m *member) {
			if p.node(m) == nil {
				call(m.unit, all.addrs[m.addr].and(own.addrs[m.addr]))
			}
		})
	}
}

// Covered calls f for each site, node or address that a drain applies to, whether or not the drain
// is active.
func (p *Program) Covered(d *health.Drain, f func(unit uint32)) {
	p.eachDrained(IndexDrains(health.Drains{*d}, time.Time{}), func(unit uint32, _ drained) { f(unit) })
}

// DrainedBy returns LiveProgram.Drained and LiveProgram.Until for the given drains.
func (p *Program) DrainedBy(x DrainIndex) (set []uint64, until []int64) {
	turns := map[uint32]int64{}
	p.eachDrained(x, func(unit uint32, d drained) {
		if !d.turn.IsZero() {
			turns[unit] = d.turn.UnixMilli()
		}
		if !d.now {
			return
		}
		if set == nil {
			set = make([]uint64, (p.units+63)/64)
		}
		set[unit/64] |= 1 << (unit % 64)
	})
	return set, p.untils(turns)
}

// untils returns the time of each rule's next scheduled drain change, or nil if none is scheduled.
func (p *Program) untils(turns map[uint32]int64) (list []int64) {
	if len(turns) == 0 {
		return nil
	}
	some := false
	list = make([]int64, p.rules.Len())
	for i, r := range p.rules.All {
		list[i] = p.until(r, turns)
		some = some || list[i] != 0
	}
	if !some {
		return nil
	}
	return list
}

// until returns the time of the next drain change that affects a rule, or 0.
func (p *Program) until(r *Rule, units map[uint32]int64) (first int64) {
	sooner := func(unit uint32) {
		if t := units[unit]; t != 0 && (first == 0 || t < first) {
			first = t
		}
	}
	r.each(func(x *member) {
		if x.drained {
			return // already drained by drain=yes, so drain commands have no effect
		}
		sooner(x.unit)
		sooner(x.siteUnit)
	})
	for s, alias := range r.cnames {
		if at := r.sites[s]; alias != nil && !p.Sites[at].Drain {
			sooner(p.SiteUnit(at))
		}
	}
	return first
}
