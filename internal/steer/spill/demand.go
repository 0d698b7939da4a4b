package spill

import (
	"cmp"
	"slices"
)

const (
	// maxNetworkShare caps the load counted from one public source network, as a fraction of
	// capacity. An attacker can send any number of queries for any client subnet, whereas real load
	// comes from many networks.
	maxNetworkShare = 0.25
	// MaxNetworks is how many source networks a server reports. That many can fill the capacity
	// despite the cap, so more would add nothing.
	MaxNetworks = 4
)

// Demand is the answer rate that one name server would send to a site or node if it diverted no
// clients. Unlike rates, demands do not depend on what the other servers decide, so their sum settles.
type Demand struct {
	Key      uint64    // identifies the site or node on all servers
	Rate     float64   // per second
	Networks []Network // the parts of Rate that come from the busiest source networks
}

// Network is the demand from one source network.
type Network struct {
	ID   uint64
	Rate float64
}

// Busiest returns d with only its MaxNetworks busiest networks.
func (d Demand) Busiest() Demand {
	d.Networks = slices.SortedFunc(slices.Values(d.Networks), func(a, b Network) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(a.ID, b.ID))
	})
	d.Networks = d.Networks[:min(len(d.Networks), MaxNetworks)]
	return d
}

// Rate returns the answer rate that counts against a capacity if all servers admit the same share
// of their demands.
func Rate(capacity, share float64, demands ...Demand) (rate float64) {
	networks := map[uint64]float64{}
	for _, d := range demands {
		rate += sane(d.Rate) * share
		for _, n := range d.Networks {
			networks[n.ID] += sane(n.Rate) * share
		}
	}
	for _, n := range networks {
		rate -= max(0, n-maxNetworkShare*capacity)
	}
	return max(0, rate)
}

// sane returns 0 for a rate that no server can have measured. A NaN or infinity from a peer would
// otherwise stay in the moving average permanently.
func sane(rate float64) float64 {
	if rate > 0 && rate < 1e12 {
		return rate
	}
	return 0
}
