package moves

import (
	"slices"
	"sync"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Version is all zones before or after a change. It is not safe for concurrent use.
type Version struct {
	snapshot snapshot.Snapshot
	statesOf func(apex wire.Domain) []*steer.RuleState
	routers  map[*steer.Program]*steer.Router
	chooser  func() *steer.Chooser
	// switched lists the manual failovers that have left their first choice, by their standbys. It is nil until needed.
	switched map[steer.Destination][]route
}

// NewVersion returns a Version whose failovers inherit their active choices from statesOf.
func NewVersion(zones *snapshot.Table, statesOf func(apex wire.Domain) []*steer.RuleState) *Version {
	return &Version{
		snapshot: snapshot.Snapshot{Zones: zones}, statesOf: statesOf, routers: map[*steer.Program]*steer.Router{},
		chooser: sync.OnceValue(steer.NewChooser),
	}
}

// Zone returns the zone at an apex, or nil.
func (v *Version) Zone(apex wire.Domain) *snapshot.Served { return v.snapshot.Zones.Named(apex) }

// LeadsToAddress reports whether a name has an address in these zones, itself or through its CNAMEs.
func (v *Version) LeadsToAddress(name []byte) bool {
	found, _, _ := v.snapshot.HostAddresses(name)
	return len(found[0])+len(found[1]) > 0
}

// route is where the clients of a name end up. Hosts are replaced by their addresses, as far as those are known.
type route struct {
	steer.Route
	// owner is the name at the end of the CNAMEs, in the zone apex. order is nil unless that name has a failover.
	owner                 string
	apex                  wire.Domain
	order                 []string
	manual, hasLastResort bool
}

// routes has one route for each address family.
type routes [2]route

// pickModel returns the route that the clients of a family should keep. Without an address of their own, they have used the other family.
func (both routes) pickModel(f int) route {
	if both[f].Given == nil && both[f].order == nil {
		return both[1-f]
	}
	return both[f]
}

func (v *Version) followBoth(name string) routes {
	return routes{steer.V4: v.follow(name, steer.V4), steer.V6: v.follow(name, steer.V6)}
}

// follow returns the route of a name, which is empty if it is unknown.
func (v *Version) follow(owner string, f steer.Family) route {
	var name wire.Name
	for hops := 0; hops <= steer.ResolverAliases && name.Set([]byte(owner)); hops++ {
		s, _ := v.snapshot.Zones.Find(&name, false)
		if s == nil || s.Zone == nil {
			return route{Route: steer.Route{Given: []steer.Destination{{Host: owner}}}}
		}
		m := s.Zone.Lookup(&name)
		exists := m.Kind == zone.Exact
		if m.Kind == zone.Missing && hops > 0 { // a name that is added or deleted has not moved from or to a wildcard
			m.Node, exists = s.Zone.Wildcard(&m)
		}
		if !exists {
			break
		}
		to := v.readNode(s, m.Node, f)
		to.owner = owner
		to.apex = s.Domain()
		if target, ok := findFollowed(s, m.Node.Rel(), f); ok {
			owner = string(target)
			continue
		}
		alias, isAlias := m.Node.Set(wire.TypeCNAME)
		if !isAlias || to.Given != nil {
			return to
		}
		owner = string(wire.AppendLower(nil, alias.First()))
	}
	return route{}
}

// findFollowed returns the steered name whose active choice an ALIAS has, as a CNAME would.
func findFollowed(s *snapshot.Served, owner []byte, f steer.Family) (target wire.Domain, ok bool) {
	r := findRule(s.Program(), owner, f)
	if r == nil || !r.FailsOver() {
		return "", false
	}
	target, _ = r.Leader()
	return target, target != ""
}

// readNode returns the route of a node, without its ordinary CNAME.
func (v *Version) readNode(s *snapshot.Served, node zone.Node, f steer.Family) (to route) {
	p := s.Program()
	r := findRule(p, node.Rel(), f)
	switch {
	case r == nil:
		for _, a := range node.Addresses() {
			if steer.FamilyOfAddr(a) == f {
				to.Given = append(to.Given, steer.Destination{Addr: a})
			}
		}
		return to
	case r.AwaitsAddresses():
		return to
	case r.FailsOver():
		to.order = r.Spec.Order
		to.manual = r.Spec.ByHand
		records, host := r.Last(f)
		to.hasLastResort = records != nil || host != nil
	}
	if v.routers[p] == nil {
		v.routers[p] = p.NewRouter(v.statesOf(s.Domain()), v.chooser())
	}
	to.Route = v.routers[p].Route(r, f)
	if r.Kind() == steer.Aliases {
		to.Given = v.resolveHosts(to.Given, f)
		to.Standby = slices.DeleteFunc(v.resolveHosts(to.Standby, f), to.gives) // hosts can share an address
	}
	return to
}

// findRule returns the rule that decides for the clients of a family, or nil. p may be nil.
func findRule(p *steer.Program, owner []byte, f steer.Family) *steer.Rule {
	if p == nil {
		return nil
	}
	for r := range p.RulesAt(owner) {
		if r.Kind() == steer.Aliases || r.Types()&(steer.HasA<<f) != 0 {
			return r
		}
	}
	return nil
}

// resolveHosts replaces each host by its addresses, if the zones have some.
func (v *Version) resolveHosts(hosts []steer.Destination, f steer.Family) (list []steer.Destination) {
	for _, d := range hosts {
		host := wire.AppendLower(nil, []byte(d.Host))
		found, _, _ := v.snapshot.HostAddresses(host)
		if found[f] == nil {
			list = append(list, steer.Destination{Host: string(host)})
		}
		for _, a := range found[f] {
			list = append(list, steer.Destination{Addr: a})
		}
	}
	return list
}

// findSwitched returns the manual failovers that are not at their first choice, and have d as a standby.
func (v *Version) findSwitched(d steer.Destination) []route {
	if v.switched == nil {
		v.switched = map[steer.Destination][]route{}
		for s := range v.snapshot.Zones.Each {
			if s.Program() != nil {
				v.indexSwitched(s)
			}
		}
	}
	return v.switched[d]
}

func (v *Version) indexSwitched(s *snapshot.Served) {
	for _, r := range s.Steering.Rules() {
		if !r.Spec.ByHand {
			continue
		}
		for _, to := range v.followBoth(string(r.Owner) + string(s.Apex())) {
			for _, d := range to.Standby {
				if to.isSwitched() {
					v.switched[d] = append(v.switched[d], to)
				}
			}
		}
	}
}

func (to route) isManualAt(name string) bool { return to.manual && to.owner == name }

func (to route) isSwitched() bool { return to.Step != "" && to.Step != to.order[0] }

func (to route) gives(d steer.Destination) bool { return slices.Contains(to.Given, d) }

func (to route) hasStandby(d steer.Destination) bool { return slices.Contains(to.Standby, d) }
