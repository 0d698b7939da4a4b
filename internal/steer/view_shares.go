package steer

import (
	"cmp"
	"math"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
)

// Resolvers shuffle an answer, so its records share its clients equally, whichever came first. This file
// computes the shares that follow, for reports. It is not on the query path.

// Shares returns the share of the clients that each candidate gets. With pick=sticky, these are the shares
// of many networks.
func (in *Inputs) Shares(r *Rule, f Family, candidates []uint16) []float64 {
	if r.Kind() == Targets {
		return in.targetShares(r, candidates)
	}
	fam := &r.family[f]
	k := cmp.Or(r.answers, len(candidates))
	groups := in.signedGroups(r, f, candidates)
	if fam.weights != nil {
		// If all weights are 0, the records are drawn evenly, as below.
		weights := make([]uint64, len(candidates))
		if fam.weigh(candidates, weights, make([]uint64, len(r.sites))) > 0 {
			return WeightedShares(weights, groups, k)
		}
	}
	// The first record chooses the group, and the rest of the answer comes from it.
	byGroup := map[int][]uint16{}
	for at, i := range candidates {
		byGroup[groups[at]] = append(byGroup[groups[at]], i)
	}
	byRecord := make([]float64, len(fam.members))
	for _, list := range byGroup {
		part := float64(len(list)) / float64(len(candidates))
		for at, share := range fam.sites.shares(list, k) {
			byRecord[list[at]] = part * share
		}
	}
	shares := make([]float64, len(candidates))
	for at, i := range candidates {
		shares[at] = byRecord[i]
	}
	return shares
}

// signedGroups returns the group of each candidate in a signed zone. Otherwise all are in group 0.
func (in *Inputs) signedGroups(r *Rule, f Family, candidates []uint16) []int {
	groups := make([]int, len(candidates))
	if in.Signatures == nil {
		return groups
	}
	if set := in.Signatures.Own(r, f, 0); set != nil {
		for at, i := range candidates {
			groups[at] = int(set.places[i] / dnssec.MaxGroup)
		}
	}
	return groups
}

// targetShares is Shares for MX and SRV. Clients use the best priority that works, and SRV weights within it.
func (in *Inputs) targetShares(r *Rule, candidates []uint16) []float64 {
	// An answer may keep a failed host for the sake of mail (see need), but that host gets no clients.
	used := slices.DeleteFunc(slices.Clone(candidates), func(i uint16) bool {
		return r.eligible(in, &r.hosts[i].member, Reached) == Down
	})
	if len(used) == 0 {
		used = slices.Clone(candidates)
	}
	best := uint16(math.MaxUint16)
	for _, i := range used {
		best = min(best, r.hosts[i].priority)
	}
	used = slices.DeleteFunc(used, func(i uint16) bool { return r.hosts[i].priority != best })
	parts := r.hostSites.shares(used, r.answers) // unless SRV weights replace them
	if r.filteredType == wire.TypeSRV && !r.evenWeights(used) {
		sum := 0.0
		for at, i := range used {
			parts[at] = float64(r.hosts[i].weight / srvWeightUnit) // the weight in the record, which may be 0
			sum += parts[at]
		}
		for at := range parts {
			parts[at] /= sum
		}
	}
	shares := make([]float64, len(candidates))
	for at, i := range used {
		shares[slices.Index(candidates, i)] = parts[at]
	}
	return shares
}

// shareDraws is the number of answers from which a share is estimated, to about 0.3 percentage points.
const shareDraws = 20_000

// weightClass stands for the records that have the same weight and group, and so the same share.
type weightClass struct {
	weight uint64
	group  int
}

// WeightedShares returns each record's share of the clients, if an answer has a first record by weight and
// others of its group, as in SignedSet.Fit. Some weight must be positive. The result does not depend on
// the order of the records, so that equal policies compare as equal.
func WeightedShares(weights []uint64, groups []int, answers int) []float64 {
	var records []weightClass
	sizes := map[weightClass]int{}
	total := 0.0
	for i, w := range weights {
		if w > 0 {
			class := weightClass{w, groups[i]}
			records = append(records, class)
			sizes[class]++
			total += float64(w)
		}
	}
	slices.SortFunc(records, func(a, b weightClass) int {
		return cmp.Or(cmp.Compare(a.weight, b.weight), cmp.Compare(a.group, b.group))
	})
	// Let each class come first in turn, and divide those clients among the records of their answers.
	sums := map[weightClass]float64{}
	for at, first := range records {
		if at > 0 && first == records[at-1] {
			continue // this class has had its turn
		}
		chance := float64(first.weight) * float64(sizes[first]) / total
		if answers == 1 {
			sums[first] = chance
			continue
		}
		others := slices.Delete(slices.Clone(records), at, at+1)
		others = slices.DeleteFunc(others, func(x weightClass) bool { return x.group != first.group })
		k := min(answers-1, len(others))
		part := chance / float64(1+k)
		sums[first] += part
		for i, included := range inclusion(others, k, int(math.Ceil(chance*shareDraws))) {
			sums[others[i]] += part * included
		}
	}
	shares := make([]float64, len(weights))
	for i, w := range weights {
		if class := (weightClass{w, groups[i]}); w > 0 {
			shares[i] = sums[class] / float64(sizes[class])
		}
	}
	return shares
}

// inclusion returns each record's chance of being among k that are drawn by weight. Where no simple formula
// exists, it makes the given number of draws.
func inclusion(records []weightClass, k, draws int) []float64 {
	if k == len(records) {
		return slices.Repeat([]float64{1}, k)
	}
	chances := make([]float64, len(records))
	var sum uint64
	for _, x := range records {
		sum += x.weight
	}
	if k == 1 {
		for i, x := range records {
			chances[i] = float64(x.weight) / float64(sum)
		}
		return chances
	}
	list := make([]uint16, len(records))
	weights := make([]uint64, len(records))
	var seed uint64
	for range draws {
		for i, x := range records {
			list[i] = uint16(i)
			weights[i] = x.weight
		}
		for _, i := range list[:weighted(list, weights, k, sum, next(&seed))] {
			chances[i] += 1 / float64(draws)
		}
	}
	return chances
}
