package review

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/world"
)

// The words for sets of sites in down= and drained=.
const (
	anySite  = "any"
	allSites = "all"
)

// outage names the sites, nodes and addresses that fail their checks, and those that are drained.
// Each list is separated by commas, so that an outage can be a map key.
type outage struct{ down, drained string }

func (o outage) String() string {
	var parts []string
	if o.down != "" {
		parts = append(parts, "down="+o.down)
	}
	if o.drained != "" {
		parts = append(parts, "drained="+o.drained)
	}
	return strings.Join(parts, " ")
}

func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// outages caches what simulating outages needs.
type outages struct {
	worlds map[zoneOutage]*world.World
	nodes  map[*steer.Program]map[string][]uint32
}

type zoneOutage struct {
	zone *world.Served
	outage
}

// maxWorlds limits the cached worlds.
const maxWorlds = 256

// during returns the World in which the zone of a question has an outage.
func (m *Model) during(q question, o outage) *world.World {
	z := m.zoneOf(q.name)
	if o == (outage{}) || z == nil || z.Steering == nil {
		return m.world
	}
	if w := m.outages.worlds[zoneOutage{z, o}]; w != nil {
		return w
	}
	p, down, now := z.Program(), split(o.down), time.Now()
	lost := p.CutOff(func(_, site string) bool { return slices.Contains(down, site) }, func(*steer.Target) bool { return false }).Targets
	for _, name := range down {
		for _, target := range m.nodesOf(p)[name] {
			lost[target] = true
		}
	}
	slots, before, after := make([]uint32, len(lost)), make([]health.State, len(lost)), make([]health.State, len(lost))
	for i := range lost {
		slots[i], before[i], after[i] = uint32(i), health.Up, health.Up
		if lost[i] = lost[i] || slices.Contains(down, allSites); lost[i] {
			after[i] = health.Down
		}
	}
	var drains health.Drains
	for _, name := range split(o.drained) {
		drains = append(drains, health.Drain{Name: name, Immediate: true})
	}
	up, w := health.NewVerdicts(before, nil), &world.World{Verdicts: health.NewVerdicts(after, lost)}
	w.Zones = m.world.Zones.With(world.Change{Put: []*world.Served{z.With(func(b *steer.LiveProgram) {
		if b.Slots = slots; drains != nil {
			b.Drained, _ = b.DrainedBy(steer.IndexDrains(drains, now))
		}
		if b.Remembers() {
			b.Lose(up, w.Verdicts, now)
		}
	})}})
	if len(m.outages.worlds)%maxWorlds == 0 {
		m.outages.worlds = map[zoneOutage]*world.World{}
	}
	m.outages.worlds[zoneOutage{z, o}] = w
	return w
}

// nodesOf returns the probe targets of each node, address and host that a program steers.
func (m *Model) nodesOf(p *steer.Program) map[string][]uint32 {
	if nodes := m.outages.nodes[p]; nodes != nil {
		return nodes
	}
	nodes := map[string][]uint32{}
	for i, t := range p.UsedTargets {
		nodes[t.Name()] = append(nodes[t.Name()], uint32(i))
	}
	in := steer.Inputs{LiveProgram: &steer.LiveProgram{Program: p, Slots: make([]uint32, len(p.Targets)+1)}}
	for _, r := range p.Rules() {
		for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeCNAME} { // any type yields those of MX and SRV
			for u := range in.Uses(r, t) {
				name := u.Host
				if u.Addr != (netip.Addr{}) {
					name = u.Addr.String()
				}
				if nodes[name] = append(nodes[name], u.Targets...); u.Node != nil {
					nodes[u.Node.Name] = append(nodes[u.Node.Name], u.Targets...)
				}
			}
		}
		if r.Kind() == steer.Targets {
			for _, host := range in.Hosts(r) {
				for i := range host.Addresses {
					nodes[host.Name] = append(nodes[host.Name], nodes[host.Addresses[i].Name]...)
				}
			}
		}
	}
	for name, targets := range nodes {
		slices.Sort(targets)
		nodes[name] = slices.Compact(targets)
	}
	if m.outages.nodes == nil {
		m.outages.nodes = map[*steer.Program]map[string][]uint32{}
	}
	m.outages.nodes[p] = nodes
	return nodes
}

// sitesOf returns the sorted labels of the sites that the zones' policies use.
func sitesOf(zones []*world.Served) (list []string) {
	for _, z := range zones {
		for i := 0; z.Steering != nil && i < len(z.Steering.Sites); i++ {
			list = append(list, z.Steering.Sites[i].Name)
		}
	}
	return distinct(list)
}
