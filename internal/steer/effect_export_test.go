package steer

import "slices"

// DrainedUnits returns LiveProgram.Drained for the named sites, nodes and addresses.
func (p *Program) DrainedUnits(names []string) []uint64 {
	set := make([]uint64, (p.units+63)/64)
	drain := func(unit uint32, name string) {
		if slices.Contains(names, name) {
			set[unit/64] |= 1 << (unit % 64)
		}
	}
	for i := range p.Sites {
		drain(p.SiteUnit(i), p.Sites[i].Name)
	}
	for i := range p.Nodes {
		drain(p.NodeUnit(i), p.Nodes[i].Name)
	}
	for _, r := range p.Rules() {
		r.each(func(m *member) { drain(m.unit, m.addr.String()) })
	}
	return set
}
