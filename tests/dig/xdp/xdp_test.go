package xdp

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/sys/unix"

	"geodns/tests/harness"
)

// A selection of the scenarios. The harness fails any server that does not respond over AF_XDP.
func TestScenarios(t *testing.T) {
	needsXDP(t)
	t.Parallel()
	over := target
	over.XDP = true
	p := harness.Params(over)
	for _, name := range []string{"rfc1035-malformed", "rfc2181-truncation", "rfc2181-reply-address", "rfc7873-options", "operate-rate-limit", "steer-scope"} {
		p.Files = append(p.Files, filepath.Join("..", "scenarios", name+".txtar"))
	}
	testscript.Run(t, p)
}

// The client's kernel checks the checksums, and drops frames that exceed the MTU.
func TestResponsesOfEverySize(t *testing.T) {
	s := start(t)
	for _, ip := range []string{s.net4 + "10", s.net6 + "10"} {
		for _, label := range []string{"big1100", "big1300", "big3000"} {
			if r, overXDP := s.ask(ip, query(label, dns.TypeTXT)); len(r.Answer) != 1 || !overXDP {
				t.Errorf("%s at %s: over AF_XDP: %t; response:\n%v", label, ip, overXDP, r)
			}
		}
	}
}

func TestUpdateNotifyAndTransfer(t *testing.T) {
	s := start(t)
	signed := func(m *dns.Msg) *dns.Msg { return m.SetTsig("key.", dns.HmacSHA256, 300, time.Now().Unix()) }
	for label, ip := range map[string]string{"four": s.net4 + "10", "six": s.net6 + "10"} {
		update := new(dns.Msg).SetUpdate("a.example.")
		record, _ := dns.NewRR(label + ".a.example. 60 A 192.0.2.9")
		update.Insert([]dns.RR{record})
		if r, overXDP := s.ask(ip, signed(update)); r.Rcode != dns.RcodeSuccess || overXDP {
			t.Errorf("update: over AF_XDP: %t; response:\n%v", overXDP, r)
		}
		if r, overXDP := s.ask(ip, signed(query(label, dns.TypeA))); len(r.Answer) != 1 || r.IsTsig() == nil || !overXDP {
			t.Errorf("signed query: over AF_XDP: %t; response:\n%v", overXDP, r)
		}
		if r, overXDP := s.ask(ip, new(dns.Msg).SetNotify("a.example.")); r.Opcode != dns.OpcodeNotify || overXDP {
			t.Errorf("NOTIFY: over AF_XDP: %t; response:\n%v", overXDP, r)
		}
		if r, overXDP := s.ask(ip, signed(new(dns.Msg).SetIxfr("a.example.", 1, ".", "."))); len(r.Answer) == 0 || !overXDP {
			t.Errorf("IXFR: over AF_XDP: %t; response:\n%v", overXDP, r)
		}
	}
}

func TestWildcardFollowsAddresses(t *testing.T) {
	s := start(t)
	s.site.IP("address add " + s.net4 + "77/32 dev lo")
	await(t, "the new address to be diverted", func() bool {
		_, overXDP := s.ask(s.net4+"77", query("ns1", dns.TypeA))
		return overXDP
	})
	s.site.IP("address del " + s.net4 + "77/32 dev lo")
	w := s.tap()
	await(t, "the removed address to be left to the kernel", func() bool { return !w.answered(frame{to: s.net4 + "77"}) })
}

// The driver refuses native mode for frames that need several pages.
func TestGenericMode(t *testing.T) {
	s := newServer(t)
	harness.MustRun(t, "ip", "link", "set", s.link, "mtu", "65000")
	s.run(documented...)
	s.awaitLog(1, `xdp-started.*generic`)
	s.expect(true)
}

// A socket can only send on the queue with its own number.
func TestFewerSendQueues(t *testing.T) {
	s := newServer(t)
	s.site.IP("link del eth0")
	s.connect(1)
	s.run(documented...)
	s.awaitLog(1, "xdp-started")
	for range 32 { // the source port selects the queue
		s.ask(s.net4+"10", query("ns1", dns.TypeA))
	}
}

func TestQueryLog(t *testing.T) {
	s := newServer(t)
	s.write("geodns.yaml", config+xdpKey+"dnstap: {file: queries}")
	s.run(documented...)
	s.awaitLog(1, "xdp-started")
	for label, ip := range map[string]string{"four": s.net4 + "10", "six": s.net6 + "10"} {
		r, overXDP := s.ask(ip, query(label, dns.TypeA))
		if !overXDP {
			t.Errorf("the query to %s went to the kernel", ip)
		}
		r.Compress = true
		response, err := r.Pack()
		must(t, err)
		await(t, "the response from "+ip+" in the query log", func() bool {
			logged, _ := os.ReadFile(filepath.Join(s.dir, "queries"))
			return bytes.Contains(logged, response)
		})
	}
}

