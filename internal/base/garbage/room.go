package garbage

// This file decides how much room for garbage a program needs.

import "time"

const (
	// cheapScan is what a collection of a small server must scan. That takes only a few milliseconds.
	// Geography and packed zones have no pointers, so they are not scanned.
	cheapScan = 5 << 20
	// roomPerScanned is the room for each further byte. It gives a server with a thousand zones all the room that is allowed.
	roomPerScanned = 4
	// leastInterval is the time for which the room must last at the present rate of allocation. So a load or a signing
	// also gets all the room that is allowed.
	leastInterval = 10 * time.Second
	// leastPercent applies if less than a third of the heap is scanned, as with geography.
	leastPercent = 5
	// leastScannedPercent applies otherwise. Less room would save a small heap little, and cost an idle member a fifth more CPU time.
	leastScannedPercent = 50
)

// heap describes the heap just after a collection. The sizes are in bytes.
type heap struct {
	at          time.Time
	collections uint64
	live        uint64
	scanned     uint64 // the part of live that has pointers, and the stacks and variables
	allocated   uint64 // since the program's start
}

func readHeap() heap {
	return heap{
		at:          time.Now(),
		collections: Metric("/gc/cycles/total:gc-cycles"),
		live:        Metric("/gc/heap/live:bytes"),
		scanned:     Metric("/gc/scan/total:bytes"),
		allocated:   Metric("/gc/heap/allocs:bytes"),
	}
}

// isFlat reports whether the heap mostly holds arrays without pointers, which makes a collection cheap.
func (h heap) isFlat() bool { return 3*h.scanned < h.live }

// findPercent returns the room that the program needs, in percent of the live heap. before is the previous collection.
func (h heap) findPercent(before heap) int {
	// The rate between two forced collections in a row says nothing.
	interval := max(h.at.Sub(before.at), time.Second)
	rate := float64(h.allocated-before.allocated) / interval.Seconds()
	room := max(roomPerScanned*(float64(h.scanned)-cheapScan), rate*leastInterval.Seconds())
	percent := int(100 * room / float64(max(h.live, 1)))
	if h.isFlat() {
		return max(percent, leastPercent)
	}
	return max(percent, leastScannedPercent)
}
