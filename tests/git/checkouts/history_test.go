package checkouts

import (
	"fmt"
	"slices"
	"sync"
)

// history lists each zone's versions in the order they appeared in the work tree. They may only be
// served in that order.
type history struct {
	mu  sync.Mutex
	seq [zones][]int
}

// add records the next content of the work tree. Call it before making the change.
func (h *history) add(v *versions) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for k := range zones {
		if n := len(h.seq[k]); n == 0 || h.seq[k][n-1] != v[k] {
			h.seq[k] = append(h.seq[k], v[k])
		}
	}
}

// observer is a client whose queries are answered in order. The versions it sees must follow the
// history, though it may skip some.
type observer struct {
	h  *history
	at [zones]int // earliest possible position in each zone's history
}

// see records that an answer came from the given version of a zone.
func (o *observer) see(k, version int) error {
	o.h.mu.Lock()
	defer o.h.mu.Unlock()
	// Use the earliest match, which rules out the fewest later versions.
	rest := o.h.seq[k][o.at[k]:]
	i := slices.Index(rest, version)
	if i < 0 {
		return fmt.Errorf("%s was answered from version %d after version %d; git went through %v since then", zoneName(k), version, rest[0], rest)
	}
	o.at[k] += i
	return nil
}
