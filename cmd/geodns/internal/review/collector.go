package review

import "runtime"

// spareCollector saves a command that keeps its zones until exit most collections of a small heap, which free little.
// The collector counts the ballast as live memory, but its pages are never touched. Call end when the work is done.
func spareCollector(ballast int) (end func()) {
	untouched := make([]byte, ballast)
	return func() { runtime.KeepAlive(untouched) }
}
