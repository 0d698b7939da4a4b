package world

import "sync/atomic"

// Current holds the current World, from which all queries are answered. Readers load it once per
// query and never block.
type Current struct {
	world    atomic.Pointer[World]
	observer atomic.Pointer[func(*World)]
}

// NewCurrent returns a Current with an empty World.
func NewCurrent() *Current {
	h := &Current{}
	h.world.Store(New())
	return h
}

// Load returns the current World.
func (h *Current) Load() *World { return h.world.Load() }

// Store replaces the World. A single writer derives each World from the previous one.
func (h *Current) Store(w *World) {
	if f := h.observer.Load(); f != nil {
		(*f)(w)
	}
	h.world.Store(w)
}

// Observe makes Store call f with each World just before it is served. f must not block.
func (h *Current) Observe(f func(*World)) { h.observer.Store(&f) }
