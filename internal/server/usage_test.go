package server

import (
	"sync/atomic"
	"testing"

	"geodns/tests/harness/suite"
)

func TestZoneTallyIsExact(t *testing.T) {
	r := suite.Rand(t, 2)
	var tally zoneTally
	var got [20]atomic.Uint64
	var want [20]uint64
	for range 10_000 {
		i := r.IntN(1 + r.IntN(len(got)))
		tally.count(&got[i])
		tally.count(nil)
		if want[i]++; r.IntN(64) == 0 {
			tally.flush()
		}
	}
	tally.flush()
	for i := range got {
		if got[i].Load() != want[i] {
			t.Errorf("zone %d: counted %d of %d queries", i, got[i].Load(), want[i])
		}
	}
}

func BenchmarkZoneTally(b *testing.B) {
	for name, zones := range map[string]int{"1 zone": 1, "131072 zones": 1 << 17} {
		b.Run(name, func(b *testing.B) {
			var tally zoneTally
			counters := make([]atomic.Uint64, zones)
			for i := 0; b.Loop(); i++ {
				if tally.count(&counters[i*40503&(zones-1)]); i%64 == 0 {
					tally.flush()
				}
			}
		})
	}
}
