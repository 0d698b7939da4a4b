package publish

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"geodns/internal/dns/wire"
)

// A transfer that began between serving a version and queueing it for the store did not wait for
// the journal, and fell back to AXFR.
func TestKeptWaitsForVersionBeingServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, z := newServer(t), zoneOf(t, "a.example.", "")
		var kept atomic.Bool
		s.o.Gone = func(wire.Domain) { // called right after the swap
			go func() { s.Storage.WaitStored(z.Domain()); kept.Store(true) }()
			if synctest.Wait(); kept.Load() {
				t.Error("WaitStored returned before the version was queued")
			}
		}
		s.Publish([]Change{{Apex: z.Domain(), Zone: z}, {Apex: wire.Domain("\x01b\x00")}})
		if synctest.Wait(); !kept.Load() {
			t.Error("WaitStored did not return after the version was published")
		}
	})
}
