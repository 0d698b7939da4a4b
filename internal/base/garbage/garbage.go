// Package garbage sets the pace of the runtime's garbage collector, and keeps it out of a small server's start.
package garbage

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	// firstPercent puts the first collection at a heap of 8 MiB, because the runtime's smallest goal is that percentage of 4 MiB.
	firstPercent = 200
	// smallHeap is the most live memory at which the goal stays there. A server that resumes after a failed upgrade may have far more.
	smallHeap = 2 << 20
)

var pace struct {
	sync.Mutex
	postponed bool
	tightened int // the number of calls of Tighten that have not ended
	percent   int // applies when the postponement or the tightening ends
}

// Postpone delays the first collection. A start with a few zones would otherwise collect three times while
// queries wait, and free hardly anything. The usual pace applies from that collection on.
func Postpone() {
	pace.Lock()
	defer pace.Unlock()
	if pace.postponed || pace.tightened > 0 || read("/gc/heap/live:bytes") > smallHeap {
		return
	}
	pace.postponed, pace.percent = true, debug.SetGCPercent(firstPercent)
	// A large object is swept before the heap grows, and a finalizer, unlike a cleanup, does not wait for the sweep's end.
	type sentinel [64 << 10]byte
	runtime.SetFinalizer(new(sentinel), func(*sentinel) { resume() })
}

func read(metric string) uint64 {
	samples := []metrics.Sample{{Name: metric}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

func resume() {
	pace.Lock()
	defer pace.Unlock()
	if pace.postponed {
		pace.postponed = false
		debug.SetGCPercent(pace.percent)
	}
}

// SetPercent is like debug.SetGCPercent, but does not bring a postponed collection forward, nor end Tighten.
func SetPercent(percent int) (previous int) {
	if percent < 0 {
		resume() // the caller wants no collection at all
	}
	pace.Lock()
	defer pace.Unlock()
	if !pace.postponed && pace.tightened == 0 {
		return debug.SetGCPercent(percent)
	}
	previous, pace.percent = pace.percent, percent
	return previous
}

// tightPercent is cheap while the heap mostly holds large arrays without pointers.
const tightPercent = 10

// Tighten keeps garbage to a small part of the heap until end is called. Both return the garbage so far to the system.
func Tighten() (end func()) {
	debug.FreeOSMemory()
	pace.Lock()
	defer pace.Unlock()
	previous := debug.SetGCPercent(tightPercent)
	if !pace.postponed && pace.tightened == 0 {
		pace.percent = previous
	}
	pace.postponed = false
	pace.tightened++
	return func() {
		debug.FreeOSMemory()
		pace.Lock()
		defer pace.Unlock()
		if pace.tightened--; pace.tightened == 0 {
			debug.SetGCPercent(pace.percent)
		}
	}
}
