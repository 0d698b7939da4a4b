package probe

import (
	"context"
	"net"
	"net/netip"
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
