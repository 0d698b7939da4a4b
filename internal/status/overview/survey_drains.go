package overview

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/health"
)

// drainList knows the drains, and what they cover.
type drainList struct {
	*topology
	// list lacks the copies that a secondary gets for each further zone.
	list        []control.Drain
	otherFamily map[drainTarget]*OtherFamily // caches missedAddresses
}

func listDrains(tp *topology) drainList {
	dl := drainList{topology: tp, otherFamily: map[drainTarget]*OtherFamily{}}
	seen := map[control.Drain]bool{}
	for _, d := range tp.Status.Nodes.Drains {
		key := d
		if d.Primary {
			key.Zone = ""
		}
		if !seen[key] {
			dl.list, seen[key] = append(dl.list, d), true
		}
	}
	return dl
}

// zoneFlag returns the --zone for commands about a drain. A transferred drain always has a zone, even
// if the primary's command had none.
func (dl *drainList) zoneFlag(d *control.Drain) string {
	if d.AllZones || (d.Primary && len(dl.byLabel[d.Name]) < 2) {
		return ""
	}
	return d.Zone
}

// zoneToExtend is like zoneFlag, for the command that extends a drain. Without its zone, that command would begin a new drain.
func (dl *drainList) zoneToExtend(d *control.Drain) string {
	inOtherZone := func(o control.Drain) bool {
		return o.Primary && o.Name == d.Name && o.Until.Equal(d.Until) && o.Zone != d.Zone
	}
	if d.AllZones || slices.ContainsFunc(dl.Status.Nodes.Drains, inOtherZone) {
		return dl.zoneFlag(d)
	}
	return d.Zone
}

// inForce returns the active drains. Overlapping ones of the same thing count as the one that ends last,
// with the earliest start.
func (dl *drainList) inForce() (list []control.Drain) {
	at := map[control.Drain]int{}
	for _, d := range where(dl.list, func(d control.Drain) bool { return d.Active }) {
		if dl.preferShared(&d) != &d {
			continue
		}
		key := control.Drain{Name: d.Name, Zone: dl.zoneFlag(&d), Owner: d.Owner, Primary: d.Primary, Isolated: d.Isolated}
		i, seen := at[key]
		if !seen {
			at[key], list = len(list), append(list, d)
			continue
		}
		from := slices.MinFunc([]time.Time{list[i].From, d.From}, time.Time.Compare)
		if until := list[i].Until; !until.IsZero() && (d.Until.IsZero() || d.Until.After(until)) {
			list[i] = d
		}
		list[i].From = from
	}
	return list
}

// preferShared returns the drain by which this primary has applied a local drain to all servers, or else d.
func (dl *drainList) preferShared(d *control.Drain) *control.Drain {
	if !d.Local || dl.Status.Role == nil || dl.Status.Role.Primary != dl.Status.Role.Self {
		return d
	}
	for i := range dl.list {
		o := &dl.list[i]
		coversIt := o.Name == d.Name && o.Owner == d.Owner && (o.Zone == "" || o.Zone == d.Zone)
		if o.Active && !o.Local && !o.Primary && coversIt {
			return o
		}
	}
	return d
}

// mayBeUnavailable reports whether what a drain names may be in a zone that is not being served.
func (dl *drainList) mayBeUnavailable(d *control.Drain) bool {
	return len(dl.unavailable) > 0 && (d.Zone == "" || slices.Contains(dl.unavailable, d.Zone))
}

// underMaintenance reports whether a whole site is drained until a set time. Its machines may then stop and start in any
// order. A drain without an end could hide the loss of a name server permanently.
func (dl *drainList) underMaintenance(label string) bool {
	return slices.ContainsFunc(dl.list, func(d control.Drain) bool {
		wholeSite := d.Name == label && d.Owner == "" && dl.zoneFlag(&d) == ""
		return wholeSite && d.Active && !d.Until.IsZero()
	})
}

// drained returns what a drain covers.
func (dl *drainList) drained(d *control.Drain) ([]*node, []*site) {
	nodes := where(dl.nodes, func(n *node) bool { return n.coveredBy(d) })
	// If the host's own addresses are steered, the host can stay in a pool without the drained one.
	if slices.ContainsFunc(nodes, func(n *node) bool { return n.host == "" }) {
		nodes = where(nodes, func(n *node) bool { return n.drained || !n.hostHas(d) })
	}
	return nodes, where(dl.byLabel[d.Name], func(x *site) bool { return x.coveredBy(d) })
}

