package steer

import (
	"cmp"
	"hash/fnv"
	"math"
	"slices"

	"geodns/internal/dns/steertxt"
)

// A site or node sheds some of its clients when it spills, is ramping up, or is limited by an
// agent. A hash of the client's network and the site or node decides which clients are shed. The
// selection is therefore stable for a given share, keeps existing clients when the share grows, and
// is independent for each site and node.

// Whole represents 100% of clients. Shares range from 0 to Whole.
const Whole = 1 << 16

// The salts keep admission, overflow and sticky picks independent of each other.
const (
	admitSalt    = 0x5851f42d4c957f2d
	overflowSalt = 0x14057b7ef767814f
)

// spread holds the data that a rule needs to shed clients.
type spread struct {
	sites   []spreadSite             // indexed by SiteID
	members [families][]spreadMember // by the record's index
	// units lists the rule's sites and nodes that have a capacity, as indexes into LiveProgram.Spill and
	// LiveProgram.Cells.
	units []uint32
	// agents is set if any check is an agent check.
	agents bool
}

// noCell marks a site or node without a capacity.
const noCell = math.MaxUint16

type spreadSite struct {
	key      uint64 // hash of the name
	capacity float64
	unit     uint32
	cell     uint16 // index in spread.units, or noCell
}

type spreadMember struct {
	key uint64 // hash of the node's name or the address
	// capacity is the record's weight when all sites and nodes are full. It is the record's share
	// of its node's capacity, or else of its site's, or 0 if neither has one.
	capacity   float64
	unit       uint32
	node, site uint16 // indexes in spread.units, or noCell
	own        bool   // capacity comes from the node
}

// spread sets r.spread if the rule can shed load. Sites and nodes must already have their unit
// numbers.
func (c *compiler) spread(r *Rule) {
	plainCNAME := r.Traits().OnlySites && r.Spec.Ramp == 0
	if r.steps != nil || r.Kind() == Targets || plainCNAME {
		// A failover sends all clients to one step, so it never sheds load. Neither does a plain
		// cname=, whose hosts need not be at the sites that it names.
		return
	}
	s := &spread{agents: c.agents(r)}
	cells := map[uint32]uint16{}
	// cell returns the index of a site or node in s.units, and adds it on first use.
	cell := func(unit uint32, capacity uint64) uint16 {
		if unit == noUnit || capacity == 0 {
			return noCell
		}
		n, ok := cells[unit]
		if !ok {
			n = uint16(len(s.units))
			cells[unit] = n
			s.units = append(s.units, unit)
		}
		return n
	}
	for _, at := range r.sites {
		site := &c.p.Sites[at]
		unit := c.p.SiteUnit(at)
		capacity := cmp.Or(site.Capacity, site.FleetCapacity)
		s.sites = append(s.sites, spreadSite{
			key: placeKey("site", site.Zone, site.Name), capacity: float64(capacity), unit: unit, cell: cell(unit, capacity),
		})
	}
	for f := range r.family {
		s.members[f] = c.spreadMembers(r, &r.family[f], s, cell)
	}
	if len(s.units) > 0 || r.Spec.Ramp > 0 || s.agents {
		r.spread = s
	}
}

// spreadMembers returns the capacity of each record of a family. That is an equal part of its node's capacity, if the node
// has one, and otherwise of its site's. cell returns the index of a unit in s.units.
func (c *compiler) spreadMembers(r *Rule, fam *family, s *spread, cell func(uint32, uint64) uint16) []spreadMember {
	out := make([]spreadMember, len(fam.members))
	records := map[uint32]float64{} // number of records per node
	for i := range fam.members {
		records[fam.members[i].unit]++
	}
	for i := range fam.members {
		m := &fam.members[i]
		x := &out[i]
		*x = spreadMember{key: m.key, unit: m.unit, node: noCell, site: noCell}
		if m.site != NoSite {
			x.site = s.sites[m.site].cell
			x.capacity = s.sites[m.site].capacity / float64(len(fam.bySite[m.site].members))
		}
		node := c.p.node(m)
		if node == nil {
			continue
		}
		x.key = placeKey("node", node.Zone, node.Name)
		capacity := cmp.Or(node.Capacity, node.FleetCapacity)
		x.node = cell(m.unit, capacity)
		if capacity > 0 {
			x.own = true
			x.capacity = float64(capacity) / records[m.unit]
		}
	}
	return out
}

// agents reports whether a rule has an agent check.
func (c *compiler) agents(r *Rule) (found bool) {
	r.EachTarget(func(local uint32) { found = found || c.p.Checks[c.p.Targets[local].Check].Type == steertxt.CheckAgent })
	return found
}

// placeKey hashes a site or node name, with the same result on every server.
func placeKey(kind, zone, name string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(kind + "\x00" + zone + "\x00" + name))
	return mix(h.Sum64())
}

// spreads reports whether overload, a ramp or an agent's weight may currently limit a site or node.
func (in *Inputs) spreads(r *Rule) bool {
	return in.Spill != nil || in.ramp(r) != nil ||
		(r.spread.agents && in.Slots != nil && in.Verdicts.Shared())
}

