package daemon

import (
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/limit"
	"geodns/tests/harness"
)

func TestJunkLeavesRoomForSignedUpdates(t *testing.T) {
	p := serveZone(t, testKeys+"workers: 1\nzone: {a.example: {updates: [{key: k.}]}}", "")
	p.d.gate.close(t.Context())
	defer p.d.gate.open(p.d.exchanger.Answer)
	update := new(dns.Msg).SetUpdate("a.example.")
	// The response to a query shows that the only worker has read everything before it.
	queries := p.send(t, "udp", update)
	awaitWorker := func() {
		queries.SetDeadline(time.Now().Add(harness.Patience))
		queries.WriteMsg(new(dns.Msg).SetQuestion("a.example.", dns.TypeSOA))
		readRcode(t, queries)
	}
	for range 300 {
		for range 8 {
			queries.WriteMsg(update)
		}
		awaitWorker()
	}
	p.awaitLimits(t, limit.UDPExchanges)
	signed := p.send(t, "udp", update.SetTsig("k.", dns.HmacSHA256, 300, time.Now().Unix()))
	awaitWorker()
	p.d.gate.open(p.d.exchanger.Answer)
	if rcode := readRcode(t, signed); rcode != 0 {
		t.Errorf("the signed update got RCODE %d", rcode)
	}
	p.awaitLimits(t, limit.LogLines)
}
