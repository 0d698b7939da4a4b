package server

import (
	"testing"
	"time"

	"github.com/miekg/dns"
)

func TestSamples(t *testing.T) {
	w, s := signedWorker(t, time.Now()), &Server{}
	s.samples.slots = make([]sampleSlot, 2*samplesPerWorker)
	w.answers.samples = &s.samples
	w.rng.Seed(1, 2)
	out := make([]byte, 0, 512)
	for _, tt := range []struct {
		name               string
		queries, low, high int
	}{
		{"two.example.", 200_000, 160_000, 240_000},
		{"two.example.", 100, 100, 100}, // exact again right after a flood
		{"example.", 100, 0, 0},
	} {
		req, _ := newQuestion(tt.name, dns.TypeA, 1232).Pack()
		w.now += int64(2 * time.Second)
		allocs := testing.AllocsPerRun(tt.queries-1, func() { w.answer(req, addr{v4: true}, true, out) })
		samples, estimate := 0, 0
		for _, weight := range s.Samples {
			samples, estimate = samples+1, estimate+weight
		}
		if allocs != 0 || samples > samplesPerWorker || estimate < tt.low || estimate > tt.high {
			t.Errorf("%+v: %d samples represent %d answers, with %v allocations each", tt, samples, estimate, allocs)
		}
	}
}
