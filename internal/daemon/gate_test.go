package daemon

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/handover"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/server"
	"geodns/tests/harness"
)

func TestGateWaitsOnlyForTheJournal(t *testing.T) {
	const records = 13_000 // more than the sockets buffer, and too many changes to condense
	p := serveZone(t, "transfer: {allow: [127.0.0.1]}\nlimits: {tcp-idle: 5m}", texts(1000))
	readRcode(t, p.send(t, "tcp", new(dns.Msg).SetAxfr("a.example."))) // changes build only on a version that was sent
	p.put(t, "a.example.zone", pairText(2, texts(records)))
	p.d.reload(control.ReloadRequest{})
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
	p.d.work.stop()
	p.d.store.Close()
	for done := false; !done; {
		axfr.SetDeadline(time.Now().Add(harness.Patience))
		m, err := axfr.ReadMsg()
		if err != nil {
			t.Fatal(err)
		}
		_, done = m.Answer[len(m.Answer)-1].(*dns.SOA)
	}
}

// An update that is being applied must be stored before the store is closed.
func TestHoldWaitsForRequests(t *testing.T) {
	p := serveZone(t, "", "")
	p.stop()
	p.put(t, "geodns.yaml", fmt.Sprintf("{listen: [%q], http: '', control: socket, store: db, zones: .}", harness.FreePort(t)))
	if err := p.start(); err != nil {
		t.Fatal(err)
	}
	entered, finished := make(chan struct{}), atomic.Bool{}
	p.d.gate.open(func(*server.Exchange) {
		close(entered)
		harness.Within(harness.Patience, time.Millisecond, func() bool { return harness.Blocked("(*gate).close") || t.Failed() })
		finished.Store(true)
	})
	go p.d.gate.Answer(&server.Exchange{Query: &wire.Query{}})
	<-entered
	var sockets handover.Sockets
	defer sockets.Close()
	if err := p.d.hold(&sockets, true); err != nil || !finished.Load() {
		t.Errorf("hold returned %v; the request had finished: %v", err, finished.Load())
	}
}

// An update waits for the standby, which first has to transfer it.
func TestClosingGatePassesTransfersWhileUpdatesWait(t *testing.T) {
	g, entered, transferred := newGate(), make(chan struct{}), make(chan struct{})
	g.open(func(x *server.Exchange) {
		if x.Query.Opcode != wire.OpcodeUpdate {
			close(transferred)
			return
		}
		close(entered)
		<-transferred
	})
	go g.Answer(&server.Exchange{Query: &wire.Query{Opcode: wire.OpcodeUpdate}})
	<-entered
	var closed atomic.Bool
	go func() {
		g.close(t.Context())
		closed.Store(true)
	}()
	harness.Await(t, "the gate waits for the update", func() bool { return harness.Blocked("(*gate).close") })
	go g.Answer(&server.Exchange{Query: &wire.Query{Type: wire.TypeIXFR}})
	harness.Await(t, "the transfer passes, and the gate closes", closed.Load)
}
