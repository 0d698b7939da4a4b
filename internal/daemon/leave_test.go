package daemon

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// Regression: a stopping primary went on acknowledging updates, which its secondary then lacked.
func TestLeavingServerFailsUpdatesAndAnswersQueries(t *testing.T) {
	keys := fmt.Sprintf("keys: [{name: k., algorithm: hmac-sha256, secret: %q}]\n", testSecret)
	p := serveZone(t, keys+"zone: {a.example: {updates: [{key: k.}]}}", "")
	update := func(name string) int {
		m := new(dns.Msg).SetUpdate("a.example.")
		m.Insert([]dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: name + ".a.example.", Rrtype: dns.TypeTXT, Ttl: 60}, Txt: []string{"x"}}})
		return readRcode(t, p.send(t, "tcp", m.SetTsig("k.", dns.HmacSHA256, 300, time.Now().Unix())))
	}
	if got := update("early"); got != dns.RcodeSuccess {
		t.Fatalf("before the stop, an update got %s, want NOERROR", dns.RcodeToString[got])
	}
	p.d.leave(context.Background())
	if got := update("late"); got != dns.RcodeServerFailure {
		t.Errorf("during the stop, an update got %s, want SERVFAIL", dns.RcodeToString[got])
	}
	for name, want := range map[string]int{"early": dns.RcodeSuccess, "late": dns.RcodeNameError} {
		if got := readRcode(t, p.send(t, "udp", new(dns.Msg).SetQuestion(name+".a.example.", dns.TypeTXT))); got != want {
			t.Errorf("during the stop, a query for %s got %s, want %s", name, dns.RcodeToString[got], dns.RcodeToString[want])
		}
	}
}

// Regression: a stop cancelled the delivery. The receiver had the alert, but the server had no record from which to end it.
func TestDeliveryInFlightIsRecorded(t *testing.T) {
	suite.Slow(t)
	for name, end := range map[string]func(*inProcess){"stop": (*inProcess).stop, "upgrade": func(p *inProcess) { _ = p.upgrade() }} {
		t.Run(name, func(t *testing.T) {
			var arrived harness.Output
			var first sync.Once
			receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(&arrived, r.Body)
				first.Do(func() { // it confirms only once the server has begun to go
					harness.Within(harness.Patience, time.Millisecond, func() bool {
						return r.Context().Err() != nil || harness.Blocked("(*Sender).Finish")
					})
				})
			}))
			defer receiver.Close()
			urlFile := filepath.Join(t.TempDir(), "url")
			if err := os.WriteFile(urlFile, []byte(receiver.URL), 0o600); err != nil {
				t.Fatal(err)
			}
			p := serveZone(t, fmt.Sprintf("notifications: {wait: 1s, receivers: [{name: chat, url-file: %q}]}", urlFile), "")
			p.put(t, "a.example.zone", "broken")
			p.d.reload(control.ReloadRequest{})
			harness.Await(t, "the receiver has the message", func() bool { return strings.Contains(arrived.String(), "zone-file") })
			end(p)
			if got, err := os.ReadFile(p.d.admin.Notifications.File); !strings.Contains(string(got), `"zone-file`) {
				t.Errorf("the record of the messages is %q (error: %v), want the incident zone-file in it", got, err)
			}
		})
	}
}
