package converge

import (
	"testing"
	"time"
)

func TestDelays(t *testing.T) {
	run(t, 1, Options{}, func(h *house, s []*server) {
		serial := uint32(1)
		h.change(func() { s[0].serial = serial })
		h.Served(zoneA, serial)
		h.sleep(time.Second)
		expect := func(when string, last, longest, lag time.Duration) {
			t.Helper()
			got := h.Delays(zoneA)[0]
			for _, pair := range [][2]time.Duration{{got.Last, last}, {got.Longest, longest}, {got.Lag, lag}} {
				if (pair[0] - pair[1]).Abs() > 2*time.Second {
					t.Errorf("%s: got %+v, want about %v for the last version, %v at most, and a lag of %v", when, got, last, longest, lag)
				}
			}
		}
		publish := func(wait time.Duration) {
			serial++
			h.Published(zoneA, serial)
			h.sleep(wait)
		}
		arrive := func() {
			h.change(func() { s[0].serial, s[0].dead = serial, false })
			h.sleep(20 * time.Second)
		}
		publish(30 * time.Second)
		expect("while it is behind", 0, 0, 30*time.Second)
		arrive()
		expect("after a slow version", 30*time.Second, 30*time.Second, 0)

		h.change(func() { s[0].dead = true })
		publish(10 * time.Minute)
		if !h.Delays(zoneA)[0].Silent {
			t.Error("a dead peer does not count as silent")
		}
		arrive()
		expect("after a reboot", 30*time.Second, 30*time.Second, 0)

		for range recentDelays {
			expect("among quick versions", h.Delays(zoneA)[0].Last, 30*time.Second, 0)
			publish(0)
			arrive()
		}
		expect("after many quick versions", 0, 0, 0)
	})
}
