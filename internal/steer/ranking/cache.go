package ranking

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"weak"

	"geodns/internal/geo/netdistance"
	"geodns/internal/geo/place"
	"geodns/internal/geo/towns"
)

// maxViews limits how many site sets get a precomputed ranking (a view), which uses memory and must
// be rebuilt when the database changes. Other sets are ranked per query, at a cost of tens of
// nanoseconds.
const maxViews = 256

// viewMemory limits the total size of precomputed rankings, in bytes. Their size grows with the
// number of sites, and any zone may have many site sets.
const viewMemory = 256 << 20

// Rankings builds and caches the rankings for the current place.Table, one per set of sites.
type Rankings struct {
	load  func() *place.Table
	table *place.Table
	base  *place.View
	net   *netdistance.Network

	most int // memory limit in bytes; see viewMemory
	mu   sync.Mutex
	made map[string]weak.Pointer[Current]
	// routes caches the country lookup for sites that are in several sets.
	routes map[towns.Point]*netdistance.Site
}

// NewRankings returns a Rankings that loads its table on first use, so servers without steering
// never load it.
func NewRankings(load func() *place.Table) *Rankings {
	return &Rankings{load: load, most: viewMemory, made: map[string]weak.Pointer[Current]{}}
}

// RankOnDemand stops k from precomputing orders, which is wasted on a few questions. Call it before
// k is used.
func (k *Rankings) RankOnDemand() { k.most = 0 }

// Table returns the location table, loading it if necessary.
func (k *Rankings) Table() *place.Table {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ready()
	return k.table
}

// ready loads the location table on first use. k.mu is held.
func (k *Rankings) ready() {
	if k.table == nil {
		k.table = k.load()
		k.base = k.table.ByPlace()
	}
	if k.net == nil {
		k.net = netdistance.New()
		k.routes = map[towns.Point]*netdistance.Site{}
	}
}

// Get returns the ranking for a set of sites, reusing an existing one if possible.
func (k *Rankings) Get(sites []Site, overrides []Override, mapped *Mapping) *Current {
	key := rankingKey(sites, overrides, mapped)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ready()
	if r := k.made[key].Value(); r != nil {
		return r
	}
	octets, live := 0, 0
	for old, p := range k.made {
		if r := p.Value(); r == nil {
			delete(k.made, old)
		} else if live++; live == maxViews {
			break // the view limit is reached, and a full scan would be quadratic
		} else {
			octets += r.Load().viewSize()
		}
	}
	r := k.newRanking(sites, overrides, mapped)
	if len(k.made) < maxViews && octets < k.most {
		r.compute()
	}
	set := new(Current)
	set.Store(r)
	k.made[key] = weak.Make(set)
	return set
}

// Uncached returns an uncached ranking with no precomputed orders.
func (k *Rankings) Uncached(sites []Site, overrides []Override, mapped *Mapping) *Ranking {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ready()
	return k.newRanking(sites, overrides, mapped)
}

// newRanking returns a ranking with no precomputed orders. k.mu is held.
func (k *Rankings) newRanking(sites []Site, overrides []Override, mapped *Mapping) *Ranking {
	r := &Ranking{Sites: sites, Net: k.net, Routes: make([]*netdistance.Site, len(sites)), Table: k.table, Places: k.base, Mapping: mapped}
	r.name(overrides)
	if len(k.routes) > 4*MaxSites {
		clear(k.routes) // bound memory use when site locations keep changing
	}
	for i := range sites {
		if s := &sites[i]; s.Placed {
			if k.routes[s.At] == nil {
				k.routes[s.At] = k.net.Site(s.At)
			}
			r.Routes[i] = k.routes[s.At]
		}
	}
	return r
}

// rankingKey encodes all inputs of a ranking.
func rankingKey(sites []Site, overrides []Override, mapped *Mapping) string {
	var b strings.Builder
	for i := range sites {
		s := &sites[i]
		fmt.Fprintf(&b, "%t %v %v %v %v %v|", s.Placed, s.At, s.Subdivisions, s.Countries, s.ASNs, s.Continents)
	}
	fmt.Fprint(&b, overrides)
	if mapped != nil {
		fmt.Fprintf(&b, "%x %x", mapped.Digest, sha256.Sum256(fmt.Append(nil, mapped.Steps, mapped.Joints)))
	}
	return b.String()
}
