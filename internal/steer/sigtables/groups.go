package sigtables

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// grouped is a record on its way into a group.
type grouped struct {
	data   []byte
	site   steer.SiteID
	weight uint64 // 0 unless weights choose the records of an answer
	was    int    // its group in the previous version, or -1
}

// groups divides the set's records into groups of at most size, by group number. Records stay in
// the groups that old has for them as long as the groups are reasonably even, so that a change renews
// few signatures.
func groups(p *steer.Program, s *steer.AnswerSet, old []dnssec.Table, size int) [][][]byte {
	if s.Deny {
		return make([][][]byte, 1)
	}
	was := map[[8]byte]int{}
	for g := range old {
		for _, hash := range old[g].Hashes {
			was[hash] = g + 1
		}
	}
	all := slices.Collect(wire.Records(s.Packed))
	if s.Whole && len(all) > size {
		return nil
	}
	if !s.Whole && s.Rule != nil && answersOne(s.Rule) {
		size = 1
	}
	var members []steer.Member // nil if the records need no order
	var clusterOf []int
	weighed := false
	if len(all) > size && size > 1 && s.Rule != nil {
		members = p.AllUp().Members(s.Rule, s.Type)
		answers := s.Rule.Traits().Answers
		clusterOf = clusters(s.Rule, members)
		weighed = answers > 0 && answers <= size
	}
	byCluster := map[int][]grouped{}
	seen := map[[8]byte]bool{}
	for i, data := range all {
		hash := dnssec.HashRecord(s.Type, data)
		if seen[hash] {
			continue // several sites may have the same host
		}
		seen[hash] = true
		x := grouped{data: data, was: was[hash] - 1}
		cluster := 0
		if i < len(members) {
			x.site = members[i].SiteID
			cluster = clusterOf[i]
			if weighed {
				x.weight = members[i].Weight
			}
		}
		byCluster[cluster] = append(byCluster[cluster], x)
	}
	var list [][]grouped
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		list = append(list, divide(byCluster[cluster], size)...)
	}
	return numbered(list)
}

// answersOne reports whether a rule's answers always have one record.
func answersOne(r *steer.Rule) bool {
	t := r.Traits()
	return t.Answers == 1 || (r.FailsOver() && !t.SiteStep && !t.JointStep)
}

// clusters gives the same number to those of a rule's records that its answers combine: the records
// of a site, of a step, or all.
func clusters(r *steer.Rule, members []steer.Member) []int {
	of := make([]int, len(members))
	for i := range members {
		of[i] = members[i].Step() + 1
	}
	if r.Spec.Policy.Sequence() != steertxt.ByPlace {
		return of
	}
	joined := make([]int, r.Sites()) // by SiteID
	for s := range joined {
		joined[s] = s + 1
	}
	if r.Map() != nil {
		for _, sites := range r.Map().Joints {
			for _, s := range sites[1:] {
				for from, i := joined[s], 0; i < len(joined); i++ {
					if joined[i] == from {
						joined[i] = joined[sites[0]]
					}
				}
			}
		}
	}
	for i := range members {
		if s := members[i].SiteID; s != steer.NoSite {
			of[i] = joined[s]
		}
	}
	return of
}

// divide splits one cluster into groups.
func divide(records []grouped, size int) [][]grouped {
	slices.SortFunc(records, func(a, b grouped) int { return cmp.Or(cmp.Compare(a.site, b.site), bytes.Compare(a.data, b.data)) })
	need := (len(records) + size - 1) / size
	if slices.ContainsFunc(records, func(x grouped) bool { return x.weight != records[0].weight }) {
		return divideByWeight(records, need)
	}
	kept := map[int][]grouped{}
	for _, x := range records {
		kept[x.was] = append(kept[x.was], x)
	}
	added := kept[-1]
	delete(kept, -1)
	groups := make([][]grouped, max(need, len(kept)))
	for i, was := range slices.Sorted(maps.Keys(kept)) {
		groups[i] = kept[was]
	}
	bySize := func(a, b []grouped) int { return len(a) - len(b) }
	for _, x := range added {
		least := len(slices.MinFunc(groups, bySize))
		i := slices.IndexFunc(groups, func(g []grouped) bool { return len(g) == least })
		groups[i] = append(groups[i], x)
	}
	if len(slices.MaxFunc(groups, bySize)) <= size && 2*len(slices.MinFunc(groups, bySize)) >= len(records)/need &&
		(need > 1 || len(groups) == 1) {
		return groups
	}
	// Deal the records out in turn, so that each group gets some of every site.
	groups = make([][]grouped, need)
	for i, x := range records {
		groups[i%need] = append(groups[i%need], x)
	}
	return groups
}

// divideByWeight puts records of similar weight together. A heavy record among light ones would bring
// one of them into each of its answers.
func divideByWeight(records []grouped, need int) (groups [][]grouped) {
	slices.SortStableFunc(records, func(a, b grouped) int { return cmp.Compare(b.weight, a.weight) })
	for ; need > 0; need-- {
		n := (len(records) + need - 1) / need
		groups = append(groups, records[:n])
		records = records[n:]
	}
	return groups
}

// numbered returns the groups' records by group number. A group keeps its number if that leaves no gap.
func numbered(groups [][]grouped) [][][]byte {
	out := make([][][]byte, len(groups))
	var moved [][][]byte
	for _, g := range groups {
		var records [][]byte
		was := -1
		for _, x := range g {
			records = append(records, x.data)
			was = max(was, x.was)
		}
		slices.SortFunc(records, bytes.Compare)
		if was >= 0 && was < len(out) && out[was] == nil {
			out[was] = records
		} else {
			moved = append(moved, records)
		}
	}
	for i := range out {
		if out[i] == nil {
			out[i], moved = moved[0], moved[1:]
		}
	}
	return out
}
