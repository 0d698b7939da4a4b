package steer

import "geodns/internal/dns/steertxt"

// quick is the fast path for when nothing is down or drained. The candidates are precomputed, and a
// rotation is a subslice of them. It either gives the same result as the full chain or returns
// false without side effects.
func (c *Chooser) quick(in *Inputs, r *Rule, fam *family, order []SiteID, res *Result) bool {
	if !r.untroubled(in, r.family[V4].troubles) || !r.untroubled(in, r.family[V6].troubles) {
		return false
	}
	if r.perSite && r.hasFloor() {
		return false // the floor counts the addresses of each host, which group.whole does not cover
	}
	// list holds the candidates twice: those of all sites, unless the policy chooses a site.
	list, sums := fam.twice, fam.sums
	site := NoSite
	if choosesSite := order != nil || r.steps != nil; choosesSite {
		if site = r.firstWhole(in, fam, order); site == NoSite {
			return false
		}
		list, sums = fam.bySite[site].twice, fam.bySite[site].sums
		if int(site) >= len(r.sites) {
			site = NoSite // a step of several sites
		}
	} else if r.hasFloor() || r.def != NoSite || r.perSite {
		return false // the candidates may not be all records: see together
	}
	n := len(list) / 2
	if n == 0 {
		return false
	}
	k := n
	c.among = list[:n]
	if r.answers > 0 {
		k = min(n, r.answers)
	}
	switch {
	case r.pick == steertxt.PickWeighted && n > 1:
		res.Pick = c.draw(in, fam, list[:n], sums, k)
		res.Site = site
		return true
	case r.pick == steertxt.PickSticky && !in.NoClient:
		if len(fam.members) > 1 {
			res.Scope = max(res.Scope, StickyScope(&in.Client)) // even with one candidate: see pick
		}
		if n == 2 {
			// Both orders of two records are rotations, so they need no copy.
			start := fam.stickyOfTwo(&in.Client, list)
			res.Pick = list[start : start+k : start+k]
		} else if res.Pick = c.copyPicks(list[:n]); res.Pick != nil {
			c.sticky(in, fam, res.Pick, k)
			res.Pick = res.Pick[:k]
		}
		res.Site = site
		return true
	case site == NoSite && k < n && fam.sites.several(list[:n]):
		// The answer has fewer records than there are candidates, and must span sites.
		if k == 2 { // a pair needs no copy of the list
			if res.Pick = c.reservePicks(2); res.Pick != nil {
				res.Pick[0], res.Pick[1] = fam.sites.drawPair(list[:n], in.Draw)
			}
			return true
		}
		if res.Pick = c.copyPicks(list[:n]); res.Pick != nil {
			fam.sites.draw(res.Pick, 0, k, in.Draw)
			res.Pick = res.Pick[:k]
		}
		return true
	}
	// Rotate the candidates. A rotation of all records needs no pick list.
	start := 0
	if n > 1 {
		start = int(below(mix(in.Draw), uint64(n)))
	}
	res.Site = site
	if n == len(fam.members) && k == n && n > 1 {
		res.First = start
		return true
	}
	res.Pick = list[start : start+k : start+k]
	return true
}

// firstWhole returns the first site with enough records in fam to satisfy floor=. It returns NoSite
// if there is none or the slow path is needed.
func (r *Rule) firstWhole(in *Inputs, fam *family, order []SiteID) SiteID {
	for _, s := range order {
		if g := &fam.bySite[s]; len(g.members) > 0 && g.whole {
			return s
		}
	}
	if r.active(in) >= 0 || r.needsWriter != nil {
		return NoSite // the failover's state or its writer decides, and not the order
	}
	for i := range r.steps {
		s := r.steps[i].site
		if s != NoSite && !r.hasRecordsAt(s) {
			continue
		}
		if s == NoSite || len(fam.bySite[s].members) == 0 || !fam.bySite[s].whole {
			return NoSite // the failover step may have only the other address family
		}
		return s
	}
	return NoSite
}
