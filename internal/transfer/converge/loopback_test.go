package converge

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
	"geodns/tests/harness"
)

// secondary answers SOA queries on a real socket with serial, or with REFUSED if serial is 0.
func secondary(t testing.TB, serial *atomic.Uint32) netip.AddrPort {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		m := new(dns.Msg).SetReply(q)
		if n := serial.Load(); n == 0 {
			m.Rcode = dns.RcodeRefused
		} else {
			m.Authoritative = true
			m.Answer = []dns.RR{&dns.SOA{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeSOA, Class: dns.ClassINET}, Ns: ".", Mbox: ".", Serial: n}}
		}
		_ = w.WriteMsg(m)
	})}
	begun := make(chan struct{})
	s.NotifyStartedFunc = func() { close(begun) }
	ended := make(chan struct{})
	go func() { _ = s.ActivateAndServe(); close(ended) }()
	<-begun
	t.Cleanup(func() {
		_ = s.Shutdown()
		<-ended
	})
	return conn.LocalAddr().(*net.UDPAddr).AddrPort()
}

// overUDP returns Options that send real queries, as in production.
func overUDP(peers ...netip.AddrPort) Options {
	var list []Peer
	for _, p := range peers {
		list = append(list, Peer{Addr: p})
	}
	return Options{Peers: fakePeers{
		func(wire.Domain) []Peer { return list },
		func(ctx context.Context, p Peer, apex wire.Domain) (uint32, error) {
			seen, err := fetch.Serial(ctx, fetch.Primary{Addr: p.Addr, Key: p.Key}, apex, nil)
			return seen.Serial, err
		},
	}}
}

func begin(t testing.TB, w *Watcher) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { w.Run(ctx); close(done) }()
	t.Cleanup(func() { cancel(); <-done })
	harness.Await(t, "the watcher runs", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.running
	})
}

// This test uses real sockets, with one working secondary, one that refuses queries and one closed
// port.
func TestLoopback(t *testing.T) {
	var follows, refuses atomic.Uint32
	follows.Store(1)
	nobody := netip.MustParseAddrPort("127.0.0.1:1") // below the ephemeral range, so no other test can get it
	one, two := secondary(t, &follows), secondary(t, &refuses)
	w := New(overUDP(one, two, nobody))
	begin(t, w)
	w.Served(zoneA, 1)
	w.Published(zoneA, 2)
	follows.Store(2)
	status := func() map[netip.AddrPort]control.Peer {
		all := map[netip.AddrPort]control.Peer{}
		for _, p := range w.Status(1).Peers {
			all[netip.MustParseAddrPort(p.Address)] = p
		}
		return all
	}
	var s map[netip.AddrPort]control.Peer
	harness.Await(t, "each peer has a result", func() bool {
		s = status()
		return s[one].InSync == 1 && s[two].Error != "" && !s[nobody].Silent.IsZero()
	})
	if s[one].Convergence.Samples != 1 || s[one].Error != "" || !strings.Contains(s[two].Error, "REFUSED") || s[two].List[0].State != control.PeerMissing ||
		!strings.Contains(s[nobody].Error, "no answer from "+nobody.String()) || s[nobody].List[0].State != control.PeerBehind {
		t.Errorf("status of the peers = %+v, want one in sync, one that refuses and one that does not answer", s)
	}
}

// BenchmarkQuestions measures one query over real sockets, including the peer's work.
func BenchmarkQuestions(b *testing.B) {
	var serial atomic.Uint32
	serial.Store(1)
	o := overUDP(secondary(b, &serial))
	o.Rate = 1 << 20
	w := New(o)
	begin(b, w)
	b.ReportAllocs()
	b.ResetTimer()
	for n := range b.N {
		w.Published(apexOf(fmt.Sprint("z", n)), 1)
	}
	for w.Status(0).Peers[0].Behind > 0 {
		time.Sleep(time.Millisecond)
	}
}

// BenchmarkStatus measures a metrics scrape with 10,000 zones and 10 peers.
func BenchmarkStatus(b *testing.B) {
	var peers []netip.AddrPort
	for i := range 10 {
		peers = append(peers, netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), 53))
	}
	w := New(overUDP(peers...))
	for i := range 10_000 {
		w.Published(apexOf(fmt.Sprint("z", i)), 1)
	}
	b.ReportAllocs()
	for b.Loop() {
		if w.Status(20).Pairs != 100_000 {
			b.Fatal("Status() does not count 100,000 pairs")
		}
	}
}
