package forecast

import (
	"sync"
	"sync/atomic"
	"weak"

	"geodns/internal/geo/place"
	"geodns/internal/steer"
)

// CellCache keeps the last result of Cells, which reads all geolocation data. It is safe for concurrent use.
type CellCache struct {
	last atomic.Pointer[cachedCells]
	// filling is held while last is replaced, so that a burst of changes reads the data once.
	filling sync.Mutex
}

type cachedCells struct {
	// The pointers are weak, so that replaced geolocation data can be freed.
	table    weak.Pointer[place.Table]
	rankings map[weak.Pointer[steer.Ranking]]bool
	cells    []*Client
}

// Use calls ask, which asks m, with cells that are fine enough for the policies that it meets. If the last ones
// turn out too coarse, it calls ask again. That saves looking at every policy of every zone.
func (c *CellCache) Use(m *Model, ask func([]*Client)) {
	table := weak.Make(m.Table())
	last := c.last.Load()
	if last != nil && last.table == table {
		covered := true
		m.meet = func(k *steer.Ranking) { covered = covered && (k == nil || last.rankings[weak.Make(k)]) }
		ask(last.cells)
		if m.meet = nil; covered {
			return
		}
	}
	c.filling.Lock()
	if c.last.Load() != last {
		c.filling.Unlock()
		c.Use(m, ask)
		return
	}
	defer c.filling.Unlock()
	next := &cachedCells{table, map[weak.Pointer[steer.Ranking]]bool{}, Cells(m, m, ByUsers)}
	for _, k := range rankingsOf(m) {
		next.rankings[weak.Make(k)] = true
	}
	c.last.Store(next)
	ask(next.cells)
}
