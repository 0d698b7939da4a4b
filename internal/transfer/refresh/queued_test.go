package refresh

import (
	"testing"
	"time"
)

// A new zone that waits behind others is revisited ever more rarely. Otherwise the work of a new
// secondary would grow with the square of its zones.
func TestQueuedZonesAreRarelyVisited(t *testing.T) {
	run(t, func(t *testing.T) {
		const zones = 200
		h := newHouse(t, Options{MaxConcurrent: 4})
		s := h.server(1, 5)
		s.after = time.Second
		list := many(zones, s)
		h.SetZones(list)
		h.start()
		visits := map[time.Time]bool{}
		for range zones - 10 {
			h.sleep(time.Second)
			h.Refresher.mu.Lock()
			last := h.Refresher.zones[list[zones-1].Apex]
			if last.at != waiting {
				t.Error("the last zone is not queued")
			}
			visits[last.At] = true
			h.Refresher.mu.Unlock()
		}
		if len(visits) > 5 {
			t.Errorf("%d visits to a queued zone, want at most 5", len(visits))
		}
	})
}
