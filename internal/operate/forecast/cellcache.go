package forecast

import (
	"slices"
	"sync"
	"weak"

	"geodns/internal/geo/place"
	"geodns/internal/steer"
)

// CellCache keeps the last result of Cells, which reads all geolocation data. It is safe for concurrent use.
type CellCache struct {
	mu sync.Mutex
	// The pointers are weak, so that replaced geolocation data can be freed.
	table    weak.Pointer[place.Table]
	rankings map[weak.Pointer[steer.Ranking]]bool
	cells    []*Client
}

// Of returns the cells of m, or finer ones.
func (c *CellCache) Of(m *Model) []*Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	table, needed := weak.Make(m.Table()), rankingsOf(m)
	if table != c.table || slices.ContainsFunc(needed, func(k *steer.Ranking) bool { return !c.rankings[weak.Make(k)] }) {
		c.table, c.rankings, c.cells = table, map[weak.Pointer[steer.Ranking]]bool{}, Cells(m, m, ByUsers)
		for _, k := range needed {
			c.rankings[weak.Make(k)] = true
		}
	}
	return c.cells
}
