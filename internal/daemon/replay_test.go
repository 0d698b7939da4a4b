package daemon

import (
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
)

// A client that was told of a failure must be able to rely on it, and to try again.
func TestFailedUpdateIsNotReplayed(t *testing.T) {
	p := serveZone(t, testKeys+`zone: {"*": {updates: [{key: k.}]}}`, "")
	now := time.Now().Unix()
	update := func(id uint16, want int) {
		t.Helper()
		m := new(dns.Msg).SetUpdate("b.example.")
		m.Id = id
		// Read the raw response, because the library treats NOTAUTH as a bad signature.
		got, err := p.send(t, "tcp", m.SetTsig("k.", dns.HmacSHA256, 300, now)).ReadMsgHeader(nil)
		if err != nil || int(got[3]&15) != want {
			t.Errorf("update %d: got %x, %v, want RCODE %d", id, got, err, want)
		}
	}
	update(1, dns.RcodeNotAuth)
	p.put(t, "b.example.zone", "broken\n")
	p.d.reload(control.ReloadRequest{})
	update(2, dns.RcodeServerFailure)
	p.put(t, "b.example.zone", "@ 60 SOA ns.test. h 1 60 60 600 60\n@ 60 NS ns.test.\n")
	p.d.reload(control.ReloadRequest{})
	update(1, dns.RcodeNotAuth)
	update(2, dns.RcodeServerFailure)
	update(3, dns.RcodeSuccess)
}
