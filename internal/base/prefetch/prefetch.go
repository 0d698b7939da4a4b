// Package prefetch owns the CPU hint that starts loading memory before it is needed.
//
// Invariant: a hint only affects speed.
package prefetch

import "unsafe"

// Line starts loading the cache line of p, without waiting for it.
func Line[T any](p *T) { lines(unsafe.Pointer(p), 1) }

// All starts loading every cache line of *p.
func All[T any](p *T) { lines(unsafe.Pointer(p), unsafe.Sizeof(*p)) }

// Slice starts loading every cache line of s.
func Slice[T any](s []T) {
	if len(s) > 0 {
		lines(unsafe.Pointer(&s[0]), uintptr(len(s))*unsafe.Sizeof(s[0]))
	}
}
