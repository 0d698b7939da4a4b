package main

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
)

func TestSourceAddresses(t *testing.T) {
	peer, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(harness.FreePort(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	port := peer.LocalAddr().(*net.UDPAddr).Port
	steered := fmt.Sprintf("www A 127.0.0.1\nweb._check TXT \"v=check2; type=dns; port=%d; name=probe.example.\"\nwww._steer TXT \"v=steer2; check=web\"\n", port)
	const common = "control: run/control.sock\nhttp: \"\"\n" + unwatched
	primary := startSiteWith(t, common+fmt.Sprintf("transfer: {allow: [127.0.0.22], notify: [\"127.0.0.1:%d\"], source: [127.0.0.11]}\n"+
		"probe-allow: [127.0.0.1]\nprobe-source: [127.0.0.33]\nstart-wait: 0s\n", port), [2]string{"zones/b.example.zone", harness.ZoneText(7, 1) + steered})

	// The peer is a secondary and a node at once.
	_ = peer.SetDeadline(time.Now().Add(harness.Patience))
	for seen, buf := map[string]bool{}, make([]byte, 4096); len(seen) < 3; {
		n, from, err := peer.ReadFromUDPAddrPort(buf)
		var m dns.Msg
		if err != nil || m.Unpack(buf[:n]) != nil {
			t.Fatalf("received only %v: %v", seen, err)
		}
		what, want := dns.OpcodeToString[m.Opcode], "127.0.0.11"
		if m.Question[0].Name == "probe.example." {
			what, want = "probe", "127.0.0.33"
		}
		if seen[what] = true; from.Addr().String() != want {
			t.Fatalf("%s came from %s, want %s", what, from, want)
		}
		reply, _ := new(dns.Msg).SetReply(&m).Pack()
		_, _ = peer.WriteToUDPAddrPort(reply, from)
	}

	const missing = "192.0.2.77 is not an address of this machine"
	secondary := startSiteWith(t, common+fmt.Sprintf("transfer: {source: [192.0.2.77]}\nsecondary: [{zone: b.example, primaries: [%q]}]\n", primary.addr()))
	secondary.awaitLog("transfer.source: " + missing)
	secondary.awaitZone("b.example", "the cause", func(z *control.Zone) bool { return strings.Contains(fmt.Sprintf("%+v", z.Copy), missing) })
	secondary.reconfigure("192.0.2.77", "127.0.0.22")
	secondary.awaitSerial("b.example", 7)
}
