package refresh

import (
	"testing"
	"time"

	"geodns/internal/transfer/fetch"
)

// markDead marks a primary as dead, as if other zones had got no response from it.
func (h *house) markDead(s *server, backoff time.Duration) {
	h.Refresher.mu.Lock()
	defer h.Refresher.mu.Unlock()
	p := h.peer(s.addr)
	p.fails, p.until = deadThreshold, time.Now().Add(backoff)
}

// waitingZone starts a zone whose first primary is dead and whose second cannot transfer serial 6.
func waitingZone(t *testing.T) (h *house, dead, other *server) {
	h = newHouse(t, Options{})
	dead, other = h.server(1, 5), h.server(2, 6)
	dead.dead, other.broken = true, &fetch.Error{Cause: fetch.Denied, From: other.addr, Apex: apex, Problem: "refused"}
	h.copies[string(apex)] = version(apex, 5)
	h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(dead, other)}})
	h.markDead(dead, firstBackOff)
	h.start()
	h.sleep(5 * time.Second) // a query to the dead primary is in flight
	return h, dead, other
}

// Regression: each failed attempt extended a zone's wait for a dead primary, so the zone never
// retried its other primary.
func TestWaitForDeadPrimaryEnds(t *testing.T) {
	run(t, func(t *testing.T) {
		h, _, other := waitingZone(t)
		h.change(func() { other.broken = nil })
		h.sleep(retryTime*time.Second + 10*time.Second)
		if got := h.state(apex).Serial; got != 6 {
			t.Errorf("serial %d after the retry interval, want 6", got)
		}
	})
}

// Regression: a zone whose query was in flight when its primary recovered waited for the retry
// interval.
func TestRetryAfterRecoveryDuringQuery(t *testing.T) {
	run(t, func(t *testing.T) { recoverDuringQuery(t, firstBackOff) })
}

// recoverDuringQuery revives a dead primary while a zone's query is in flight. With a backoff, the
// zone waits for the primary before it sends the query.
func recoverDuringQuery(t *testing.T, backoff time.Duration) {
	t.Helper()
	h := newHouse(t, Options{})
	s := h.server(1, 6)
	s.dead = true
	zones := many(2, s)
	for _, z := range zones {
		h.copies[string(z.Apex)] = version(z.Apex, 5)
	}
	h.SetZones(zones)
	h.markDead(s, backoff)
	h.start()
	h.sleep(5 * time.Second)
	h.change(func() { s.dead = false })
	for _, z := range zones {
		if h.state(z.Apex).LastTry.IsZero() {
			h.Notified(z.Apex, s.addr.Addr(), nil)
		}
	}
	h.sleep(10 * time.Second)
	for _, st := range h.Status() {
		if st.Serial != 6 {
			t.Errorf("%q has serial %d; next attempt in %v", st.Apex, st.Serial, time.Until(st.Next))
		}
	}
}

// Regression: a zone that had not waited for the dead primary was not retried after its recovery.
func TestRecoveryWithoutWait(t *testing.T) {
	run(t, func(t *testing.T) { recoverDuringQuery(t, 0) })
}

// Regression: a NOTIFY that arrived during a query to a dead primary waited for the retry interval.
func TestNotifyDuringQueryToDeadPrimary(t *testing.T) {
	run(t, func(t *testing.T) {
		h, _, other := waitingZone(t)
		h.change(func() { other.broken, other.serial = nil, 7 })
		h.Notified(apex, other.addr.Addr(), new(uint32(7)))
		h.sleep(20 * time.Second)
		if serial := h.state(apex).Serial; serial != 7 {
			t.Errorf("the serial is %d, want 7", serial)
		}
	})
}

// Regression: with two dead primaries, zones that waited for one missed the other's return.
func TestFirstOfTwoReturns(t *testing.T) {
	for range 20 { // the outcome depended on jitter
		run(t, func(t *testing.T) {
			h := newHouse(t, Options{})
			a, b := h.server(1, 5), h.server(2, 5)
			a.dead, b.dead = true, true
			h.SetZones(many(4, a, b))
			h.start()
			h.sleep(2 * time.Hour)
			h.change(func() { a.dead = false })
			h.sleep(30 * time.Second)
			if got := len(h.happened()); got != 4 {
				t.Errorf("%d of 4 zones were installed", got)
			}
		})
	}
}
