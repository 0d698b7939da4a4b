package steer

import (
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
)

// Unit identifies a site or node across all zones that use it.
type Unit struct {
	Zone string `json:"Zone"` // declaring zone, with trailing dot
	Name string `json:"Name"` // label
	Node bool   `json:"Node"`
}

// Key returns a hash that identifies u to other name servers, also of other releases.
func (u Unit) Key() uint64 {
	if u.Node {
		return placeKey("node", u.Zone, u.Name)
	}
	return placeKey("site", u.Zone, u.Name)
}

// Limits are the capacities of a site or node, in answers per second. Zero means no limit.
type Limits struct {
	Capacity      uint64 // from this server
	FleetCapacity uint64 // from all servers together
}

// Meters counts answers for each site and node with a capacity. Each counter is shared by all zones
// and versions that use the site or node. The Cells method is not safe for concurrent use.
type Meters struct {
	lanes int
	units map[Unit]Cell
	last  *cells
	used  int // number of counters allocated from the last block
}

const (
	// cellsEach is the number of counters per block, chosen so that each worker's part fills about
	// one memory page.
	cellsEach = 32
	// watched is the number of source networks that a worker tracks individually.
	watched = 8
)

// cells is a block of counters, sharded into one lane per worker to avoid false sharing.
type cells struct{ lanes [][cellsEach]count }

// count is one worker's answer counter for a site or node.
type count struct {
	answers atomic.Uint64
	// askers tracks the busiest source networks in constant space (Misra and Gries 1982). Counts
	// are underestimated by at most one ninth of the total.
	askers [watched]struct{ network, answers atomic.Uint64 }
}

// add counts an answer. A network of 0 is not tracked individually.
func (x *count) add(network uint64) {
	x.answers.Add(1)
	if network == 0 {
		return
	}
	free := -1
	for i := range x.askers {
		a := &x.askers[i]
		if a.network.Load() == network {
			a.answers.Add(1)
			return
		}
		if a.answers.Load() == 0 {
			free = i
		}
	}
	if free >= 0 {
		x.askers[free].network.Store(network)
		x.askers[free].answers.Store(1)
		return
	}
	// All entries are in use. Lower every count, so that rare networks make room.
	for i := range x.askers {
		a := &x.askers[i].answers
		a.Store(max(1, a.Load()) - 1) // workers that share a lane may lose a few updates
	}
}

// Cell counts the answers for one site or node. The zero Cell discards all counts.
type Cell struct {
	cells *cells
	at    int
}

// NewMeters returns Meters with the given number of shards (lanes), ideally one per worker. Extra
// workers share lanes.
func NewMeters(lanes int) *Meters {
	return &Meters{lanes: max(1, lanes), units: map[Unit]Cell{}}
}

// Cells returns a program's answer counters for LiveProgram.Cells, or nil if no rule uses a capacity.
func (m *Meters) Cells(p *Program) []Cell {
	var out []Cell
	for _, r := range p.rules.All {
		if !r.Metered() {
			continue
		}
		if out == nil {
			out = make([]Cell, len(p.Nodes)+len(p.Sites))
		}
		for _, unit := range r.spread.units {
			out[unit] = m.cell(p.UnitAt(unit))
		}
	}
	return out
}

func (m *Meters) cell(u Unit) Cell {
	if c, ok := m.units[u]; ok {
		return c
	}
	if m.last == nil || m.used == cellsEach {
		m.last = &cells{make([][cellsEach]count, m.lanes)}
		m.used = 0
	}
	c := Cell{m.last, m.used}
	m.used++
	m.units[u] = c
	return c
}

// Forget drops the counters of sites and nodes that are no longer used.
func (m *Meters) Forget(used func(Unit) bool) {
	maps.DeleteFunc(m.units, func(u Unit, _ Cell) bool { return !used(u) })
}

// add counts one answer. Lanes are numbered from 1.
func (c Cell) add(lane int, asker uint64) {
	if c.cells != nil {
		c.cells.lanes[uint(lane-1)%uint(len(c.cells.lanes))][c.at].add(asker)
	}
}

// asker returns a query's source network, ignoring Client Subnet: a /24, or for IPv6 a /48, which a
// single host may own. It returns 0 for private and loopback sources, since local resolvers and
// proxies represent many clients.
func asker(source *Client) uint64 {
	if isLocalResolver(source.Addr()) {
		return 0
	}
	if source.V4 {
		return source.Lo >> 8
	}
	return source.Hi>>16 | 1<<63
}

// isLocalResolver is narrower than egress.IsInternal, because 100.64.0.0/10 can also hold a carrier's other customers.
func isLocalResolver(a netip.Addr) bool { return a.IsPrivate() || a.IsLoopback() }

// TopNetworks returns the busiest public source networks of a site or node, with approximate answer
// counts since the last call.
func (m *Meters) TopNetworks(u Unit) map[uint64]uint64 {
	askers := map[uint64]uint64{}
	c := m.units[u]
	if c.cells == nil {
		return askers
	}
	for i := range c.cells.lanes {
		for j := range watched {
			a := &c.cells.lanes[i][c.at].askers[j]
			if n := a.answers.Swap(0); n > 0 {
				askers[a.network.Load()] += n
			}
		}
	}
	return askers
}

// Total returns the number of answers counted.
func (c Cell) Total() (sum uint64) {
	if c.cells == nil {
		return 0
	}
	for i := range c.cells.lanes {
		sum += c.cells.lanes[i][c.at].answers.Load()
	}
	return sum
}

// UnitAt returns the site or node with the given index in LiveProgram.Drained.
func (p *Program) UnitAt(unit uint32) Unit {
	if int(unit) < len(p.Nodes) {
		n := &p.Nodes[unit]
		return Unit{n.Zone, n.Name, true}
	}
	s := &p.Sites[int(unit)-len(p.Nodes)]
	return Unit{s.Zone, s.Name, false}
}

// Metered calls f for each site or node whose answers are counted, passing its limits and its total
// count.
func (lp *LiveProgram) Metered(f func(u Unit, limits Limits, answers uint64)) {
	for unit, c := range lp.Cells {
		if c.cells == nil {
			continue
		}
		var limits Limits
		if unit < len(lp.Nodes) {
			limits = Limits{lp.Nodes[unit].Capacity, lp.Nodes[unit].FleetCapacity}
		} else {
			s := &lp.Sites[unit-len(lp.Nodes)]
			limits = Limits{s.Capacity, s.FleetCapacity}
		}
		f(lp.UnitAt(uint32(unit)), limits, c.Total())
	}
}

// Spilled returns LiveProgram.Spill for the given client shares (0 to Whole), or nil if none of the
// program's sites and nodes is shedding load.
func (lp *LiveProgram) Spilled(shares map[Unit]uint32) (spill []uint32) {
	if len(shares) == 0 {
		return nil
	}
	for unit, c := range lp.Cells {
		if c.cells == nil {
			continue
		}
		share, ok := shares[lp.UnitAt(uint32(unit))]
		if !ok || share >= Whole {
			continue
		}
		if spill == nil {
			spill = slices.Repeat([]uint32{Whole}, len(lp.Cells))
		}
		spill[unit] = share
	}
	return spill
}
