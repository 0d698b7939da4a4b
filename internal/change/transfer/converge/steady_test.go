package converge

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// Regression test: under steady updates, the lag of a peer that kept up grew without limit.
func TestLagUnderSteadyUpdates(t *testing.T) {
	const every = 2 * time.Millisecond
	delays := []time.Duration{150 * time.Millisecond, 3 * time.Second, time.Hour}
	run(t, len(delays), Options{}, func(h *house, s []*server) {
		for serial := 1; serial <= 5000; serial++ {
			h.Published(zoneA, uint32(serial))
			h.sleep(every)
			for i, delay := range delays {
				h.change(func() { s[i].serial = uint32(max(0, serial-int(delay/every))) })
				if serial < 4000 || serial%50 != 0 {
					continue
				}
				want := min(delay, time.Since(h.begin))
				if lag := duration(h.status(s[i]).LagSeconds); lag < want-every || lag > want*5/4+2*firstPause {
					h.t.Fatalf("lag %v, want %v", lag, want)
				}
			}
		}
	})
}

// Regression test: the time that polls waited for the rate limit counted as the peer's lag.
func TestLagWithPollBacklog(t *testing.T) {
	run(t, 2, Options{Rate: 20}, func(h *house, s []*server) {
		for serial := uint32(1); serial <= 30; serial++ {
			h.change(func() { s[0].serial = serial })
			for i := range 100 {
				h.Published(apexOf(fmt.Sprint("z", i)), serial)
			}
			h.sleep(time.Second)
			if st := h.status(s[0]); duration(st.LagSeconds) > 0 || st.Behind > 0 {
				h.t.Fatalf("a peer that keeps up has %d zones behind, by %v", st.Behind, duration(st.LagSeconds))
			}
		}
		if st := h.status(s[1]); duration(st.LagSeconds) < 29*time.Second || st.Behind != 100 {
			h.t.Errorf("a stuck peer has %d zones behind, by %v", st.Behind, duration(st.LagSeconds))
		}
	})
}

// Regression: a new catalog member was logged as missing while the catalog was still on its way.
func TestMissingZoneIsLoggedLater(t *testing.T) {
	var log bytes.Buffer
	run(t, 2, Options{Log: slog.New(slog.NewTextHandler(&log, nil))}, func(h *house, s []*server) {
		h.change(func() { s[0].lost, s[1].lost = true, true })
		h.Published(zoneA, 1)
		h.sleep(2 * time.Second)
		h.change(func() { s[0].lost, s[0].serial = false, 1 })
		h.sleep(time.Hour)
	})
	if text := log.String(); strings.Count(text, "zone-missing") != 1 || !strings.Contains(text, "zone-missing peer=192.0.2.2:53") {
		t.Errorf("want one warning, about the second peer:\n%s", text)
	}
}
