package refresh

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

// Regression test: one primary announced a version that it could not supply yet. The other, still
// on the old version, confirmed the copy for a whole refresh interval.
func TestOneFailure(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a, b := h.server(1, 5), h.server(2, 5)
		h.copies[apex] = version(apex, 5)
		h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(a, b)}})
		h.start()
		h.sleep(10 * time.Second)
		h.change(func() {
			a.serial, a.broken = 6, &fetch.Error{Cause: fetch.Broken, From: a.addr, Apex: apex, Problem: "broke off"}
		})
		six := uint32(6)
		h.Notified(apex, a.addr.Addr(), &six)
		h.sleep(5 * time.Second)
		if st := h.state(apex); !st.Behind || st.SeenSerial != 6 || st.Serial != 5 {
			t.Errorf("state after a NOTIFY of serial 6 = %+v, want serial 5, known to be behind 6", st)
		}
		h.change(func() { a.broken = nil })
		h.sleep(retryTime * time.Second)
		if st := h.state(apex); st.Behind || st.Serial != 6 {
			t.Errorf("after the time for a retry: %+v", st)
		}
	})
}

// Regression test: a zone removed while its copy was being installed was served forever.
func TestRemovedDuringInstall(t *testing.T) {
	run(t, func(t *testing.T) {
		h, _ := one(t)
		begun, goOn := make(chan bool), make(chan bool)
		h.refuse = func(wire.Domain, *fetch.Result) error {
			begun <- true
			<-goOn
			return nil
		}
		h.start()
		<-begun
		go close(goOn)
		h.SetZones(nil)
		h.wantEvents("install example.") // no further events
		synctest.Wait()
		h.wantEvents()
	})
}
