package conditions

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"geodns/internal/steer"
	"geodns/internal/steer/spill"
)

const (
	// lanesEach is the approximate number of workers per processor, for UDP and TCP.
	lanesEach = 2
	// loadsEvery is the interval between load evaluations.
	loadsEvery = 10 * time.Second
)

// loads tracks the load and client share of each site and node with a capacity.
type loads struct {
	judged time.Time // time of the last evaluation
	places map[steer.Unit]*load
	shares map[steer.Unit]uint32 // share of clients accepted, 0 to steer.Whole; no entry means all
	fleet  Fleet                 // nil if this server is alone
}

type load struct {
	steer.Limits
	answers uint64
	spill.State
	fleetRate float64
	servers   int  // how many servers' demands fleetRate includes
	fresh     bool // not evaluated yet
}

// Fleet carries demands between name servers. Its methods must not block.
type Fleet interface {
	// SetLoads sends this server's demands.
	SetLoads([]spill.Demand)
	// PeerLoads returns the recent demands of other servers, one for each server and key.
	PeerLoads() []spill.Demand
}

// ShareLoads makes fleet-capacity= count the demand of other name servers.
func (k *SnapshotKeeper) ShareLoads(f Fleet) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fleet = f
}

// Spilling is the stored state of an overloaded site or node that diverts some of its clients.
type Spilling struct {
	steer.Unit
	Capacity uint64 `json:"Capacity"`
	spill.State
}

// spilling returns the sites and nodes that are diverting clients, in no particular order.
func (l *loads) spilling() (list []Spilling) {
	for u, p := range l.places {
		if p.Spills() {
			list = append(list, Spilling{u, p.Capacity, p.State})
		}
	}
	return list
}

// recall restores the saved state of overloaded sites and nodes.
func (l *loads) recall(list []Spilling) {
	for _, x := range list {
		l.places[x.Unit] = &load{Limits: steer.Limits{Capacity: x.Capacity}, State: x.State}
	}
	l.share()
}

func (l *loads) share() {
	l.shares = map[steer.Unit]uint32{}
	for u, p := range l.places {
		if p.Spills() { // a share is never rounded to zero
			l.shares[u] = max(1, min(steer.Whole, uint32(p.Share*steer.Whole)))
		}
	}
}

// JudgeLoads updates the shares of sites and nodes from the answers counted since the last call.
// The first call only sets a baseline.
func (k *SnapshotKeeper) JudgeLoads(now time.Time) {
	k.replace(func(n *change) bool {
		seen := map[steer.Unit]bool{} // several zones can share a site or node
		seconds := now.Sub(k.judged).Seconds()
		if k.judged.IsZero() {
			seconds = 0
		}
		k.judged = now
		var demands []spill.Demand
		peers := k.peerLoads()
		for z := range k.metered {
			n.served(z).Steering.Metered(func(u steer.Unit, limits steer.Limits, answers uint64) {
				if seen[u] {
					return
				}
				seen[u] = true
				if own, ok := k.count(u, limits, answers, seconds, peers[u.Key()]); ok && limits.FleetCapacity > 0 {
					demands = append(demands, own.Busiest())
				}
			})
		}
		if k.fleet != nil {
			k.fleet.SetLoads(demands)
		}
		k.meters.Forget(func(u steer.Unit) bool { return seen[u] })
		maps.DeleteFunc(k.places, func(u steer.Unit, _ *load) bool { return !seen[u] })
		k.share()
		for z := range k.metered {
			b := n.served(z).Steering
			if next := b.Spilled(k.shares); !slices.Equal(next, b.Spill) {
				n.writable(z).Spill = next
			}
		}
		return true
	})
}

// peerLoads returns the other servers' demands by key.
func (l *loads) peerLoads() map[uint64][]spill.Demand {
	byKey := map[uint64][]spill.Demand{}
	if l.fleet != nil {
		for _, d := range l.fleet.PeerLoads() {
			byKey[d.Key] = append(byKey[d.Key], d)
		}
	}
	return byKey
}

// count updates the load of a site or node after an interval, and returns this server's demand for
// it. If seconds is 0, it only sets a baseline.
func (k *SnapshotKeeper) count(
	u steer.Unit, limits steer.Limits, answers uint64, seconds float64, peers []spill.Demand,
) (own spill.Demand, measured bool) {
	askers := k.meters.TopNetworks(u)
	p := k.places[u]
	switch {
	case p == nil:
		// Discard the first interval, which is incomplete.
		k.places[u] = &load{Limits: limits, answers: answers, fresh: true}
		return own, false
	case answers < p.answers || seconds <= 0:
		p.Limits, p.answers = limits, answers // reset the baseline, e.g. after a site or node was removed and re-added
		return own, false
	}
	share := cmp.Or(p.Share, 1)
	spilled := p.Spills()
	own = spill.Demand{Key: u.Key(), Rate: float64(answers-p.answers) / seconds / share}
	for id, n := range askers {
		own.Networks = append(own.Networks, spill.Network{ID: id, Rate: float64(n) / seconds / share})
	}
	*p = load{Limits: limits, answers: answers, State: p.State}
	p.judge(own, peers, share, seconds)
	k.logSpill(u, p, spilled)
	return own, true
}

