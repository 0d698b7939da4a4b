package converge

import (
	"net/netip"
	"testing"
	"time"
)

// A secondary that brings a high serial from another provider has not left us, so an edit may pass it at once.
func TestNewestDatesOnlyAFollowersJump(t *testing.T) {
	all := func(netip.AddrPort) bool { return true }
	run(t, 1, Options{}, func(h *house, s []*server) {
		s[0].serial = 5
		h.Served(zoneA, 3)
		h.sleep(time.Second)
		if serial, jumped, newer := h.Newest(zoneA, all); serial != 5 || !newer || !jumped.IsZero() {
			h.t.Errorf("ahead from the start: got %d, %v, %t, want 5, no time, true", serial, jumped, newer)
		}
		h.change(func() { s[0].serial = 7 })
		h.Published(zoneA, 7)
		h.sleep(time.Minute)
		before := time.Now()
		h.change(func() { s[0].serial = 100_007 })
		h.Published(zoneA, 8)
		h.sleep(time.Minute)
		if serial, jumped, newer := h.Newest(zoneA, all); serial != 100_007 || !newer || jumped.Before(before) {
			h.t.Errorf("after following: got %d, %v, %t, want 100007, a time from %v on, true", serial, jumped, newer, before)
		}
	})
}
