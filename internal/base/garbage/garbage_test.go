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
	defer Start()()
	for range 5 << 10 {
		sink = make([]byte, 1<<10)
	}
	if got := Metric(cycles) - before; got != 0 {
		t.Errorf("5 MiB of garbage caused %d collections, want none", got)
	}
	runtime.GC()
	if !harness.Within(time.Minute, time.Millisecond, func() bool { return percentInForce() <= 70 }) {
		t.Errorf("after the first collection, the pace is %d %%, want at most 70 %%", percentInForce())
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

func TestBatchSparesOnlyASmallHeap(t *testing.T) {
	begin(t)
	end := Batch(25)
	small := percentInForce()
	sink = make([]byte, 4*batchHeadroom)
	runtime.GC()
	if !harness.Within(time.Minute, time.Millisecond, func() bool { return percentInForce() <= 50 }) {
		t.Errorf("with a large heap, the pace is %d %%, want at most 50 %%", percentInForce())
	}
	end()
	if got := percentInForce(); small < 400 || got != 70 {
		t.Errorf("the pace is %d %% with a small heap and %d %% afterwards, want at least 400 %% and then 70 %%", small, got)
	}
}

func TestOverlappingHoldsRestoreThePace(t *testing.T) {
	begin(t)
	endOne, endOther := Hold(), Hold()
	endOne()
	held := percentInForce()
	endOther()
	if got := percentInForce(); held <= 70 || got != 70 {
		t.Errorf("the pace is %d %% while held and %d %% afterwards, want more than 70 %% and then 70 %%", held, got)
	}
}

// Work that is held off the collector, again and again, must not let the heap grow each time.
func TestHoldsDoNotPileUpGarbage(t *testing.T) {
	const mib, cycles = 1 << 20, "/gc/cycles/total:gc-cycles"
	begin(t)
	Adapt(70)
	for range 5 {
		end := Hold()
		before := Metric(cycles)
		for range 64 {
			sink = make([]byte, mib)
		}
		collections, goal, live := Metric(cycles)-before, Metric("/gc/heap/goal:bytes"), Metric("/gc/heap/live:bytes")
		end()
		if most := 2*live + 2*leastHeadroom; collections > 0 || goal > most {
			t.Fatalf("a hold had %d collections and the goal %d MiB, want none and at most %d MiB", collections, goal/mib, most/mib)
		}
		collected := func() bool {
			sink = make([]byte, 1<<10)
			return Metric(cycles) > before
		}
		if !harness.Within(time.Minute, time.Millisecond, collected) {
			t.Fatal("the garbage of a hold was not collected after its end")
		}
	}
}

func TestFlatStartCollectsOften(t *testing.T) {
	zone := make([]byte, 100<<20)
	defer runtime.KeepAlive(zone)
	begin(t)
	Adapt(70)
	end := Start()
	starting := percentInForce()
	end()
	if got := percentInForce(); starting != flatStartPercent || got != 70 {
		t.Errorf("the pace is %d %% during the start and %d %% afterwards, want %d %% and 70 %%", starting, got, flatStartPercent)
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
