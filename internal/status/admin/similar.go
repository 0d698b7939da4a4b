package admin

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

// maxSimilar limits the names that are suggested for one that was not found.
const maxSimilar = 5

// FindSimilar returns q for each of the steered names that are nearest to its name. The name may lack its last labels.
func (ex *Explainer) FindSimilar(q control.Question) (list []control.Question) {
	typed := strings.TrimSuffix(q.Name, ".")
	fewestEdits := min(3, len(typed)/2)
	for z := range ex.Snapshot.Load().Zones.Each {
		if z.Steering == nil {
			continue
		}
		for _, r := range z.Steering.Rules() {
			name := strings.TrimSuffix(wire.NameString(slices.Concat(r.Owner, z.Apex())), ".")
			edits := countEdits(typed, name, fewestEdits)
			if edits > fewestEdits {
				continue
			}
			if edits < fewestEdits {
				fewestEdits, list = edits, nil
			}
			for _, t := range r.TypeList() {
				list = append(list, control.Question{Name: name, Type: wire.TypeString(t), Client: q.Client, ECS: q.ECS})
			}
		}
	}
	rank := map[string]int{q.Type: -1} // each name keeps the type of q, if that is steered
	slices.SortFunc(list, func(a, b control.Question) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), rank[a.Type]-rank[b.Type], strings.Compare(a.Type, b.Type))
	})
	list = slices.CompactFunc(list, func(a, b control.Question) bool { return a.Name == b.Name })
	return list[:min(len(list), maxSimilar)]
}

// countEdits returns the least edit distance from typed to the first labels of name, or to all of them.
// It returns limit+1 if that is more than limit.
func countEdits(typed, name string, limit int) int {
	least := limit + 1
	for end := max(1, len(typed)-limit); end <= min(len(name), len(typed)+limit); end++ {
		if end == len(name) || name[end] == '.' {
			least = min(least, humanize.Distance(typed, name[:end]))
		}
	}
	return least
}