// mayShed reports whether load shedding may apply to this client. It narrows the scope to the
// client's network even if no load is being shed, because the scope must not depend on load.
func (in *Inputs) mayShed(r *Rule, res *Result) bool {
	if in.NoClient {
		return false
	}
	res.Scope = max(res.Scope, StickyScope(&in.Client))
	return in.spreads(r)
}

// Spreads reports whether a rule may currently shed clients.
func (in *Inputs) Spreads(r *Rule) bool { return r.spread != nil && !in.NoClient && in.spreads(r) }

// part holds the factors that limit the share of a site or node, each from 0 to Whole.
type part struct{ spill, ramp, agent uint32 }

var fullShare = part{Whole, Whole, Whole}

func (p part) share() uint32 {
	return uint32(uint64(p.spill) * uint64(p.ramp) / Whole * uint64(p.agent) / Whole)
}

func (in *Inputs) sitePart(r *Rule, s SiteID) part {
	p := fullShare
	if x := &r.spread.sites[s]; in.Spill != nil && x.cell != noCell {
		p.spill = in.Spill[x.unit]
	}
	if ramp := in.ramp(r); ramp != nil {
		p.ramp = ramp.sites[s]
	}
	return p
}

func (in *Inputs) memberPart(r *Rule, f Family, i int) part {
	p := fullShare
	if x := &r.spread.members[f][i]; in.Spill != nil && x.node != noCell {
		p.spill = in.Spill[x.unit]
	}
	if ramp := in.ramp(r); ramp != nil {
		p.ramp = ramp.members[f][i]
	}
	if r.spread.agents && in.Slots != nil && in.Verdicts.Shared() {
		p.agent = in.agentShare(&r.family[f].members[i])
	}
	return p
}

// agentShare returns the lowest share that a member's checks report. A check that probes several
// real servers uses their mean.
func (in *Inputs) agentShare(x *member) uint32 {
	if list := x.addresses(); list != nil {
		sum := uint32(0)
		for i := range list {
			sum += in.agentShare(&list[i])
		}
		return sum / uint32(len(list))
	}
	least := uint32(Whole)
	for q := range int(x.checks) {
		targets, _ := x.quorum(q, Normal)
		sum := uint32(0)
		for _, local := range targets {
			sum += uint32(in.Verdicts.Share(in.Slots[local]))
		}
		least = min(least, sum*Whole/(100*uint32(len(targets))))
	}
	return least
}

// admits reports whether a client network falls within the share of a site or node.
func admits(share uint32, network, key uint64) bool {
	return share >= Whole || uint32(mix(network^key)>>48) < share
}

// admitNetwork hashes the client's network for load-shedding decisions.
func (in *Inputs) admitNetwork() uint64 { return mix(stickyNetwork(&in.Client) ^ admitSalt) }

// shedsClient reports whether a site diverts this client elsewhere. If not, it filters
// c.candidates[had:] to the records that accept the client.
func (c *Chooser) shedsClient(in *Inputs, r *Rule, f Family, s SiteID, had int, t *Trace) bool {
	network := in.admitNetwork()
	p := in.sitePart(r, s)
	if !admits(p.share(), network, r.spread.sites[s].key) {
		t.passedSite(s, p)
		c.skipSite(s, had)
		return true
	}
	kept := had
	for _, i := range c.candidates[had:] {
		p := in.memberPart(r, f, int(i))
		if admits(p.share(), network, r.spread.members[f][i].key) {
			c.candidates[kept] = i
			kept++
		} else {
			t.passedMember(f, int(i), p)
		}
	}
	if kept == had {
		t.site(s, whyNodes)
		c.skipSite(s, had)
		return true
	}
	c.candidates = c.candidates[:kept]
	return false
}

// skipSite records that a live site was skipped for this client, and drops its candidates.
func (c *Chooser) skipSite(s SiteID, had int) {
	c.candidates = c.candidates[:had]
	c.skipped[c.skips] = s
	c.skips++
}

// overflow chooses a site when every live site has diverted the client. It hashes the client's
// network, weighted by capacity. Sites that are ramping up are a last resort.
func (c *Chooser) overflow(in *Inputs, r *Rule, f Family, p pass, res *Result, t *Trace) bool {
	if c.skips == 0 {
		return false
	}
	network := mix(stickyNetwork(&in.Client) ^ overflowSalt)
	best := NoSite
	most := -1.0
	for _, s := range c.skipped[:c.skips] {
		if in.sitePart(r, s).ramp < Whole {
			continue
		}
		if score := overflowScore(network, r.spread.sites[s].key, in.room(r, s)); score > most {
			best, most = s, score
		}
	}
	if best == NoSite {
		best = c.skipped[0] // all are ramping up, so use the client's first choice
	}
	t.note(Overflow, whyOverflow)
	p.spread = false
	if !c.take(in, r, f, best, p, res, t) {
		return false
	}
	c.chooseOverflow(in, r, f, network)
	return true
}

