package steer

import (
	"math/bits"
	"slices"

	"geodns/internal/dns/steertxt"
)

// weightUnit is a weight of 1 in fixed point, since a site's members get fractional weights.
const weightUnit = 1 << 32

// scaled returns a*b/c without overflow, provided b <= c.
func scaled(a, b, c uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	q, _ := bits.Div64(hi, lo, c)
	return q
}

// weigh assigns weights to a family's members. A member has its own weight if weight= lists its
// node or address; the others share their site's weight. If weight= lists only other sites, a
// site's weight defaults to its number of nodes.
func (b *ruleBuilder) weigh(f Family) {
	if b.spec.Pick != steertxt.PickWeighted {
		return
	}
	fam := &b.rule.family[f]
	fromIPv4 := b.weightsFromIPv4(f)
	fam.weights = make([]uint64, len(fam.members))
	records := map[uint32]uint64{} // number of records sharing each node's weight
	listedByAddress := make([]bool, len(fam.members))
	for i := range fam.members {
		m := &fam.members[i]
		m.shares = m.site // unless weight= lists its node or address
		// The most specific weight wins: the address's, then the node's, then 1.
		own := uint64(1)
		if m.unit != noUnit {
			var listed bool
			own, listed = fromIPv4[m.unit]
			if !listed {
				own, listed = b.weightOfNode(m.unit)
			}
			if listed {
				m.shares = NoSite
			}
		}
		if n, ok := b.weightOf(m.name()); ok {
			own = n
			m.shares = NoSite
			listedByAddress[i] = true
		} else if m.unit != noUnit {
			records[m.unit]++
		}
		fam.weights[i] = own * weightUnit
	}
	// The records that took their node's weight divide it among themselves.
	for i := range fam.members {
		if m := &fam.members[i]; m.unit != noUnit && !listedByAddress[i] {
			fam.weights[i] /= records[m.unit]
		}
	}
	if !slices.ContainsFunc(b.spec.Weights, func(w steertxt.Weight) bool { return b.names.site(w.What) != nil }) {
		return // no site weights, so each node counts individually
	}
	for s, at := range b.rule.sites {
		b.share(fam, SiteID(s), b.p.Sites[at].Name)
	}
}

// share divides a site's weight among its members that have no explicit weight.
func (b *ruleBuilder) share(fam *family, s SiteID, name string) {
	var sum uint64
	var count uint64 // of nodes; a record without a node counts as one
	nodes := map[uint32]bool{}
	for i := range fam.members {
		if m := &fam.members[i]; m.shares == s && fam.weights[i] > 0 {
			sum += fam.weights[i]
			if m.unit == noUnit || !nodes[m.unit] {
				count++
			}
			nodes[m.unit] = true
		}
	}
	if sum == 0 {
		return
	}
	total := count * weightUnit // unless weight= lists the site
	if n, ok := b.weightOf(name); ok {
		total = n * weightUnit
		fam.bySite[s].weight = total
		fam.shared = true
	}
	for i := range fam.members {
		if fam.members[i].shares == s {
			fam.weights[i] = scaled(total, fam.weights[i], sum)
		}
	}
}

// weightOf returns the policy's weight for a site, node or address.
func (b *ruleBuilder) weightOf(what string) (n uint64, ok bool) {
	if b.weights == nil {
		b.weights = make(map[string]uint64, len(b.spec.Weights))
		for _, w := range slices.Backward(b.spec.Weights) { // the first entry for a name wins
			b.weights[w.What] = uint64(w.Weight)
		}
	}
	n, ok = b.weights[what]
	return n, ok
}

// weightOfNode returns a node's weight, and whether the policy lists it.
func (b *ruleBuilder) weightOfNode(unit uint32) (n uint64, listed bool) {
	node := &b.p.Nodes[unit]
	if n, listed = b.weightOf(node.Name); listed {
		return n, true
	}
	return uint64(node.Weight), false
}

