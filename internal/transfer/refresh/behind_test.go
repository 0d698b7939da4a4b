package refresh

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/transfer/fetch"
)

// Regression test: if the primary was unreachable just after its NOTIFY, the secondary stayed
// behind for the SOA's retry interval. An acknowledged NOTIFY is not sent again.
func TestAnnouncedVersionIsRetriedSoon(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.sleep(time.Second)
		h.happened()
		six := uint32(6)
		h.change(func() { s.serial, s.dead = six, true })
		h.Notified(apex, s.addr.Addr(), &six)
		h.sleep(time.Second)
		h.change(func() { s.dead = false })
		h.sleep(20 * time.Second)
		h.wantEvents("install example.")
	})
}

// Regression test: a primary that was restored with an older serial went unreported until the next refresh.
func TestLowerNotifyIsReported(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.sleep(time.Second)
		h.change(func() { s.serial = 3 })
		h.Notified(apex, s.addr.Addr(), new(uint32(3)))
		h.sleep(time.Second)
		const want = "raise its serial above 5"
		if got := h.state(apex); !strings.Contains(got.LastError, want) {
			t.Errorf("the zone's error is %q, want %q", got.LastError, want)
		}
	})
}

// Regression test: a restored copy stayed outdated for the SOA's retry interval if its primary was away at the start.
func TestStoredCopyIsRetriedSoon(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.sleep(time.Second)
		h.SetZones(nil)
		h.change(func() { s.serial, s.dead = 6, true })
		h.SetZones([]Zone{{Apex: apex, Primaries: []fetch.Primary{{Addr: s.addr}}}})
		h.sleep(time.Second)
		h.happened()
		h.change(func() { s.dead = false })
		h.sleep(20 * time.Second)
		h.wantEvents("install example.")
	})
}
