package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

func (s *site) failsUpdate() {
	s.t.Helper()
	m := new(dns.Msg).SetUpdate("a.example.")
	m.RemoveName([]dns.RR{&dns.A{Hdr: dns.RR_Header{Name: "www.a.example."}}})
	m.SetTsig("farm.", dns.HmacSHA256, 300, time.Now().Unix())
	c := dns.Client{Timeout: harness.Patience, TsigSecret: map[string]string{"farm.": farmSecret}}
	if r, _, err := c.Exchange(m, s.addr()); err != nil || r.Rcode != dns.RcodeServerFailure {
		s.t.Errorf("update: %v %v", r, err)
	}
}

// Regression: acknowledged updates were lost at the next start.
func TestStoreDeleted(t *testing.T) {
	s := updatedSite(t, "")
	s.remove("geodns.db", "geodns.db.serials")
	s.failsUpdate()
	s.says("the file was deleted", "status")
	s.write("geodns.db", "")
	s.failsUpdate()
	s.write("zones/a.example.zone", s.must("zone", "export", "a.example"))
	s.restart()
	s.answers("dyn", "192.0.2.77")
}

// rebuild restarts the server with a different zone file and an optional store backup.
func (s *site) rebuild(more string, backup []byte) {
	if err := s.end(); err != nil {
		s.t.Fatal(err)
	}
	if s.remove("geodns.db", "geodns.db.serials"); backup != nil {
		s.write("geodns.db", string(backup))
	}
	s.write("zones/a.example.zone", pairText(10, more))
	s.log = &harness.Output{}
	s.begin()
}

func (s *site) awaitReason(text string) {
	s.t.Helper()
	await(s.t, text, func() bool { return strings.Contains(strings.Join(s.status().Reasons, "\n"), text) })
}

// A rebuilt primary raised its serial, and wiped the only copy of the dynamic records.
func TestRebuiltPrimaryWaits(t *testing.T) {
	primary, secondary := pair(t)
	primary.reconfigure("transfer:", strings.TrimPrefix(takesUpdates, withStore)+"transfer:")
	primary.add("dyn.a.example. 60 A 192.0.2.77")
	secondary.awaitSerial("a.example", 11)
	primary.rebuild("", nil)
	primary.awaitReason("the only copy of the dynamic records")
	primary.edit("x A 192.0.2.1\n")
	primary.restart()
	primary.failsUpdate()
	if out := fmt.Sprint(primary.geodns("zone", "rollback", "a.example", "10")); !strings.Contains(out, "the only copy") {
		t.Errorf("a rollback gave %s, want the same refusal as an update", out)
	}
	primary.awaitSerial("a.example", 10)
	primary.write("zones/a.example.zone", strings.ReplaceAll(secondary.must("zone", "export", "a.example"), " 11 ", " 12 "))
	primary.geodns("reload")
	primary.failsUpdate() // a higher serial confirms nothing
	primary.must("zone", "reload", "a.example", "--force")
	primary.add("more.a.example. 60 A 192.0.2.78")
	secondary.awaitSerial("a.example", 13)
	secondary.answers("dyn", "192.0.2.77")
	primary.healthy()
}

// divergePair returns a restored primary and its secondary, which have different records under serial 12.
func divergePair(t *testing.T) (primary, secondary *site) {
	primary, secondary = pair(t)
	secondary.awaitSerial("a.example", 10)
	primary.rebuild("x A 192.0.2.1\n", nil)
	secondary.awaitSerial("a.example", 11)
	secondary.answers("x", "192.0.2.1")

	_ = primary.end() // restart reports an error
	backup, err := os.ReadFile(filepath.Join(primary.dir, "geodns.db"))
	if err != nil {
		t.Fatal(err)
	}
	primary.restart()
	primary.edit("x A 192.0.2.2\n")
	secondary.awaitSerial("a.example", 12)
	primary.rebuild("x A 192.0.2.3\n", backup)
	primary.awaitReason("a secondary received serial 12")
	return primary, secondary
}

// Regression: a secondary permanently kept different records under the same serial.
func TestOneSerialForTwoContents(t *testing.T) {
	primary, secondary := divergePair(t)
	primary.restart()
	primary.edit("x A 192.0.2.3\ny A 192.0.2.4\n")
	secondary.awaitSerial("a.example", 13)
	secondary.answers("x", "192.0.2.3")
	primary.healthy()
}

// An edit before or after a refused transfer of the copy causes no warning, so neither may one during that transfer.
func TestEditWhileTheCopyIsRead(t *testing.T) {
	primary, secondary := divergePair(t)
	addr := secondary.addr()
	if err := secondary.end(); err != nil {
		t.Fatal(err)
	}
	var isReading atomic.Bool
	edited := make(chan struct{})
	stop := serveRefusingSecondary(t, addr, func() {
		isReading.Store(true)
		select {
		case <-edited:
		case <-t.Context().Done():
		}
	})
	primary.restart()
	await(t, "the primary asks for the copy", isReading.Load)
	primary.edit("x A 192.0.2.3\ny A 192.0.2.4\n")
	primary.awaitSerial("a.example", 13)
	close(edited)
	stop()
	secondary.restart()
	secondary.awaitSerial("a.example", 13)
	primary.healthy()
}

// serveRefusingSecondary shows serial 12, and refuses a transfer once delay returns. A real server cannot be held at that point.
func serveRefusingSecondary(t *testing.T, addr string, delay func()) (stop func()) {
	udp, udpErr := net.ListenPacket("udp", addr)
	tcp, tcpErr := net.Listen("tcp", addr)
	soa, soaErr := dns.NewRR("a.example. 60 SOA ns h 12 3600 600 604800 60")
	if err := errors.Join(udpErr, tcpErr, soaErr); err != nil {
		t.Fatal(err)
	}
	respond := func(w dns.ResponseWriter, q *dns.Msg) {
		r := new(dns.Msg).SetReply(q)
		r.Authoritative = true
		switch q.Question[0].Qtype {
		case dns.TypeAXFR:
			delay()
			r.Rcode = dns.RcodeRefused
		case dns.TypeSOA:
			r.Answer = []dns.RR{soa}
		}
		_ = w.WriteMsg(r)
	}
	// The default timeout would disconnect a primary that stalls for two seconds.
	servers := []*dns.Server{{PacketConn: udp}, {Listener: tcp, ReadTimeout: harness.Patience}}
	for _, s := range servers {
		started := make(chan struct{})
		s.NotifyStartedFunc = func() { close(started) }
		s.Handler = dns.HandlerFunc(respond)
		go func() { _ = s.ActivateAndServe() }()
		<-started
	}
	stop = func() {
		for _, s := range servers {
			_ = s.Shutdown() // it fails only if the server has already stopped
		}
	}
	t.Cleanup(stop)
	return stop
}
