package refresh

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"
)

// following returns a running house that has just transferred serial 5 from its only primary.
func following(t *testing.T) (*house, *server) {
	h := newHouse(t, Options{})
	primary := h.server(1, 5)
	h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(primary)}})
	h.start()
	h.sleep(time.Millisecond)
	return h, primary
}

func (h *house) catchUp(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(h.t.Context(), limit)
	defer cancel()
	return h.CatchUp(ctx, apex)
}

// Callers arrive in every phase of a round. The limit is two rounds, and less than notifyGap.
func TestCatchUpServesEachCallersVersion(t *testing.T) {
	run(t, func(t *testing.T) {
		h, primary := following(t)
		h.change(func() {
			primary.after = 10 * time.Millisecond
			h.installing = func() { <-time.After(10 * time.Millisecond) }
		})
		var callers sync.WaitGroup
		for serial := uint32(6); serial < 106; serial++ {
			h.change(func() { primary.serial = serial })
			callers.Go(func() {
				if err := h.catchUp(61 * time.Millisecond); err != nil || h.have(apex).Serial() < serial {
					t.Errorf("CatchUp returned %v with serial %d, want %d or later", err, h.have(apex).Serial(), serial)
				}
			})
			h.sleep(time.Millisecond)
		}
		callers.Wait()
		if soa, _, _ := h.questions(primary); soa > 5 {
			t.Errorf("100 callers caused %d rounds, want at most 5", soa)
		}
	})
}

func TestCatchUpWithFailingTransfers(t *testing.T) {
	run(t, func(t *testing.T) {
		h, primary := following(t)
		h.change(func() { primary.serial, primary.broken = 6, errRefused })
		if err := h.catchUp(time.Second); err == nil || !strings.Contains(err.Error(), errRefused.Error()) {
			t.Errorf("CatchUp returned %v, want %v", err, errRefused)
		}
		if soa, _, _ := h.questions(primary); soa != 1 || len(h.zones[apex].readers) != 0 {
			t.Errorf("%d rounds, and %v still wait; want one round and no reader", soa, h.zones[apex].readers)
		}
		time.AfterFunc(time.Second, func() { h.SetZones(nil) })
		for _, when := range []string{"during", "after"} {
			if err := h.catchUp(time.Minute); err != nil {
				t.Errorf("CatchUp %s the zone's removal returned %v, want nil", when, err)
			}
		}
	})
}

func TestAwaitSerialNeedsOneRequest(t *testing.T) {
	run(t, func(t *testing.T) {
		h, primary := following(t)
		h.change(func() { primary.serial, primary.after = 6, 10*time.Millisecond })
		begin := time.Now()
		var callers sync.WaitGroup
		for range 2 { // the second one joins the round in flight
			callers.Go(func() { h.AwaitSerial(t.Context(), apex, 6) })
			h.sleep(time.Millisecond)
		}
		callers.Wait()
		if soa, _, _ := h.questions(primary); soa != 0 || h.have(apex).Serial() != 6 || time.Since(begin) != primary.after {
			t.Errorf("got serial %d after %v and %d SOA queries, want 6 after one transfer", h.have(apex).Serial(), time.Since(begin), soa)
		}
	})
}
