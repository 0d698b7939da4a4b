package garbage

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"geodns/tests/harness"
)

var sink []byte

// begin empties the heap, and restores the pace when the test ends.
func begin(t *testing.T) {
	before := debug.SetGCPercent(70)
	runtime.GC()
	t.Cleanup(func() {
		sink = nil
		pace.Lock()
		defer pace.Unlock()
		pace.adapting = false
		pace.postponed = false
		debug.SetGCPercent(before)
	})
}

func TestSmallStartDoesNotCollect(t *testing.T) {
	const cycles = "/gc/cycles/total:gc-cycles"
	begin(t)
	before := Metric(cycles)
	Adapt(70)
	if got := SetPercent(25); got != 70 {
		t.Errorf("SetPercent returned the previous value %d, want 70", got)
	}
	for range 5 << 10 {
		sink = make([]byte, 1<<10)
	}
	if got := Metric(cycles) - before; got != 0 {
		t.Errorf("5 MiB of garbage caused %d collections, want none", got)
	}
	runtime.GC()
	if !harness.Within(time.Minute, time.Millisecond, func() bool { return percentInForce() <= 25 }) {
		t.Errorf("after the first collection, the pace is %d %%, want at most 25 %%", percentInForce())
	}
}

func TestLargeHeapIsNotPostponed(t *testing.T) {
	sink = make([]byte, 2*smallHeap)
	defer func() { sink = nil }()
	begin(t)
	Adapt(70)
	if got := percentInForce(); got != 70 {
		t.Errorf("the pace is %d %%, want 70 %%", got)
	}
}

func TestSuspendingEndsThePostponement(t *testing.T) {
	begin(t)
	Adapt(70)
	previous := SetPercent(-1)
	if got := percentInForce(); got != -1 || previous != 70 {
		t.Errorf("the pace changed from %d to %d %%, want from 70 to -1 %%", previous, got)
	}
}

// A flat array stands for the geography.
func TestRoomFollowsTheAllocation(t *testing.T) {
	const mib = 1 << 20
	geography := make([]byte, 200*mib)
	defer runtime.KeepAlive(geography)
	begin(t)
	Adapt(70)
	awaitPercent := func(want int, work func()) {
		t.Helper()
		isReached := func() bool {
			work()
			return percentInForce() == want
		}
		if !harness.Within(time.Minute, time.Millisecond, isReached) {
			t.Fatalf("the pace is %d %%, want %d %%", percentInForce(), want)
		}
	}
	awaitPercent(leastPercent, runtime.GC)
	awaitPercent(70, func() { sink = make([]byte, 10*mib) })
	awaitPercent(leastPercent, runtime.GC)
}

func TestRoomOfQuietServers(t *testing.T) {
	const mib = 1 << 20
	before := heap{at: time.Unix(0, 0)}
	for _, c := range []struct {
		server        string
		live, scanned uint64
		least, most   int
	}{
		{"one zone and geography", 24 * mib, 4 * mib, 1, 10},
		{"300 signed zones", 8 * mib, 5 * mib, 40, 60},
		{"1,000 zones and geography", 32 * mib, 11 * mib, 70, 100},
	} {
		quiet := heap{at: before.at.Add(2 * time.Minute), live: c.live, scanned: c.scanned, allocated: mib}
		if got := quiet.findPercent(before); got < c.least || got > c.most {
			t.Errorf("a server with %s gets %d %% of room, want %d to %d %%", c.server, got, c.least, c.most)
		}
	}
}
