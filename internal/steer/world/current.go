package world

import (
	"sync"
	"sync/atomic"
)

// Current holds the current World, from which all queries are answered. Readers load it once per
// query and never block.
type Current struct {
	world    atomic.Pointer[World]
	storing  sync.Mutex // guards observer
	observer func(*World)
}

// NewCurrent returns a Current with an empty World.
func NewCurrent() *Current {
	c := &Current{}
	c.world.Store(New())
	return c
}

// Load returns the current World.
func (c *Current) Load() *World { return c.world.Load() }

// Store replaces the World. A single writer derives each World from the previous one.
func (c *Current) Store(w *World) {
	c.storing.Lock()
	defer c.storing.Unlock()
	if c.observer != nil {
		c.observer(w)
	}
	c.world.Store(w)
}

// Observe calls f with the current World, and makes Store call it with each later one just before that is
// served. f must not block.
func (c *Current) Observe(f func(*World)) {
	c.storing.Lock()
	defer c.storing.Unlock()
	c.observer = f
	f(c.Load())
}
