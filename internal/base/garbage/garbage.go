// Package garbage sets the pace of the runtime's garbage collector, and nothing else does. It keeps the collector out of
// a small server's start and away from threads of low priority, and leaves a quiet server little room for garbage.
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
	// flatStartPercent limits the peak of a start whose heap is mostly such arrays, as with one large zone.
	flatStartPercent = 25
	// CostlyScan is what each collection scans at least, with thousands of zones.
	CostlyScan = 16 << 20
	// Such a start gets more room: costlyStartPercent, but at most startHeadroom.
	costlyStartPercent = 150
	startHeadroom      = 128 << 20
	// leastHeadroom is how much Hold lets even a small heap grow.
	leastHeadroom = 256 << 20
	// batchHeadroom spares a command most collections of a small heap, which free little.
	batchHeadroom = 32 << 20
	// leastGoal is the size that the runtime assumes for a smaller heap.
	leastGoal = 4 << 20
)

// pacer owns the runtime's percentage. Its fields say what each party wants, and apply decides among them.
type pacer struct {
	sync.Mutex
	postponed bool
	// These count the calls of Tighten, Hold, Start and Batch that have not ended.
	tightened, held, starting, batched int
	percent                            int // what Adapt, or else GOGC, has asked for
	batchPercent                       int
	watching                           bool // noteCollection runs after each collection
	adapting                           bool
	needed                             int // the percentage that the last collection called for, if adapting
	last                               heap
}

var pace pacer

// lock also learns the percentage from the runtime, as long as nothing here overrides it.
func (p *pacer) lock() {
	p.Lock()
	if !p.adapting && p.tightened+p.held+p.batched == 0 {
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
	case percent < 0: // GOGC=off
	case p.held > 0:
		live := max(Metric("/gc/heap/live:bytes"), leastGoal)
		percent += int(100 * max(live, leastHeadroom) / live)
	case p.batched > 0:
		percent = p.batchPercent + int(100*batchHeadroom/max(Metric("/gc/heap/live:bytes"), leastGoal))
	case !p.adapting:
	case p.postponed:
		percent = firstPercent
	case p.starting > 0 && p.last.isFlat():
		percent = min(percent, p.needed, flatStartPercent)
	case p.starting > 0 && p.last.scanned >= CostlyScan:
		percent = max(percent, min(costlyStartPercent, int(100*startHeadroom/p.last.live)))
	default:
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
	pace.watch()
	pace.adapting = true
	pace.percent = percent
	pace.needed = percent
	pace.last = readHeap()
	pace.postponed = pace.tightened == 0 && pace.last.live <= smallHeap
	pace.apply()
}

// watch lets each collection update the percentage. The caller holds the lock.
func (p *pacer) watch() {
	if !p.watching {
		runtime.SetFinalizer(new(sentinel), noteCollection)
	}
	p.watching = true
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

// begin raises one of the pacer's counts, until end is called. The caller holds the lock.
func (p *pacer) begin(count *int) (end func()) {
	*count++
	p.apply()
	return func() {
		p.lock()
		defer p.Unlock()
		*count--
		p.apply()
	}
}

// Start marks the first loading of the zones, until end is called. No query waits yet, and the collector runs more often where that is cheap,
// and less often where it is not.
func Start() (end func()) {
	pace.lock()
	defer pace.Unlock()
	return pace.begin(&pace.starting)
}

// Batch is for work that keeps most of what it allocates, such as a check or a reload. Until end is called, the heap may grow by a percentage, and by batchHeadroom.
func Batch(percent int) (end func()) {
	pace.lock()
	defer pace.Unlock()
	pace.watch()
	pace.batchPercent = percent
	return pace.begin(&pace.batched)
}

// Hold keeps the collector from running until end is called, or the heap has grown by its live size. It is for work at low priority:
// a collection stops all threads, and queries would wait until those had run. The heap is measured as the last collection left it,
// so the garbage of one call makes no room for the next.
func Hold() (end func()) {
	pace.lock()
	defer pace.Unlock()
	debug.SetGCPercent(-1) // only this waits for a collection in progress
	return pace.begin(&pace.held)
}

// Tighten keeps garbage to a small part of the heap until end is called. Both return the garbage so far to the system.
func Tighten() (end func()) {
	debug.FreeOSMemory()
	pace.lock()
	defer pace.Unlock()
	pace.postponed = false
	loosen := pace.begin(&pace.tightened)
	return func() {
		debug.FreeOSMemory()
		loosen()
	}
}