// room returns a site's configured capacity, or else the total capacity of its live nodes. 0 means
// unlimited.
func (in *Inputs) room(r *Rule, s SiteID) (sum float64) {
	if own := r.spread.sites[s].capacity; own > 0 {
		return own
	}
	for f := range r.family {
		// Use the same family for every query, so that A and AAAA point to the same site.
		for _, i := range r.family[f].bySite[s].members {
			if r.eligible(in, &r.family[f].members[i], Normal) != Eligible {
				continue
			}
			x := &r.spread.members[f][i]
			if !x.own {
				return 0
			}
			sum += x.capacity
		}
		if sum > 0 {
			return sum
		}
	}
	return sum
}

// overflowScore returns a score whose chance of being the highest is proportional to capacity
// (weighted rendezvous hashing). A capacity of 0 means unlimited.
func overflowScore(network, key uint64, capacity float64) float64 {
	if capacity == 0 {
		return math.Inf(1)
	}
	u := (float64(mix(network^key)>>11) + 0.5) / (1 << 53)
	return -capacity / math.Log(u)
}

// chooseOverflow chooses among the candidates when none admits the client. It prefers those that are not
// ramping up, and keeps as many as answers= allows, weighted by capacity.
func (c *Chooser) chooseOverflow(in *Inputs, r *Rule, f Family, network uint64) {
	kept := 0
	for _, i := range c.candidates {
		s := r.family[f].members[i].site
		ramping := in.memberPart(r, f, int(i)).ramp != Whole || (s != NoSite && in.sitePart(r, s).ramp != Whole)
		if !ramping {
			c.candidates[kept] = i
			kept++
		}
	}
	if kept > 0 {
		c.candidates = c.candidates[:kept]
	}
	k := r.answers
	if k == 0 || k >= len(c.candidates) {
		return
	}
	for at, i := range c.candidates {
		x := &r.spread.members[f][i]
		// Positive floats sort in the same order as their bits.
		c.scores[at] = math.Float64bits(overflowScore(network, x.key, x.capacity))
	}
	moveBestToFront(c.candidates, c.scores[:len(c.candidates)], k)
	c.candidates = c.candidates[:k]
	// Restore zone order, which rotation relies on.
	slices.Sort(c.candidates)
}

// filterAdmitted filters the candidates of all sites to those that admit the client. If none does, it
// falls back to chooseOverflow.
func (c *Chooser) filterAdmitted(in *Inputs, r *Rule, f Family, t *Trace) {
	network := in.admitNetwork()
	kept := 0
	for _, i := range c.candidates {
		if s := r.family[f].members[i].site; s != NoSite {
			if p := in.sitePart(r, s); !admits(p.share(), network, r.spread.sites[s].key) {
				t.passedMember(f, int(i), p)
				continue
			}
		}
		if p := in.memberPart(r, f, int(i)); !admits(p.share(), network, r.spread.members[f][i].key) {
			t.passedMember(f, int(i), p)
			continue
		}
		c.candidates[kept] = i
		kept++
	}
	if kept > 0 || len(c.candidates) == 0 {
		c.candidates = c.candidates[:kept]
		return
	}
	t.note(Overflow, whyOverflow)
	c.chooseOverflow(in, r, f, mix(stickyNetwork(&in.Client)^overflowSalt))
}

// Count increments the load counter of each site and node in an answer, once each. lane is the
// worker's shard (see Meters), and source is the query's source address.
func (c *Chooser) Count(lp *LiveProgram, lane int, source *Client, r *Rule, f Family, res *Result) {
	if lp.Cells == nil || !res.Stage.HasOwnRecords() || len(r.spread.units) == 0 {
		return
	}
	members := r.spread.members[f]
	from := asker(source)
	if res.Pick == nil {
		for i := range members {
			c.countMember(lp, lane, from, r, &members[i])
		}
	} else {
		for _, i := range res.Pick {
			c.countMember(lp, lane, from, r, &members[i])
		}
	}
	clear(c.seen[:(len(r.spread.units)+63)/64])
}

func (c *Chooser) countMember(lp *LiveProgram, lane int, from uint64, r *Rule, x *spreadMember) {
	for _, cell := range [...]uint16{x.node, x.site} {
		if cell == noCell || c.seen[cell/64]>>(cell%64)&1 != 0 {
			continue
		}
		c.seen[cell/64] |= 1 << (cell % 64)
		lp.Cells[r.spread.units[cell]].add(lane, from)
	}
}

// maxCells is the maximum number of load counters in a rule: one per record's node, plus one per
// site.
const maxCells = families*MaxMembers + MaxSites

// seenWords is the length of a bitset with maxCells bits.
const seenWords = (maxCells + 63) / 64

// Metered reports whether the rule's answers count towards a site's or node's capacity.
func (r *Rule) Metered() bool { return r.spread != nil && len(r.spread.units) > 0 }

// Spreads reports whether the rule can shed clients because of a capacity, ramp= or an agent check.
func (r *Rule) Spreads() bool { return r.spread != nil }

// percent converts a share for display. A partial share never rounds to 0 or 100.
func percent(share uint32) int {
	n := int(math.Round(100 * float64(share) / Whole))
	if share > 0 && share < Whole {
		n = max(1, min(99, n))
	}
	return n
}
