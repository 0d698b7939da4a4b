package converge

import (
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/dns/wire"
)

// A peer that recovers with a stale or missing zone is reported promptly, once per recovery.
func TestReturned(t *testing.T) {
	var mu sync.Mutex
	told := map[string]int{}
	take := func() map[string]int {
		mu.Lock()
		defer mu.Unlock()
		was := maps.Clone(told)
		clear(told)
		return was
	}
	o := Options{Notifier: onRecovered(func(apex wire.Domain, peer netip.AddrPort) {
		mu.Lock()
		defer mu.Unlock()
		told[apex.String()+" "+peer.Addr().String()]++
	})}
	run(t, 2, o, func(h *house, s []*server) {
		s[0].serial, s[1].serial = 1, 1
		for _, zone := range []string{"a", "b", "c"} {
			h.Served(apexOf(zone), 1)
		}
		h.sleep(time.Minute)
		h.change(func() { s[1].serial = 2 })
		for range 2 {
			h.change(func() { s[0].dead = true })
			h.Published(apexOf("a"), 2)
			h.Published(apexOf("b"), 2)
			h.sleep(time.Hour)
			if got := take(); len(got) != 0 {
				t.Errorf("while one is silent: %v", got)
			}
			// Zone c is unchanged.
			h.change(func() { s[0].dead = false; s[0].serials["a"], s[0].serials["b"] = 0, 0 })
			h.sleep(queryTimeout + maxBackoff)
			if got := take(); len(got) != 2 || got["a. 192.0.2.1"] != 1 || got["b. 192.0.2.1"] != 1 {
				t.Errorf("NOTIFYs after the peer returned = %v, want one for each zone", got)
			}
			h.sleep(time.Hour)
			if got := take(); len(got) != 2 || got["a. 192.0.2.1"] < 6 || got["a. 192.0.2.1"] > 20 {
				t.Errorf("NOTIFYs in the next hour = %v, want 6 to 20 for each zone that stays behind", got)
			}
		}
		h.change(func() { s[0].dead = true })
		h.Published(apexOf("a"), 3)
		h.sleep(time.Hour)
		h.change(func() { s[0].dead, s[0].lost = false, true })
		h.sleep(queryTimeout + maxBackoff)
		if got := take(); got["a. 192.0.2.1"] != 1 {
			t.Errorf("back without the zone: %v", got)
		}
	})
}

// A peer that responds but stays behind is reported until it catches up.
func TestStale(t *testing.T) {
	var reports atomic.Int64
	run(t, 1, Options{Notifier: onStale(func(wire.Domain, netip.AddrPort) { reports.Add(1) })}, func(h *house, s []*server) {
		s[0].serial = 1
		h.Served(zoneA, 1)
		h.sleep(time.Minute)
		h.Published(zoneA, 2)
		h.sleep(time.Minute)
		reports.Store(0)
		if h.sleep(maxPause + time.Second); reports.Load() == 0 {
			t.Error("not reported after the NOTIFY has timed out")
		}
		h.change(func() { s[0].serial = 2 })
		reports.Store(0)
		if h.sleep(time.Hour); reports.Load() != 0 {
			t.Error("reported although it has caught up")
		}
	})
}

// Regression test: if the zone being polled on an unresponsive secondary was removed, polling
// stopped and its recovery went unnoticed.
func TestZoneGoesWhileSilent(t *testing.T) {
	run(t, 1, Options{}, func(h *house, s []*server) {
		s[0].serial = 1
		for _, zone := range []string{"a", "b", "c"} {
			h.Served(apexOf(zone), 1)
		}
		h.sleep(time.Minute)
		h.change(func() { s[0].dead = true })
		h.Published(zoneA, 2)
		h.sleep(time.Minute)
		h.Forget(zoneA)
		h.sleep(time.Minute)
		h.change(func() { s[0].dead = false })
		h.sleep(time.Hour)
		if p := h.status(s[0]); !p.Silent.IsZero() {
			t.Errorf("silent for %v, though it answers: %s", time.Since(p.Silent), p.Error)
		}
	})
}

// onRecovered and onStale are Notifiers that observe one kind of call.
type (
	onRecovered func(wire.Domain, netip.AddrPort)
	onStale     func(wire.Domain, netip.AddrPort)
)

func (f onRecovered) Resend(apex wire.Domain, peer netip.AddrPort)      { f(apex, peer) }
func (onRecovered) RetryUnanswered(wire.Domain, netip.AddrPort)         {}
func (onStale) Resend(wire.Domain, netip.AddrPort)                      {}
func (f onStale) RetryUnanswered(apex wire.Domain, peer netip.AddrPort) { f(apex, peer) }
