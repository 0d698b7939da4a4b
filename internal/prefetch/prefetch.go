// Package prefetch owns the CPU hint that starts loading memory before it is needed.
//
// Invariant: a hint only affects speed.
package prefetch

import "unsafe"

// Line starts loading the cache line of p, without waiting for it.
func Line[T any](p *T) { line(unsafe.Pointer(p)) }
