package forecast

import (
	"slices"
	"strings"

	"geodns/internal/health"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// AllSites in Outage.Down makes every target fail.
const AllSites = "all"

// Outage names what fails its checks, and what is drained. It can be a map key.
type Outage struct {
	// Down and Drained list sites, nodes and addresses, separated by commas.
	Down, Drained string
	// Site is a site that fails too. If Zone is set, only the site that this zone declares does.
	Site, Zone string
}

// String returns Down and Drained as an expectation writes them.
func (o Outage) String() string {
	var parts []string
	if o.Down != "" {
		parts = append(parts, "down="+o.Down)
	}
	if o.Drained != "" {
		parts = append(parts, "drained="+o.Drained)
	}
	return strings.Join(parts, " ")
}

// Split returns the names in a list with commas.
func Split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// With returns a Model of the same zones during an outage.
func (m *Model) With(o Outage) *Model { return &Model{m.version, o} }

// outages caches what simulating outages needs.
type outages struct {
	scenes map[zoneOutage]*Scene
	last   Outage // of the newest scene
	nodes  map[*steer.Program]map[string][]uint32
}

type zoneOutage struct {
	zone *snapshot.Served
	Outage
}

// maxScenes limits the cached scenes, unless they are all of one outage.
const maxScenes = 256

// Scene is one zone before and during an outage. It has its own copies of the verdicts and states.
type Scene struct {
	Zone          *snapshot.Served
	Unreachable   *Unreachable
	Before, After steer.Inputs

	model    *version
	snapshot *snapshot.Snapshot // answers as After does
	// simulated lists the rules that have the state of the outage, if Model.OnDemand is set.
	simulated map[*steer.Rule]bool
}

// SnapshotFor returns the Snapshot in which the zone of a question has the model's outage.
func (m *Model) SnapshotFor(q Question) *snapshot.Snapshot {
	z := m.ZoneOf(q.Name)
	if m.outage == (Outage{}) || z == nil || z.Steering == nil {
		return m.Snapshot
	}
	return m.Scene(z).snapshot
}

// Scene returns the effect of the model's outage on a zone with steering.
func (m *Model) Scene(z *snapshot.Served) *Scene {
	cache, key := &m.outages, zoneOutage{z, m.outage}
	if s := cache.scenes[key]; s != nil {
		return s
	}
	if cache.scenes == nil || (len(cache.scenes) >= maxScenes && cache.last != m.outage) {
		cache.scenes = map[zoneOutage]*Scene{}
	}
	s := m.simulate(z)
	cache.scenes[key], cache.last = s, m.outage
	return s
}

func (m *Model) simulate(z *snapshot.Served) *Scene {
	s := &Scene{Zone: z, model: m.version, Unreachable: m.unreachable(z.Program()), simulated: map[*steer.Rule]bool{}}
	before := *z.Steering
	before.Slots = make([]uint32, len(before.Targets))
	for i := range before.Slots {
		before.Slots[i] = uint32(i)
	}
	s.Before = steer.Inputs{LiveProgram: &before, Verdicts: m.verdicts(z.Steering, make([]bool, len(before.Targets)))}
	s.After.Verdicts = m.verdicts(z.Steering, s.Unreachable.Targets)
	var drains health.Drains
	for _, name := range Split(m.outage.Drained) {
		drains = append(drains, health.Drain{Name: name, Immediate: true})
	}
	during := z.With(func(b *steer.LiveProgram) {
		b.Slots = before.Slots
		if m.LinkAfter != nil {
			b.Copy = false
			b.Link, b.Hearing = m.LinkAfter(z)
		}
		if drains != nil {
			b.Drained, _ = b.DrainedBy(steer.IndexDrains(drains, m.Now))
		}
		if !m.OnDemand && b.Remembers() {
			b.SimulateOutage(s.Before.Verdicts, s.After.Verdicts, m.Now)
		}
	})
	s.After.LiveProgram = during.Steering
	s.snapshot = &snapshot.Snapshot{Verdicts: s.After.Verdicts, Zones: m.Snapshot.Zones.With(snapshot.Change{Put: []*snapshot.Served{during}})}
	return s
}

// simulateMet gives the rules that a question has met their state during the outage. It reports whether any lacked
// it, so that the question must be asked again.
func (m *Model) simulateMet(q Question, met []resolver.Choice) (lacked bool) {
	z := m.ZoneOf(q.Name)
	if !m.OnDemand || m.outage == (Outage{}) || z == nil || z.Steering == nil {
		return false
	}
	s := m.Scene(z)
	for i := range met {
		if r := met[i].Rule; r != nil && r.Remembers() && !s.simulated[r] {
			s.After.SimulateRule(r, s.Before.Verdicts, s.After.Verdicts, m.Now)
			s.simulated[r] = true
			lacked = true
		}
	}
	return lacked
}

// unreachable returns the sites and targets of a program that the model's outage takes down.
func (m *Model) unreachable(p *steer.Program) *Unreachable {
	o, down := m.outage, Split(m.outage.Down)
	u := cutOff(p, func(zone, site string) bool {
		return slices.Contains(down, site) || (site == o.Site && (o.Zone == "" || strings.EqualFold(zone, o.Zone)))
	}, m.Unprobed)
	for _, name := range down {
		targets, _ := m.TargetsOf(p, name)
		for _, target := range targets {
			u.Targets[target] = true
		}
	}
	if slices.Contains(down, AllSites) {
		u.Targets = slices.Repeat([]bool{true}, len(u.Targets))
	}
	return u
}

// verdicts returns the verdicts on a zone's targets by local slot, with the lost ones down.
func (m *Model) verdicts(b *steer.LiveProgram, lost []bool) *health.Verdicts {
	var table health.Table
	for i := range lost {
		state, troubled := health.Up, false
		agent := health.AgentRequest{Slot: uint32(i), Share: health.WholeShare}
		if v := m.Snapshot.Verdicts; b.Slots != nil {
			slot := b.Slots[i]
			state = v.State(slot)
			troubled = v.Troubled(slot)
			agent.Drain = v.Drained(slot)
			agent.Share = v.Share(slot)
		}
		if lost[i] {
			state, troubled = health.Down, true
		}
		table.Set(state, troubled, agent)
		for mark := range health.Marks {
			stays := !lost[i] || mark == health.Flaky
			table.SetMark(mark, uint32(i), stays && b.Slots != nil && m.Snapshot.Verdicts.Has(mark, b.Slots[i]))
		}
	}
	return table.Verdicts()
}

// TargetsOf returns the probe targets of a node, address or host. found is false unless the program steers it.
func (m *Model) TargetsOf(p *steer.Program, name string) (targets []uint32, found bool) {
	// Most names are sites or words such as NXDOMAIN, and need no pass over all policies.
	isLabel := !strings.ContainsAny(name, ".:")
	if isLabel && !slices.ContainsFunc(p.Nodes, func(n steer.Node) bool { return n.Name == name }) {
		return nil, false
	}
	targets, found = m.nodesOf(p)[name]
	return targets, found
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
	all := p.AllUp()
	for _, r := range p.Rules() {
		for _, t := range r.TypeList() {
			members := report.Uses(all, r, t)
			if r.Kind() == steer.Targets {
				members = append(members, all.Members(r, t)...)
			}
			for _, x := range members {
				targets := report.TargetsOf(&x)
				nodes[x.Name()] = append(nodes[x.Name()], targets...)
				if x.Node != nil {
					nodes[x.Node.Name] = append(nodes[x.Node.Name], targets...)
				}
			}
		}
	}
	for name, targets := range nodes {
		slices.Sort(targets)
		nodes[name] = slices.Compact(targets)
	}
	m.outages.nodes[p] = nodes
	return nodes
}
