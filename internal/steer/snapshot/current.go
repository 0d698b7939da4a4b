package snapshot

import (
	"sync"
	"sync/atomic"
)

// Current holds the current Snapshot, from which all queries are answered. Readers load it once per
// query and never block.
type Current struct {
	snapshot atomic.Pointer[Snapshot]
	storing  sync.Mutex // guards observer
	observer func(*Snapshot)
}

// NewCurrent returns a Current with an empty Snapshot.
func NewCurrent() *Current {
	c := &Current{}
	c.snapshot.Store(New())
	return c
}

// Load returns the current Snapshot.
func (c *Current) Load() *Snapshot { return c.snapshot.Load() }

// Store replaces the Snapshot. A single writer derives each Snapshot from the previous one.
func (c *Current) Store(snap *Snapshot) {
	c.storing.Lock()
	defer c.storing.Unlock()
	if c.observer != nil {
		c.observer(snap)
	}
	c.snapshot.Store(snap)
}

// Observe calls f with the current Snapshot, and makes Store call it with each later one just before that is
// served. f must not block.
func (c *Current) Observe(f func(*Snapshot)) {
	c.storing.Lock()
	defer c.storing.Unlock()
	c.observer = f
	f(c.Load())
}
