package overview

import (
	"net/netip"
	"slices"
	"sync"

	"geodns/internal/control"
	"geodns/internal/operate/cached"
)

// This file tells a drained node that was retired from one that was renamed. Neither matches its drain any more, but
// only the second is back in service.

// drainTarget is what a drain names.
type drainTarget struct{ name, zone, owner string }

func targetOf(d *control.Drain) drainTarget { return drainTarget{d.Name, d.Zone, d.Owner} }

// coverage is what a drain kept out of the answers, and the steered names that used it.
type coverage struct {
	addrs        map[netip.Addr]bool
	hosts, names map[string]bool
}

// coverages remembers what each drain covered when it last matched. It is not stored.
type coverages struct {
	mu   sync.Mutex
	last map[drainTarget]*coverage
}

// update returns the coverage of each drain, if it is known, and forgets all other drains.
func (c *coverages) update(s *survey, drains []control.Drain) map[drainTarget]*coverage {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := map[drainTarget]*coverage{}
	for _, d := range drains {
		key := targetOf(&d)
		next[key] = c.last[key]
		if nodes, _ := s.drains.drained(&d); len(nodes) > 0 {
			next[key] = coverageOf(nodes)
		}
	}
	c.last = next
	return next
}

func coverageOf(nodes []*node) *coverage {
	c := &coverage{addrs: map[netip.Addr]bool{}, hosts: map[string]bool{}, names: map[string]bool{}}
	for _, n := range nodes {
		for _, a := range slices.Concat(n.addrs, n.hostAddrs) {
			c.addrs[a] = true
		}
		if n.host != "" {
			c.hosts[n.host] = true
		}
		for _, of := range n.names {
			c.names[of.Name] = true
		}
	}
	return c
}

// retired reports whether it is known that nothing that a drain covered is back in service. c may be nil.
func (tr *tracer) retired(d *control.Drain, c *coverage) bool {
	if c == nil {
		return tr.WasRetired != nil && tr.WasRetired(d)
	}
	tr.readOffers()
	return !slices.ContainsFunc(tr.offers, func(o cached.Offer) bool {
		leadsThere := o.Left.IsZero() && (c.addrs[o.Addr] || c.hosts[o.Host])
		// The drain never applied to other unsteered names, such as the machine's own.
		neverCovered := o.Plain && o.Name != "" && !c.names[short(o.Name)]
		return leadsThere && !neverCovered
	})
}

// markRetired sets Drain.Retired in the status, so that its list of drains agrees with the incidents.
func (dl *drainList) markRetired(target drainTarget) {
	for i := range dl.Status.Nodes.Drains {
		if d := &dl.Status.Nodes.Drains[i]; targetOf(d) == target {
			d.Retired = true
		}
	}
}
