package garbage

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"geodns/tests/harness"
)

var sink []byte

func percentInForce() int { return int(read("/gc/gogc:percent")) }

// begin empties the heap, and restores the pace when the test ends.
func begin(t *testing.T) {
	before := debug.SetGCPercent(70)
	runtime.GC()
	t.Cleanup(func() {
		resume()
		debug.SetGCPercent(before)
	})
}

func TestSmallStartDoesNotCollect(t *testing.T) {
	const cycles = "/gc/cycles/total:gc-cycles"
	begin(t)
	before := read(cycles)
	Postpone()
	if got := SetPercent(25); got != 70 {
		t.Errorf("SetPercent returned the previous value %d, want 70", got)
	}
	for range 5 << 10 {
		sink = make([]byte, 1<<10)
	}
	if got := read(cycles) - before; got != 0 {
		t.Errorf("5 MiB of garbage caused %d collections, want none", got)
	}
	runtime.GC()
	if !harness.Within(time.Minute, time.Millisecond, func() bool { return percentInForce() == 25 }) {
		t.Errorf("after the first collection, the pace is %d %%, want 25 %%", percentInForce())
	}
}

func TestLargeHeapIsNotPostponed(t *testing.T) {
	sink = make([]byte, 2*smallHeap)
	defer func() { sink = nil }()
	begin(t)
	Postpone()
	if got := percentInForce(); got != 70 {
		t.Errorf("the pace is %d %%, want 70 %%", got)
	}
}

func TestSuspendingEndsThePostponement(t *testing.T) {
	begin(t)
	Postpone()
	previous := SetPercent(-1)
	if got := percentInForce(); got != -1 || previous != 70 {
		t.Errorf("the pace changed from %d to %d %%, want from 70 to -1 %%", previous, got)
	}
}
