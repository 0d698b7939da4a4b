package server

import (
	"math/bits"
	"sync/atomic"

	"geodns/internal/steer"
)

const (
	// exactBits sets how many steered answers a worker samples in full each second. After that,
	// the sampling rate halves whenever the count doubles, so a flood costs few extra samples.
	exactBits = 7
	// samplesPerWorker is enough for one second at a million queries.
	samplesPerWorker = 1024
)

// The states of a sampleSlot.
const (
	slotFree uint32 = iota
	slotWriting
	slotFull
)

type sampleSlot struct {
	state  atomic.Uint32
	weight uint32
	sample steer.Sample
}

// sampleRing passes samples from all workers to one reader without locks. If the reader falls
// behind, new samples are dropped.
type sampleRing struct {
	next  atomic.Uint32
	slots []sampleSlot
}

// sample records the last steered answer with a probability that falls as the load rises.
func (w *worker) sample(draw uint64) {
	a := w.answers
	if second := w.now >> 30; second != a.second { // close enough to a second
		a.second, a.steered = second, 0
	}
	weight := uint32(1) << bits.Len32(a.steered>>exactBits)
	a.steered++
	if uint32(draw)&(weight-1) != 0 || len(a.samples.slots) == 0 {
		return
	}
	slot := &a.samples.slots[int(a.samples.next.Add(1))%len(a.samples.slots)]
	if slot.state.CompareAndSwap(slotFree, slotWriting) {
		slot.weight, slot.sample = weight, a.resolver.Sample()
		slot.state.Store(slotFull)
	}
}

// Samples yields the steered answers sampled since the last call, each with the number of answers
// that it represents. One goroutine should call it every second.
func (s *Server) Samples(yield func(steer.Sample, int) bool) {
	for i := range s.samples.slots {
		slot := &s.samples.slots[i]
		if slot.state.Load() != slotFull {
			continue
		}
		sample, weight := slot.sample, slot.weight
		slot.sample = steer.Sample{} // release the zone
		slot.state.Store(slotFree)
		if !yield(sample, int(weight)) {
			return
		}
	}
}
