package transfers

import (
	"fmt"
	"net"
	"testing"
	"time"
)

// A starting primary sends NOTIFY only once it listens, after its first probes. Otherwise the
// secondary's transfer is refused, and it stays behind for the SOA's retry interval.
func TestNotifyAfterListening(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	secondary, err := net.ListenPacket("udp", n.at(2))
	if err != nil {
		t.Fatal(err)
	}
	defer secondary.Close()
	node, err := net.Listen("tcp", n.at(3)) // never responds
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	write(t, fmt.Sprintf(`@ 60 SOA ns1 hostmaster 1 3600 600 604800 60
@ 60 NS ns1
ns1 60 A 192.0.2.53
www 60 A %s
web._check 60 TXT "v=check1; type=http; port=%d; path=/; timeout=500ms"
www._steer 60 TXT "v=steer2; check=web"
`, n.addr(3), n.port), n.home(1), "zones", "example.zone")
	n.configure(1, setup{notify: []int{2}, more: "probe-allow: [127.0.0.0/8]\n"})
	n.machine(1).Launch()
	_ = secondary.SetDeadline(time.Now().Add(patience))
	const opcodeNotify = 4
	for m := make([]byte, 512); m[2]>>3 != opcodeNotify; {
		if _, _, err := secondary.ReadFrom(m); err != nil {
			t.Fatalf("no NOTIFY arrived: %v", err)
		}
	}
	conn, err := net.Dial("tcp", n.at(1))
	if err != nil {
		t.Fatalf("cannot connect to the server that sent the NOTIFY: %v", err)
	}
	_ = conn.Close()
}
