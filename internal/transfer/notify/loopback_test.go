package notify

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// This test uses real IPv4 and IPv6 sockets. One peer drops the first NOTIFY.
func TestLoopback(t *testing.T) {
	suite.Slow(t)
	for _, host := range []string{"127.0.0.1", "::1"} {
		peer, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(host), 0)))
		if err != nil {
			t.Fatal(err)
		}
		addr := peer.LocalAddr().(*net.UDPAddr).AddrPort()
		n := New(Options{Settings: fixed{keys: keys(), loopback: true}})
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		go func() { n.Run(ctx); close(done) }()
		n.Notify(apex, soa(42), []Peer{{Addr: addr, Key: "xfer"}})
		buf := make([]byte, 600)
		for i := range 2 {
			size, from, err := peer.ReadFromUDPAddrPort(buf)
			if err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				continue
			}
			s, err := keys().Verify(buf[:size], time.Now())
			if err != nil {
				t.Fatal(err)
			}
			m := new(dns.Msg)
			if err := m.Unpack(buf[:size]); err != nil {
				t.Fatal(err)
			}
			m.Extra = nil
			out, _ := new(dns.Msg).SetReply(m).Pack()
			if out, err = s.Sign(out, time.Now()); err != nil {
				t.Fatal(err)
			}
			if _, err := peer.WriteToUDPAddrPort(out, from); err != nil {
				t.Fatal(err)
			}
		}
		harness.Await(t, "the NOTIFY is acknowledged", func() bool { return n.Pending() == 0 })
		if s := n.Status(apex)[0]; !s.Known || s.Acknowledged != 42 || s.Attempts != 2 || s.Error != "" {
			t.Errorf("status of %s = %+v, want serial 42 acknowledged at the second attempt", host, s)
		}
		cancel()
		<-done
		_ = peer.Close()
	}
}

// The Notifier tolerates arbitrary datagrams.
func FuzzReceive(f *testing.F) {
	begin := func() (*Notifier, []byte) {
		n := New(Options{Settings: fixed{keys: keys()}})
		n.Notify(apex, soa(1), []Peer{{Addr: one, Key: "xfer"}})
		batch, _ := n.compose(time.Now())
		return n, batch[0].msg
	}
	_, msg := begin()
	msg[2] |= 0x80
	f.Add(msg)
	f.Add(msg[:21])
	f.Fuzz(func(t *testing.T, data []byte) {
		n, msg := begin()
		if len(data) > 2 {
			copy(data, msg[:2])
		}
		n.receive(data, one, time.Now())
		if s := n.Status(apex)[0]; s.Known || !s.Pending {
			t.Fatalf("a response without a valid signature ended the NOTIFY: %x", data)
		}
	})
}
