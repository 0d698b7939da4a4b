package snapshot

import (
	"maps"
	"strconv"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

// After random changes, the summaries cover exactly the current zones, and few zones are revisited.
func TestSummaries(t *testing.T) {
	r, table := suite.Rand(t, 2), many(2000)
	apex := func() wire.Domain { return name(strconv.Itoa(r.IntN(20))) }
	var cache Summaries[[]*Served]
	for step := range 50 {
		table = table.With(Change{Put: []*Served{Unavailable(apex())}, Remove: []wire.Domain{apex()}})
		got, want, visited := map[*Served]int{}, map[*Served]int{}, 0
		for list := range cache.Each(table, func(list *[]*Served, s *Served) { *list, visited = append(*list, s), visited+1 }) {
			for _, s := range *list {
				got[s]++
			}
		}
		for s := range table.Each {
			want[s]++
		}
		if !maps.Equal(got, want) || step > 0 && visited > 50 {
			t.Fatalf("step %d: visited %d zones; the summaries are correct: %t", step, visited, maps.Equal(got, want))
		}
	}
}
