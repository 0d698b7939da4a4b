package sigtables

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// leastShareChange is the smallest change of a share that is reported.
const leastShareChange = 0.01

// changedShares describes the addresses of a rule whose share of clients changes most in a signed zone,
// or returns "". It assumes that all are live. known caches the estimates.
func changedShares(p *steer.Program, r *steer.Rule, size int, known map[string][]float64) string {
	type change struct {
		name          string
		before, after float64
	}
	var list []change
	for _, set := range steer.AnswerSets(p, r) {
		all := p.AllUp().Members(r, set.Type)
		if set.Label != steer.TypeLabel(set.Type) || r.Spec.Pick != steertxt.PickWeighted || r.Kind() != steer.Addresses {
			continue // with equal chances, each record of a group makes up for its absence from the others
		}
		groupOf := map[string]int{}
		for g, records := range groups(p, &set, nil, size) {
			for _, data := range records {
				groupOf[string(data)] = g
			}
		}
		records := slices.Collect(wire.Records(set.Packed))
		clusterOf := clusters(r, all)
		for _, cluster := range slices.Compact(slices.Sorted(slices.Values(clusterOf))) {
			var members, groups []int
			var weights []uint64
			for i, data := range records {
				if clusterOf[i] == cluster {
					members = append(members, i)
					groups = append(groups, groupOf[string(data)])
					weights = append(weights, all[i].Weight)
				}
			}
			if len(members) <= size || slices.Min(weights) == slices.Max(weights) {
				continue
			}
			shares := func(groups []int) []float64 {
				key := fmt.Sprint(weights, groups, r.Traits().Answers)
				if known[key] == nil {
					known[key] = steer.WeightedShares(weights, groups, cmp.Or(r.Traits().Answers, len(weights)))
				}
				return known[key]
			}
			before, after := shares(make([]int, len(members))), shares(groups)
			for at, i := range members {
				if math.Abs(after[at]-before[at]) >= leastShareChange {
					list = append(list, change{all[i].Name(), before[at], after[at]})
				}
			}
		}
	}
	slices.SortStableFunc(list, func(a, b change) int { return cmp.Compare(math.Abs(b.after-b.before), math.Abs(a.after-a.before)) })
	var texts []string
	for _, c := range list[:min(len(list), 3)] {
		texts = append(texts, fmt.Sprintf("%s gets %.0f%% instead of %.0f%%", c.name, 100*c.after, 100*c.before))
	}
	return strings.Join(texts, ", ")
}
