package primarybyetcd

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// BenchmarkUpdates adds names to a signed zone on three sites. The clients are beside the server that they use.
func BenchmarkUpdates(b *testing.B) {
	for _, roundTrip := range []time.Duration{0, 80 * time.Millisecond} {
		for _, setup := range []string{"baseline", "plain", "etcd", "built-in"} {
			b.Run(fmt.Sprintf("%dms/%s", roundTrip.Milliseconds(), setup), func(b *testing.B) {
				c := benchCluster(b, setup, roundTrip)
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(c.servers[0].updateDelay().Seconds()*1000, "ms/update")
				b.ReportMetric(c.servers[2].updateDelay().Seconds()*1000, "ms/relayed")
				b.ReportMetric(c.servers[0].updateRate(), "updates/s")
			})
		}
	}
}

// benchCluster starts a fleet with etcd or without it. "baseline" is the binary in GEODNS_BENCH_BASELINE.
func benchCluster(b *testing.B, setup string, roundTrip time.Duration) *cluster {
	layout := threeSites
	if setup == "built-in" {
		layout = builtIn
	}
	c := newCluster(b, layout)
	if setup == "baseline" {
		for _, s := range c.servers {
			if s.Binary = os.Getenv("GEODNS_BENCH_BASELINE"); s.Binary == "" {
				b.Skip("GEODNS_BENCH_BASELINE is not set")
			}
		}
	}
	if roundTrip > 0 {
		c.delay(roundTrip)
	}
	if setup == "etcd" || c.builtIn {
		c.begin()
		return c
	}
	c.omitEtcd()
	c.startServers()
	return c
}

// updateDelay returns the median time for one update after another.
func (m *machine) updateDelay() time.Duration {
	var times []time.Duration
	for i := range 21 {
		began := time.Now()
		m.c.must(m.update("udp", fmt.Sprintf("%s-%d.%s", m.Name, i, origin), true))
		times = append(times, time.Since(began))
	}
	return median(times)
}

// updateRate returns the updates per second of 64 clients, each of which waits for its response.
func (m *machine) updateRate() float64 {
	var sent atomic.Int64
	var all sync.WaitGroup
	began := time.Now()
	for range 64 {
		all.Go(func() {
			for time.Since(began) < 5*time.Second {
				if err := m.update("udp", fmt.Sprintf("u%d.%s", sent.Add(1), origin), true); err != nil {
					m.c.Errorf("an update failed: %v", err)
					return
				}
			}
		})
	}
	all.Wait()
	return float64(sent.Load()) / time.Since(began).Seconds()
}