// judge updates the share. With two limits, the one that is fuller decides.
func (p *load) judge(own spill.Demand, peers []spill.Demand, share, seconds float64) {
	alone, all := float64(p.Capacity), float64(p.FleetCapacity)
	ownRate := spill.Rate(cmp.Or(alone, all), share, own)
	rate := ownRate
	if all > 0 {
		p.fleetRate, p.servers = spill.Rate(all, share, append(peers, own)...), len(peers)+1
		rate = p.fleetRate
		if alone > 0 {
			rate = max(rate, ownRate*all/alone)
		}
	}
	p.State = spill.Judge(p.State, cmp.Or(all, alone), rate, seconds)
	p.Rate = ownRate
}

// logSpill logs that a site or node has started or stopped diverting clients.
func (k *SnapshotKeeper) logSpill(u steer.Unit, p *load, spilled bool) {
	kind := "site"
	if u.Node {
		kind = "node"
	}
	about := []any{kind, u.Name, "zone", u.Zone, "answers-a-second", int64(p.Rate + 0.5)}
	if p.Capacity > 0 {
		about = append(about, "capacity", p.Capacity)
	}
	if p.FleetCapacity > 0 {
		about = append(about, "fleet-answers-a-second", int64(p.fleetRate+0.5), "fleet-capacity", p.FleetCapacity)
	}
	switch {
	case p.Spills() && !spilled:
		k.o.Log.With("event", "spill-started").Warn("site or node is over capacity: diverting some clients elsewhere", about...)
	case spilled && !p.Spills():
		k.o.Log.With("event", "spill-ended").Info("site or node is back within capacity: no longer diverting clients", about...)
	}
}

// Load is the utilisation of a site or node with a capacity.
type Load struct {
	steer.Unit
	steer.Limits
	// Rate is the answers per second in the last interval. Judged is set once an interval has
	// completed.
	Rate   float64
	Judged bool
	Spill  float64 // fraction of its clients sent elsewhere, from 0 to 1
	// FleetRate estimates the answers per second from all servers, and Servers is how many it
	// includes. Both are 0 without a FleetCapacity, and until an interval has completed.
	FleetRate float64
	Servers   int
}

// Utilisation returns the used fraction of the fuller limit.
func (l *Load) Utilisation() (full float64) {
	if l.Capacity > 0 {
		full = l.Rate / float64(l.Capacity)
	}
	if l.FleetCapacity > 0 {
		full = max(full, l.FleetRate/float64(l.FleetCapacity))
	}
	return full
}

// Loads returns the load of each site and node with a capacity, sorted by zone and name.
func (k *SnapshotKeeper) Loads() []Load {
	k.mu.Lock()
	defer k.mu.Unlock()
	list := make([]Load, 0, len(k.places))
	for u, p := range k.places {
		one := Load{Unit: u, Limits: p.Limits, Rate: p.Rate, Judged: !p.fresh, FleetRate: p.fleetRate, Servers: p.servers}
		if p.Spills() {
			one.Spill = 1 - p.Share
		}
		list = append(list, one)
	}
	slices.SortFunc(list, func(a, b Load) int { return comparePairs(a.Zone, a.Name, b.Zone, b.Name) })
	return list
}

// Ramping is a recovered site or record whose traffic is being restored gradually.
type Ramping struct {
	Zone, Name string // the zone and steered name, with trailing dots
	// Either Site (a label) or Address is set.
	Site, Address string
	Share         float64 // share of its clients, from 0 to 1
	End           time.Time
}

// Ramping returns the ramps in progress, sorted by zone and name.
func (k *SnapshotKeeper) Ramping() (list []Ramping) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ramping == 0 {
		return nil
	}
	for _, z := range k.zones {
		if z.ramping == 0 {
			continue
		}
		for _, r := range k.served.Load().Zones.Named(z.apex).Steering.Ramping() {
			list = append(list, Ramping{
				Zone: z.apex.String(), Name: ownerOf(z.apex, r.Rule),
				Site: r.Site, Address: r.Address, Share: r.Share, End: r.End,
			})
		}
	}
	slices.SortFunc(list, func(a, b Ramping) int {
		return cmp.Or(comparePairs(a.Zone, a.Name, b.Zone, b.Name), comparePairs(a.Site, a.Address, b.Site, b.Address))
	})
	return list
}