// weigh fills in the weights of the listed members and returns their sum. An explicit site weight
// is divided among that site's listed members. sums is scratch space with one entry per site.
func (f *family) weigh(list []uint16, weights, sums []uint64) (sum uint64) {
	for at, i := range list {
		weights[at] = f.weights[i]
		sum += weights[at]
	}
	if !f.shared || len(list) == len(f.members) {
		return sum
	}
	// Some records are missing. Scale up the rest of each site, so that the site keeps its weight.
	for _, i := range list {
		if s := f.members[i].shares; s != NoSite {
			sums[s] = 0
		}
	}
	for at, i := range list {
		if s := f.members[i].shares; s != NoSite {
			sums[s] += weights[at]
		}
	}
	sum = 0
	for at, i := range list {
		if s := f.members[i].shares; s != NoSite && f.bySite[s].weight > 0 && sums[s] > 0 {
			weights[at] = scaled(f.bySite[s].weight, weights[at], sums[s])
		}
		sum += weights[at]
	}
	return sum
}

// weighted draws up to k entries by weight, without replacement, and moves them to the front. sum
// is the total weight. Entries of weight 0 are drawn only if all weights are 0. It returns the
// number drawn.
func weighted(list []uint16, weights []uint64, k int, sum, draw uint64) (n int) {
	// Per-block sums let a draw skip whole blocks.
	const block = 32
	var blocks [MaxMembers / block]uint64
	for at, w := range weights {
		blocks[at/block] += w
	}
	allZero := sum == 0
	for ; n < k && (sum > 0 || allZero); n++ {
		j := n // becomes the position of the drawn entry; list[:n] has been drawn already
		if allZero {
			j += int(below(next(&draw), uint64(len(list)-n)))
		} else {
			// Walk along the weights until a random point in their sum is reached.
			at := below(next(&draw), sum)
			for {
				if b := blocks[j/block]; j%block == 0 && at >= b {
					at -= b
					j += block
				} else if at >= weights[j] {
					at -= weights[j]
					j++
				} else {
					break
				}
			}
		}
		// Swap the entry to the front. Its block gets the weight of the entry that takes its place.
		sum -= weights[j]
		blocks[j/block] += weights[n] - weights[j]
		list[n], list[j] = list[j], list[n]
		weights[n], weights[j] = weights[j], weights[n]
	}
	return n
}

// redrawRatio is the minimum ratio of candidates to picks at which retrying duplicates is cheaper
// than scanning all candidates.
const redrawRatio = 4

// maxRedraws limits retries, which are frequent when one weight dominates.
const maxRedraws = 8

// draw selects up to k entries by weight, using precomputed cumulative weights. It redraws
// duplicates, which preserves the proportions of the other entries.
func (c *Chooser) draw(in *Inputs, fam *family, list []uint16, sums []uint64, k int) []uint16 {
	sum := sums[len(sums)-1]
	state := in.Draw
	var picks []uint16
	if k*redrawRatio <= len(list) && sum > 0 {
		picks = c.reservePicks(k)[:0]
		for left := 2*k + maxRedraws; left > 0 && len(picks) < cap(picks); left-- {
			at := below(next(&state), sum)
			j, _ := slices.BinarySearch(sums, at+1) // the first entry whose cumulative weight exceeds at
			if !slices.Contains(picks, list[j]) {
				picks = append(picks, list[j])
			}
		}
		if len(picks) == k {
			return picks
		}
	}
	// The list is short or one weight dominates. Draw the remaining picks from the unpicked
	// entries, with fresh random numbers.
	all := c.copyPicks(list)
	if all == nil {
		return nil
	}
	weights := c.scores[:len(all)]
	for at, i := range all {
		weights[at] = fam.weights[i]
	}
	// Move the picks so far to the front, and take their weights out of the sum.
	n := len(picks)
	for at, i := range picks {
		j := at + slices.Index(all[at:], i)
		all[at], all[j] = all[j], all[at]
		weights[at], weights[j] = weights[j], weights[at]
		sum -= weights[at]
	}
	if n == 0 || sum > 0 { // entries of weight 0 never join one that has a weight
		n += weighted(all[n:], weights[n:], k-n, sum, state)
	}
	return all[:n]
}

// Chances returns each candidate's probability of coming first with pick=weighted. It returns nil
// if all weights are 0, which makes all candidates equally likely.
func (r *Rule) Chances(f Family, candidates []uint16) (chances []float64) {
	weights := make([]uint64, len(candidates))
	sum := r.family[f].weigh(candidates, weights, make([]uint64, len(r.sites)))
	if sum == 0 {
		return nil
	}
	for _, w := range weights {
		chances = append(chances, float64(w)/float64(sum))
	}
	return chances
}
