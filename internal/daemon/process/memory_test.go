package process

import (
	"runtime"
	"testing"

	"geodns/internal/base/garbage"
)

// A forced collection delays queries, so it must return enough memory to be worth that.
func TestReleaseMemoryAfter(t *testing.T) {
	const mib = 1 << 20
	live := make([]byte, 64*mib)
	defer runtime.KeepAlive(live)
	for _, c := range []struct {
		garbageMiB  int
		collections uint64
	}{{1, 0}, {64, 1}} {
		runtime.GC() // measures the live heap
		const forced = "/gc/cycles/forced:gc-cycles"
		before := garbage.Metric(forced)
		ReleaseMemoryAfter(func() { runtime.KeepAlive(make([]byte, c.garbageMiB*mib)) })
		if got := garbage.Metric(forced) - before; got != c.collections {
			t.Errorf("%d MiB of garbage beside 64 MiB in use forced %d collections, want %d", c.garbageMiB, got, c.collections)
		}
	}
}