// findKeepingOut returns the active drains of a whole site. If all its nodes are drained, it adds their drains.
func (dl *drainList) findKeepingOut(x *site) []control.Drain {
	return where(dl.list, func(d control.Drain) bool {
		ofWholeSite := d.Owner == "" && x.coveredBy(&d)
		ofNodes := x.Health == control.HealthDrained && slices.ContainsFunc(x.nodes, func(n *node) bool { return n.coveredBy(&d) })
		return d.Active && (ofWholeSite || ofNodes)
	})
}

// missedAddresses returns the addresses that a drain for all names may have missed.
func (dl *drainList) missedAddresses(d *control.Drain) *OtherFamily {
	scope := drainTarget{name: d.Name, zone: dl.zoneFlag(d)}
	if dl.otherFamily[scope] == nil {
		dl.otherFamily[scope] = new(OtherFamilyOf(dl.Snapshot, health.Drain{Name: scope.name, Zone: scope.zone, From: d.From}, nil))
	}
	return dl.otherFamily[scope]
}

// markRetired sets Drain.Retired in the status, so that its list of drains agrees with the incidents.
func (dl *drainList) markRetired(target drainTarget) {
	for i := range dl.Status.Nodes.Drains {
		if d := &dl.Status.Nodes.Drains[i]; targetOf(d) == target {
			d.Retired = true
		}
	}
}

func (x *site) coveredBy(d *control.Drain) bool {
	return d.Name == x.Label && (d.Zone == "" || x.zones[d.Zone])
}

func (n *name) coveredBy(d *control.Drain) bool { return d.Owner == "" || short(d.Owner) == n.Name }

func (n *node) coveredBy(d *control.Drain) bool {
	if !slices.ContainsFunc(n.names, func(of *name) bool { return of.coveredBy(d) }) {
		return false
	}
	if n.site.coveredBy(d) {
		return true
	}
	if d.Name != n.Name && !slices.Contains(n.Addresses, d.Name) && !n.hostHas(d) {
		return false
	}
	return d.Zone == "" || slices.Contains(n.zones, d.Zone) ||
		slices.ContainsFunc(n.names, func(of *name) bool { return of.zone == d.Zone })
}

// hostHas reports whether a drain names an address of the node's host.
func (n *node) hostHas(d *control.Drain) bool {
	return slices.ContainsFunc(n.hostAddrs, func(a netip.Addr) bool { return a.String() == d.Name })
}

// withDrainedAddress adds the address by which a host was drained, because other names may point to it too.
func withDrainedAddress(d *control.Drain, nodes []*node) []*node {
	if !slices.ContainsFunc(nodes, func(n *node) bool { return n.hostHas(d) }) {
		return nodes
	}
	a, _ := netip.ParseAddr(d.Name)
	return append(slices.Clip(nodes), &node{addrs: []netip.Addr{a}})
}

// drainTarget is what a drain names.
type drainTarget struct{ name, zone, owner string }

func targetOf(d *control.Drain) drainTarget { return drainTarget{d.Name, d.Zone, d.Owner} }

// coverage is what a drain kept out of the answers, and the steered names that used it.
type coverage struct {
	addrs        map[netip.Addr]bool
	hosts, names map[string]bool
}

// coverages remembers what each drain covered when it last matched. It is not stored.
type coverages struct {
	mu   sync.Mutex
	last map[drainTarget]*coverage
}

// update returns the coverage of each drain, if it is known, and forgets all other drains.
func (c *coverages) update(s *survey, drains []control.Drain) map[drainTarget]*coverage {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := map[drainTarget]*coverage{}
	for _, d := range drains {
		key := targetOf(&d)
		next[key] = c.last[key]
		if nodes, _ := s.drains.drained(&d); len(nodes) > 0 {
			next[key] = coverageOf(nodes)
		}
	}
	c.last = next
	return next
}

func coverageOf(nodes []*node) *coverage {
	return &coverage{
		addrs: setOf(gather(nodes, func(n *node) []netip.Addr { return slices.Concat(n.addrs, n.hostAddrs) })),
		hosts: hostsAmong(nodes),
		names: setOf(lists.Strings(namesUsing(nodes))),
	}
}
