// Package garbage sets the pace of the runtime's garbage collector. It keeps the collector out of a small server's start,
// and leaves a quiet server little room for garbage.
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
	// tightPercent is cheap while the heap mostly holds large arrays without pointers.
	tightPercent = 10
)

// pacer owns the runtime's percentage. Its fields say what each party wants, and apply decides among them.
type pacer struct {
	sync.Mutex
	postponed bool
	tightened int // the number of calls of Tighten that have not ended
	percent   int // what SetPercent, or else GOGC, has asked for
	adapting  bool
	needed    int // the percentage that the last collection called for, if adapting
	last      heap
}

var pace pacer

// lock also learns the percentage from the runtime, as long as nothing here overrides it.
func (p *pacer) lock() {
	p.Lock()
	if !p.adapting && p.tightened == 0 {
		p.percent = percentInForce()
	}
}

func percentInForce() int { return int(Metric("/gc/gogc:percent")) }

// Metric returns the value of a runtime metric that counts something.
func Metric(name string) uint64 {
	samples := []metrics.Sample{{Name: name}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

// apply tells the runtime the percentage. The caller holds the lock.
func (p *pacer) apply() {
	percent := p.percent
	switch {
	case p.tightened > 0:
		percent = tightPercent
	case p.postponed:
		percent = firstPercent
	case p.adapting:
		percent = min(percent, p.needed)
	}
	if percent != percentInForce() { // each change stops the world
		debug.SetGCPercent(percent)
	}
}

// Adapt makes a percentage the limit of the heap's growth between two collections. From then on, each collection
// leaves only the room that the program needs. A small program's first collection is also delayed, because a start
// with a few zones would otherwise collect three times while queries wait, and free hardly anything.
func Adapt(percent int) {
	pace.lock()
	defer pace.Unlock()
	if !pace.adapting { // a server that resumes after a failed upgrade calls Adapt again
		runtime.SetFinalizer(new(sentinel), noteCollection)
	}
	pace.adapting = true
	pace.percent = percent
	pace.needed = percent
	pace.last = readHeap()
	pace.postponed = pace.tightened == 0 && pace.last.live <= smallHeap
	pace.apply()
}

// sentinel is never reachable, so each collection runs its finalizer. A large object is swept before the heap grows,
// and a finalizer, unlike a cleanup, does not wait for the sweep's end.
type sentinel [64 << 10]byte

func noteCollection(s *sentinel) {
	pace.lock()
	defer pace.Unlock()
	runtime.SetFinalizer(s, noteCollection)
	now := readHeap()
	if now.collections == pace.last.collections {
		return // that collection came before Adapt
	}
	pace.needed = now.findPercent(pace.last)
	pace.last = now
	pace.postponed = false
	pace.apply()
}

// SetPercent is like debug.SetGCPercent, but does not bring a postponed collection forward, nor end Tighten or Adapt.
func SetPercent(percent int) (previous int) {
	pace.lock()
	defer pace.Unlock()
	if percent < 0 {
		pace.postponed = false // the caller wants no collection at all
	}
	previous = pace.percent
	pace.percent = percent
	pace.apply()
	return previous
}

// Tighten keeps garbage to a small part of the heap until end is called. Both return the garbage so far to the system.
func Tighten() (end func()) {
	debug.FreeOSMemory()
	pace.lock()
	defer pace.Unlock()
	pace.postponed = false
	pace.tightened++
	pace.apply()
	return func() {
		debug.FreeOSMemory()
		pace.lock()
		defer pace.Unlock()
		pace.tightened--
		pace.apply()
	}
}
