package converge

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

// comparing is a secondary that gives whatever response was last stored.
type comparing struct {
	atomic.Pointer[fetch.SOAResult]
}

func (*comparing) Watched(wire.Domain) []Peer {
	return []Peer{{Addr: netip.MustParseAddrPort("192.0.2.1:53")}}
}

func (c *comparing) Poll(context.Context, Peer, wire.Domain) (fetch.SOAResult, error) {
	return *c.Load(), nil
}

// A secondary that was ahead is not in sync just because this server has reached its serial.
func TestSerialReachedFromBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer := &comparing{}
		peer.Store(&fetch.SOAResult{Serial: 2, Match: fetch.OtherSerial})
		w := New(Options{Peers: peer})
		w.Served(zoneA, 1)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go w.Run(ctx)
		expect := func(after time.Duration, inSync, differs, unknown int) {
			t.Helper()
			synctest.Sleep(after)
			p := w.Status(1).Peers[0]
			if _, late := w.Reached(zoneA, time.Now()); p.InSync != inSync || p.Differs != differs || p.Unknown != unknown || late.IsValid() != (inSync == 0) {
				t.Fatalf("peer = %+v, late: %v; want %d in sync, %d different and %d unknown", p, late, inSync, differs, unknown)
			}
		}
		expect(time.Second, 0, 0, 0)
		peer.Store(&fetch.SOAResult{Serial: 2, Match: fetch.Differs})
		w.Published(zoneA, 2)
		expect(0, 0, 0, 1)
		expect(time.Second, 0, 1, 0)
		expect(time.Hour, 0, 1, 0)
		peer.Store(&fetch.SOAResult{Serial: 2, Match: fetch.Same})
		expect(maxPause, 1, 0, 0)
	})
}
