package notify

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// Regression: the refusal of a zone that was then removed never ended, so the refusal of another zone was not logged.
func TestRefusalAfterARemovedZoneIsLogged(t *testing.T) {
	var log harness.Output
	run(t, Options{Log: slog.New(slog.NewTextHandler(&log, nil))}, func(_ *testing.T, w *world, n *Notifier) {
		w.answer = func(s *sent) ([]byte, netip.AddrPort) { return reply(s, dns.RcodeRefused), one }
		n.Notify("\x03old\x00", soa(1), []Peer{{Addr: one}})
		time.Sleep(time.Hour) // on the test's clock
		n.Forget("\x03old\x00")
		for serial := range uint32(2) {
			n.Notify(apex, soa(2+serial), []Peer{{Addr: one}})
			time.Sleep(time.Hour) // on the test's clock
		}
	})
	if got := strings.Count(log.String(), "notify-failed"); got != 2 {
		t.Errorf("got %d warnings, want one for each zone:\n%s", got, log.String())
	}
}
