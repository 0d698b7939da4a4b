package fleet

import (
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestStrangersLeaveRoomForMembers(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		// The first server knows the second only as a peer, and the third only from its configuration.
		first := n.open(1, "a", func(o *Options) { o.Config.Join = []string{hostAddress(3).String()} }).start(nil)
		second := n.open(2, "b").start(nil)
		time.Sleep(2 * time.Second)
		connect := func(from int) error {
			near, far := net.Pipe()
			t.Cleanup(func() { _ = near.Close() })
			first.accepts <- fakeConn{far, hostAddress(from)}
			_, err := near.Write([]byte{encryptedStream})
			return err
		}
		for i := range 2 * maxConnections {
			_ = connect(10 + i)
		}
		if err := connect(3); err != nil {
			t.Errorf("a member that has just started got %v, want a connection", err)
		}
		err := second.SendCommand("ns1", hostAddress(1), []byte("drain"))
		time.Sleep(2 * time.Second)
		if got := len(first.Commands()); got != 1 {
			t.Errorf("%d commands have arrived (%v), want 1", got, err)
		}
	})
}

// Two servers on one machine can take the same entry. They never hear each other then, so no duplicate name is reported.
func TestTakenPortPointsToSharedName(t *testing.T) {
	first, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	at := netip.MustParseAddrPort(first.Addr().String())
	reported := &problems{log: slog.New(slog.DiscardHandler)}
	second := openTransport(at, at, nil, reported)
	defer second.cancel()
	if got := reported.recent(); len(got) != 1 || !strings.Contains(got[0].Remedy, "--name") {
		t.Errorf("got %+v, want one problem whose remedy has --name", got)
	}
}
