package conditions

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/steer/monitor"
)

// Two nodes are lost. A busy server discards some timeouts of the second, so its verdict comes late. The
// held answer must depend on when the nodes failed, which is the same for all name servers.
func TestHeldSetOfBusyServer(t *testing.T) {
	for name, test := range map[string]struct {
		secondDiesAfter time.Duration
		want            string
	}{
		"they die together":          {0, "[192.0.2.1 192.0.2.2]"},
		"the second dies much later": {time.Minute, "[192.0.2.2]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var secondDead atomic.Bool
			var results atomic.Int32
			c := &cluster{}
			c.override = func(_ context.Context, k monitor.Key, _ *steertxt.Check) (probe.Result, bool) {
				if k.Addr != netip.MustParseAddr("192.0.2.2") || !secondDead.Load() {
					return probe.Result{}, false
				}
				return probe.Result{Local: results.Add(1)%3 != 0}, true
			}
			c.start(t, 0, slog.New(slog.DiscardHandler))
			c.serve(t, `web._check TXT "v=check2; type=tcp; port=80; every=800ms; timeout=800ms; fall=3"
www._steer TXT "v=steer2; empty=hold; check=web"
`)
			synctest.Sleep(time.Minute)
			c.dead.Store(true)
			synctest.Sleep(test.secondDiesAfter)
			secondDead.Store(true)
			synctest.Sleep(time.Minute)
			if got := fmt.Sprint(c.answers()); got != test.want {
				t.Errorf("%s: the held answer is %s, want %s", name, got, test.want)
			}
		})
	}
}
