package daemon

import (
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

func TestGateWaitsOnlyForTheJournal(t *testing.T) {
	const records = 13_000 // more than the sockets buffer, and too many changes to condense
	p := serveZone(t, "transfer: {allow: [127.0.0.1]}\nlimits: {tcp-idle: 5m}", texts(1000))
	p.put(t, "a.example.zone", pairText(2, texts(records)))
	p.d.reload(false)
	stall := func(m *dns.Msg, want int64) *dns.Conn {
		c := p.send(t, "tcp", m)
		readRcode(t, c)
		if n := p.d.gate.inFlight.Load(); n != want {
			t.Fatalf("%s: an upgrade would wait for %d requests, want %d", &m.Question[0], n, want)
		}
		return c
	}
	axfr := stall(new(dns.Msg).SetAxfr("a.example."), 0)
	stall(new(dns.Msg).SetIxfr("a.example.", 1, ".", "."), 1).Close()
	p.d.gate.close(t.Context())
	p.d.stopWork()
	p.d.closeStore()
	for done := false; !done; {
		axfr.SetDeadline(time.Now().Add(harness.Patience))
		m, err := axfr.ReadMsg()
		if err != nil {
			t.Fatal(err)
		}
		_, done = m.Answer[len(m.Answer)-1].(*dns.SOA)
	}
}