func TestFallsBackToSockets(t *testing.T) {
	s := newServer(t)
	s.write("geodns.yaml", config+"xdp: {interfaces: [eth0, eth9, lo]}")
	s.run(unix.CAP_NET_BIND_SERVICE, unix.CAP_BPF)
	for _, why := range []string{"eth0.*restart with CAP_BPF, CAP_NET_ADMIN", "eth9.*interface not found", "lo.*not an Ethernet interface"} {
		s.awaitLog(1, "xdp-unavailable.*"+why)
	}
	s.awaitLog(1, "server-started")
	s.expect(false)
	if s.attached() {
		t.Error("an XDP program is attached to the interface, want none")
	}
}

func TestNothingStaysAttached(t *testing.T) {
	s := newServer(t)
	for i, signal := range []os.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		s.run(documented...)
		s.awaitLog(i+1, "xdp-started")
		s.awaitLog(i+1, "server-started")
		if s.expect(true); !s.attached() {
			t.Fatal("the server answers, but no XDP program is attached to the interface")
		}
		must(t, s.cmd.Process.Signal(signal))
		if err := s.cmd.Wait(); err != nil && signal == syscall.SIGTERM {
			t.Error(err)
		}
		await(t, "the program to be detached", func() bool { return !s.attached() })
	}
}

// The new processes lack CAP_BPF, so they cannot attach a program themselves.
func TestUpgradeLosesNoQuery(t *testing.T) {
	s := start(t)
	s.awaitLog(1, "server-started")
	stop := harness.Steady(t, s.net4+"10:53", "ns1.a.example.", 1000)
	for i := range 2 {
		must(t, s.command("upgrade"))
		s.awaitLog(i+2, "xdp-started")
	}
	// This fails after the old process has paused, so it resumes as a new instance.
	s.write("geodns.yaml", strings.Replace(config, "127.0.0.1:8053", "192.0.2.1:8053", 1)+xdpKey)
	if s.command("upgrade") == nil {
		t.Fatal("the upgrade succeeded without its HTTP address")
	}
	s.awaitLog(4, "xdp-started")
	if result := stop(); result.Sent == 0 || result.Lost != 0 {
		t.Errorf("the load across the upgrades gave %+v, want queries sent and none lost", result)
	}
	s.expect(true)

	s.write("geodns.yaml", config)
	must(t, s.command("upgrade"))
	s.expect(false)
	await(t, "the program to be detached", func() bool { return !s.attached() })
}

// The program only diverts frames for the hardware address that it was built with.
func TestChangedHardwareAddressIsReported(t *testing.T) {
	s := start(t)
	s.awaitLog(1, "server-started")
	s.site.IP("link set eth0 address 02:00:00:00:00:77")
	const changed = "xdp-unavailable.*hardware address changed.*restart"
	s.awaitLog(1, changed)
	must(t, s.command("upgrade"))
	s.awaitLog(2, changed)
	s.site.IP("link set eth0 address " + serverMAC.String())
	s.awaitLog(2, "xdp-started")
	s.expect(true)
}

// Clients send to the hardware address of a bridge above the card.
func TestBridgeWithItsOwnAddressIsReported(t *testing.T) {
	s := start(t)
	s.site.IP("link add br0 address 02:00:00:00:00:78 type bridge", "link set eth0 master br0")
	s.awaitLog(1, "xdp-unavailable.*the bridge br0.*address "+serverMAC.String())
	s.site.IP("link set br0 address " + serverMAC.String())
	s.awaitLog(2, "xdp-started")
}

// The kernel refuses to map the rings of a removed interface, which must not affect the others.
func TestUpgradeAfterAnInterfaceWasRemoved(t *testing.T) {
	s := newServer(t)
	s.site.IP("link add eth1 type veth peer name other", "link set other up", "link set eth1 up")
	s.write("geodns.yaml", config+"xdp: {interfaces: [eth0, eth1]}")
	s.run(documented...)
	s.awaitLog(2, "xdp-started")
	s.awaitLog(1, "server-started")
	s.site.IP("link del eth1")
	s.awaitLog(1, "xdp-unavailable.*eth1.*restart when")
	must(t, s.command("upgrade"))
	s.awaitLog(2, "xdp-started.*eth0")
	s.expect(true)
}
