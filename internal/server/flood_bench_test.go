package server

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/config"
)

// BenchmarkRateLimitCost compares a busy worker with and without rate limiting, in alternating
// batches from random networks. Before each batch it writes to other memory, as the kernel does.
// That leaves the first level of the CPU cache cold with 256 KiB, and the second with 4 MiB.
func BenchmarkRateLimitCost(b *testing.B) {
	const cacheLine = 64
	for _, evicted := range []struct {
		name   string
		octets int
	}{{"256KiB", 256 << 10}, {"4MiB", 4 << 20}} {
		b.Run(evicted.name, func(b *testing.B) {
			// One worker takes both turns, because two would differ in their memory layout.
			s := floodServer(b, Config{})
			batch := NewBatch(s)
			on, off := config.Default().RRL, config.RRL{}
			req := pack(newQuestion("www.example.", dns.TypeA, 1232))
			other := make([]byte, evicted.octets)
			now := time.Now()
			coldBatch := func(limits config.RRL) float64 {
				s.SetFloodPolicy(limits, config.Cookies{})
				for i := 0; i < len(other); i += cacheLine {
					other[i]++
				}
				return batch.timeQuery(req, now)
			}
			const perSecond = 200_000
			const interval = batchSize * time.Second / perSecond
			s.SetFloodPolicy(on, config.Cookies{})
			for range time.Second / interval { // makes the worker busy
				now = now.Add(interval)
				batch.timeQuery(req, now)
			}
			var ratios, extra []float64
			for b.Loop() {
				now = now.Add(interval)
				// This order cancels any advantage of going first.
				with := coldBatch(on)
				without := coldBatch(off)
				now = now.Add(interval)
				without = (without + coldBatch(off)) / 2
				with = (with + coldBatch(on)) / 2
				ratios = append(ratios, with/without)
				extra = append(extra, with-without)
			}
			slices.Sort(ratios)
			slices.Sort(extra)
			b.ReportMetric(ratios[len(ratios)/2], "on/off")
			b.ReportMetric(extra[len(extra)/2], "extra-ns/query")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// timeQuery answers a full batch of req from random addresses, and returns the nanoseconds for each.
func (b Batch) timeQuery(req []byte, now time.Time) float64 {
	u := b.u
	b.LookAheadAsUsual()
	for i := range batchSize {
		u.rx[i].n = uint32(copy(u.in[i*u.inGap:][:u.inMax], req))
		binary.BigEndian.PutUint16(u.names[i][2:], 1024)
		binary.BigEndian.PutUint32(u.names[i][4:], 1<<24+rand.Uint32N(100<<24))
	}
	u.got, u.at, u.ready = batchSize, 0, 0
	began := time.Now()
	u.w.beginBatch(now)
	u.process()
	return float64(time.Since(began)) / batchSize
}
