package server

import (
	"bytes"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/config"
)

// endless sends a transfer until the connection fails.
type endless struct{ began, ended chan bool }

func (e endless) Answer(x *Exchange) {
	defer func() { e.ended <- true }()
	e.began <- true
	for x.Send(make([]byte, maxMessage)) == nil {
	}
}

func dialFrom(t *testing.T, last byte, to netip.AddrPort) *tcpClient {
	conn, err := net.DialTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, last)}, net.TCPAddrFromAddrPort(to))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	return &tcpClient{t, conn}
}

// Regression test: many clients with one busy connection each, such as the /64s of one /48, locked
// out all others. Transfers are spared, although they are older and belong to one client.
func TestTCPLongBusyGivesWay(t *testing.T) {
	transfers := endless{make(chan bool, 2), make(chan bool, 2)}
	s, err := Listen(Config{
		Listen: listen("127.0.0.1:0"), Workers: 1, Live: signedSnapshot(t), Exchanges: transfers,
		Limits: config.Limits{TCPClients: 3, TCPIdle: 5 * time.Minute},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Serve()
	t.Cleanup(func() { _ = s.Shutdown(t.Context()) })
	for range 2 {
		dialFrom(t, 2, s.Addrs()[0]).write(framed(packed(t, newQuestion("example.", dns.TypeAXFR, 0))))
		<-transfers.began
	}
	soa := framed(packed(t, newQuestion("example.", dns.TypeSOA, 0)))
	deaf, evicted := dialFrom(t, 3, s.Addrs()[0]), make(chan struct{})
	go func() {
		defer close(evicted)
		for queries, err := bytes.Repeat(soa, 1000), error(nil); err == nil; {
			_, err = deaf.conn.Write(queries)
		}
	}()
	eventually(t, s, "all have been busy for a while", func(c Counters) bool {
		s.tcp.mu.Lock()
		defer s.tcp.mu.Unlock()
		return s.tcp.oldest == nil && s.tcp.longestBusy() != nil
	})
	c := dialFrom(t, 9, s.Addrs()[0])
	c.write(soa)
	if _, err := c.conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	<-evicted
	if len(transfers.ended) > 0 {
		t.Error("a transfer was evicted")
	}
}

// Regression test: a TLS client that never stopped sending records stayed open after eviction.
func TestEvictedTLSStopsReading(t *testing.T) {
	s := startTLS(t, config.Limits{TCPIdle: 5 * time.Minute}, echo, loopback4)
	c := dialTLS(t, s.TLSAddrs()[0])
	c.write(framed(query(1)))
	c.expect(query(1))
	eventually(t, s, "it is idle", func(Counters) bool { return idleCount(s) == 1 })
	s.tcp.mu.Lock()
	s.tcp.drop(s.tcp.oldest) // without the deadline, which such a client never meets
	s.tcp.mu.Unlock()
	c.write([]byte{0})
	c.expectEnd()
}
