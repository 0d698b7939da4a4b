package notify

import (
	"bytes"
	"log/slog"
	"net/netip"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// Regression: a peer that stayed away was logged again for each change of a zone.
func TestLastingFailureIsLoggedByKind(t *testing.T) {
	const silence = -1
	var log bytes.Buffer
	run(t, Options{Log: slog.New(slog.NewTextHandler(&log, nil))}, func(_ *testing.T, w *world, n *Notifier) {
		rcodes := []int{silence, silence, silence, dns.RcodeRefused, dns.RcodeRefused, dns.RcodeSuccess, dns.RcodeSuccess}
		began := time.Now()
		w.answer = func(s *sent) ([]byte, netip.AddrPort) {
			if rcode := rcodes[time.Since(began)/time.Hour]; rcode != silence {
				return reply(s, rcode), one
			}
			return nil, one
		}
		for i := range rcodes {
			n.Notify(apex, soa(uint32(i+1)), []Peer{{Addr: one}})
			time.Sleep(time.Hour)
		}
	})
	got := regexp.MustCompile(`notify-\w+`).FindAllString(log.String(), -1)
	if want := []string{"notify-failed", "notify-failed", "notify-recovered"}; !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}
