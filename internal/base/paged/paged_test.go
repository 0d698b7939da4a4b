package paged

import (
	"slices"
	"testing"

	"geodns/tests/harness/suite"
)

// Every version must keep its items, whatever happens to its clones.
func TestClones(t *testing.T) {
	r := suite.Rand(t, 1)
	lists, want := []List[int]{Of(make([]int, 3*pageSize))}, [][]int{make([]int, 3*pageSize)}
	for range 500 {
		from, n := r.IntN(len(lists)), max(0, r.IntN(4)*pageSize+r.IntN(5)-2)
		l, items := lists[from].Clone(n), make([]int, n)
		copy(items, want[from])
		for range min(n, 3) {
			i := [...]int{r.IntN(n), n - 1}[r.IntN(2)]
			items[i] = r.Int()
			l.Set(i, items[i])
		}
		lists, want = append(lists, l), append(want, items)
	}
	for i, l := range lists {
		var all []int
		for _, item := range l.All {
			all = append(all, item)
		}
		if !slices.Equal(l.Slice(), want[i]) || !slices.Equal(all, want[i]) {
			t.Fatalf("version %d: Slice() = %v, and iterating gives %v; want %v", i, l.Slice(), all, want[i])
		}
	}
}
