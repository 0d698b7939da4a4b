package server

import (
	"math/bits"
	"sync/atomic"

	"geodns/internal/steer"
)

const (
	// exactBits is log2 of the number of steered answers that a worker records each second before
	// it starts skipping some. The sampling rate then halves whenever the count doubles, so a flood
	// adds few samples.
	exactBits = 7
	// samplesPerWorker holds one second of samples at a million queries per second.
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
	if second := w.now >> 30; second != a.second { // 2^30 ns is about one second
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
		slot.sample = steer.Sample{} // let the zone be garbage collected
		slot.state.Store(slotFree)
		if !yield(sample, int(weight)) {
			return
		}
	}
}
