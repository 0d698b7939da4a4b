package review

import (
	"math"
	"runtime/debug"
	"sync"
)

// ballast counts as live memory for the collector, but its pages are never touched.
var ballast struct {
	sync.Mutex
	octets []byte
}

// spareCollector saves a command that keeps its zones until exit most collections of a small heap, which free little.
// The collector then acts as if the heap were larger by size. Under GOMEMLIMIT, that would only waste the limit.
func spareCollector(size int) {
	ballast.Lock()
	defer ballast.Unlock()
	if len(ballast.octets) < size && debug.SetMemoryLimit(-1) == math.MaxInt64 {
		ballast.octets = make([]byte, size)
	}
}
