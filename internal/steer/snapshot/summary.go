package snapshot

import (
	"iter"
	"weak"
)

// Summaries caches a summary of each bucket of a Table, so that updating totals over all zones
// visits only the changed buckets. It does not keep old zones in memory. The zero value is an empty
// cache. It is not safe for concurrent use.
type Summaries[T any] struct {
	of      [buckets]weak.Pointer[bucket]
	summary [buckets]*T
}

// Each yields summaries that together cover each zone of t once. add adds a zone to a summary, and
// must depend only on the zone. The caller must not modify the summaries.
func (c *Summaries[T]) Each(t *Table, add func(*T, *Served)) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for i, b := range &t.buckets {
			if b == nil {
				continue
			}
			if c.of[i].Value() != b {
				sum := new(T)
				for _, s := range b.slots {
					if s.zone != nil {
						add(sum, s.zone)
					}
				}
				c.of[i], c.summary[i] = weak.Make(b), sum
			}
			if !yield(c.summary[i]) {
				return
			}
		}
	}
}
