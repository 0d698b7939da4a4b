package failoverreport

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

func TestSender(t *testing.T) {
	const never = time.Hour
	denied, dead := &fetch.Error{Cause: fetch.Denied, Rcode: wire.RcodeRefused}, &fetch.Error{Cause: fetch.Unreachable}
	replaced := &fetch.Error{Cause: fetch.Denied, Rcode: wire.RcodeServFail}
	for _, tt := range []struct {
		name            string
		replies         []error       // one per primary
		settled, yields time.Duration // time until the decision is published or the primary lost, and until it is abandoned
	}{
		{"adopted", []error{nil}, time.Second, never},
		{"refused", []error{denied}, never, 0},
		{"adopted by one of two", []error{denied, nil}, time.Second, never},
		{"the primary is lost again", []error{dead}, 6 * time.Second, never},
		{"the primary is changing", []error{replaced}, 3 * time.Second, never},
		{"TCP is blocked", []error{dead}, never, publishTimeout + retry},
		{"accepted but not published", []error{nil}, never, publishTimeout + retry},
	} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			var yielded atomic.Int64
			yielded.Store(int64(never))
			s := Sender{
				Unreported: func() map[wire.Domain][]wire.RR {
					if time.Since(begin) >= min(tt.settled, time.Duration(yielded.Load())) {
						return nil
					}
					return map[wire.Domain][]wire.RR{"\x00": {{}}}
				},
				Primaries: func(wire.Domain) (list []fetch.Primary) {
					for i := range tt.replies {
						list = append(list, fetch.Primary{Addr: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i))})
					}
					return list
				},
				Update: func(_ context.Context, p fetch.Primary, _ wire.Domain, _ []wire.RR) error {
					return tt.replies[p.Addr.Port()]
				},
				Abandon: func(wire.Domain, []wire.RR) []string { yielded.Store(int64(time.Since(begin))); return nil },
				Log:     slog.New(slog.DiscardHandler),
			}
			go s.Run(t.Context(), nil)
			time.Sleep(time.Minute)
			if got := time.Duration(yielded.Load()); got != tt.yields {
				t.Errorf("%s: given up after %v, want %v", tt.name, got, tt.yields)
			}
		})
	}
}
