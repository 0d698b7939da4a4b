package resolver

import (
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/geo/place"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// MaxPrefetch is the number of queries that a Prefetcher holds.
const MaxPrefetch = 32

// Prefetcher loads the data for several queries into the CPU cache at once. Resolving them one by one
// would wait for each cache miss in turn. It never affects an answer.
type Prefetcher struct {
	n       int
	queries [MaxPrefetch]struct {
		zone     *zone.Zone
		steering *steer.LiveProgram
		rule     *steer.Rule
		view     *place.View
		hash     uint64
		client   steer.Client
		family   steer.Family
	}
}

// Add adds a well-formed query. It returns the value for Request.Zone.
func (p *Prefetcher) Add(snap *snapshot.Snapshot, q *wire.Query, source steer.Client) *snapshot.Served {
	s, _ := snap.Zones.Find(&q.Name, false)
	if s == nil || s.Zone == nil {
		return s
	}
	x := &p.queries[p.n%MaxPrefetch]
	p.n++
	x.zone, x.hash = s.Zone, s.Zone.HashName(&q.Name)
	if x.steering = s.Steering; x.steering != nil {
		x.client, x.family = clientOf(q, source), familyOf(q.Type)
	}
	return s
}

// Run starts loading the data for the added queries, and forgets them. Each loop uses what the one
// before it has loaded.
func (p *Prefetcher) Run() {
	queries := p.queries[:min(p.n, MaxPrefetch)]
	p.n = 0
	for i := range queries {
		queries[i].zone.PrefetchSlot(queries[i].hash)
	}
	steered := false
	for i := range queries {
		if x := &queries[i]; x.steering != nil {
			x.rule = x.steering.PrefetchRule(x.hash)
			steered = steered || x.rule != nil
		}
	}
	for i := range queries {
		queries[i].zone.PrefetchNode(queries[i].hash)
	}
	for i := 0; steered && i < len(queries); i++ {
		if x := &queries[i]; x.rule != nil {
			if view := x.rule.PrefetchChoice(x.family); view != nil && x.client.V4 {
				x.view = view
				view.PrefetchIndex4(uint32(x.client.Lo))
			}
		}
	}
	for i := 0; steered && i < len(queries); i++ {
		if x := &queries[i]; x.view != nil {
			x.view.PrefetchRange4(uint32(x.client.Lo))
		}
	}
	clear(queries) // an idle worker must not keep old data in memory
}
