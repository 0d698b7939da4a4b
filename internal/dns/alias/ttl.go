package alias

import (
	"slices"

	"geodns/internal/dns/steertxt"
)

// TTLRange is what look-ups have shown of an outside host's TTL, in seconds. A resolver reports only the time that is
// left in its cache, so the host's TTL is at least Low, and a TTL up to High may be right too. It is zero before the first look-up.
type TTLRange struct{ Low, High uint32 }

// choose keeps a published TTL that may be right, so that neither a countdown nor a restart makes a version.
func (r TTLRange) choose(published uint32) uint32 {
	if r == (TTLRange{}) || (r.Low <= published && published <= r.High) {
		return published
	}
	return r.Low
}

// limitTTL lowers n.ttl to that of the outside hosts. Their providers may give an expired address to another customer.
func (n *name) limitTTL(found []steertxt.Found) {
	before, _ := Notes(n.last, n.owner)
	for i := range found {
		f := &found[i]
		if !f.Outside {
			continue
		}
		seen := n.out.Outside[f.Host()].TTL
		wasPublished := func(b steertxt.Found) bool { return b.Host() == f.Host() && !b.Pending }
		if !slices.ContainsFunc(before, wasPublished) { // the published TTL says nothing about this host
			seen.High = seen.Low
		}
		n.ttl = min(n.ttl, seen.choose(publishedTTL(n.last, n.owner)))
	}
}
