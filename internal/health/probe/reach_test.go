package probe

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/steertxt"
)

func reach(t *testing.T, how steertxt.CheckType, at netip.AddrPort) Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), plenty)
	defer cancel()
	return Reach(ctx, how, netip.Addr{}, at)
}

// Any response proves that the host is reachable.
func TestReachDNS(t *testing.T) {
	for _, rcode := range []int{dns.RcodeSuccess, dns.RcodeServerFailure, dns.RcodeRefused, dns.RcodeFormatError, 23} {
		asked := make(chan dns.Question, 1)
		at := serveDNS(t, netip.MustParseAddr("127.0.0.1"), func(w dns.ResponseWriter, q *dns.Msg) {
			asked <- q.Question[0]
			m := new(dns.Msg)
			m.SetRcode(q, rcode)
			if rcode > 15 {
				m.SetEdns0(1232, false)
			}
			w.WriteMsg(m)
		})
		wantOK(t, reach(t, steertxt.CheckDNS, at), "answered ")
		if q := await(t, asked); q.Name != "." || q.Qtype != dns.TypeSOA {
			t.Errorf("Reach queried %s type %d, want the SOA of the root", q.Name, q.Qtype)
		}
	}
}

// Neither a timeout nor a closed port counts as reachable.
func TestReachNobody(t *testing.T) {
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	wantFail(t, Reach(ctx, steertxt.CheckDNS, netip.Addr{}, silent.LocalAddr().(*net.UDPAddr).AddrPort()), "timeout")

	wantOK(t, reach(t, steertxt.CheckTCP, serve(t, loopback4, block)), "connected")
	at := netip.AddrPortFrom(loopback4, closedPort)
	wantFail(t, reach(t, steertxt.CheckTCP, at), "connection refused")
	wantFail(t, reach(t, steertxt.CheckDNS, at), "connection refused")
}

func TestReachICMP(t *testing.T) {
	for _, at := range loopbacks(t) {
		r := reach(t, steertxt.CheckICMP, netip.AddrPortFrom(at, 0))
		if r.OK == r.Local || r.Local && !strings.Contains(r.Reason, "CAP_NET_RAW") {
			t.Errorf("pinging %s = %+v, want success, or a local failure that names CAP_NET_RAW", at, r)
		}
	}
}

func TestFailureWithoutAConnectionShowsAReply(t *testing.T) {
	servfail := serveDNS(t, loopback4, func(w dns.ResponseWriter, q *dns.Msg) {
		w.WriteMsg(new(dns.Msg).SetRcode(q, dns.RcodeServerFailure))
	})
	for at, want := range map[netip.AddrPort]bool{servfail: true, netip.AddrPortFrom(loopback4, closedPort): false} {
		if res := ask(t, target(t, at, "type=dns; name=www"), plenty); res.OK || res.Replied != want {
			t.Errorf("%s: Probe = %+v, want a failure with Replied %t", at, res, want)
		}
	}
	file := target(t, netip.AddrPortFrom(loopback4, 0), "type=file; use=state")
	file.Entry = &Entry{Name: "state", File: filepath.Join(t.TempDir(), "state")}
	if err := os.WriteFile(file.Entry.File, []byte("127.0.0.1 down\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if res := ask(t, file, plenty); res.OK || !res.Replied {
		t.Errorf("a status file: Probe = %+v, want a failure with a reply", res)
	}
}
