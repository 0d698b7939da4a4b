package converge

import (
	"testing"
	"time"

	"geodns/internal/dns/wire"
)

// Regression: NSD lost a new version in a restart, and nothing said so for a zone from an outside primary.
func TestCopyIsReportedOnlyWhileBehind(t *testing.T) {
	o := Options{IsCopy: func(wire.Domain) bool { return true }, Recheck: 15 * time.Second}
	run(t, 3, o, func(h *house, s []*server) {
		s[0].serial = 5
		s[1].serial = 9
		s[2].lost = true
		h.sleep(time.Second)
		h.Published(zoneA, 5)
		h.sleep(time.Second)
		if got, leads := h.Status(1).Peers, h.Leads(zoneA); len(got)+len(leads) > 0 {
			t.Errorf("got the peers %+v and the leads %v, want none", got, leads)
		}
		h.change(func() { s[0].serial = 4 })
		h.sleep(o.Recheck)
		if got := h.Status(1).Peers; len(got) != 1 || got[0].Behind != 1 {
			t.Errorf("got the peers %+v, want one that is behind", got)
		}
	})
}
