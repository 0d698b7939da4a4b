package aliases

import (
	"fmt"
	"net"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

func response(t *testing.T, query *dns.Msg, rcode int, recursive bool, lines ...string) *dns.Msg {
	m := new(dns.Msg).SetRcode(query, rcode)
	m.RecursionAvailable = recursive
	for _, line := range lines {
		rr, err := dns.NewRR(line)
		if err != nil {
			t.Error(err)
		} else if typ := rr.Header().Rrtype; typ == dns.TypeSOA || typ == dns.TypeNS {
			m.Ns = append(m.Ns, rr)
		} else {
			m.Answer = append(m.Answer, rr)
		}
	}
	return m
}

func TestReadReply(t *testing.T) {
	const soa = "x. 900 SOA ns. h. 1 2 3 4 45"
	for _, tt := range []struct {
		rcode     int
		recursive bool
		records   []string
		want      string
	}{
		{0, true, []string{"c.x. 60 A 192.0.2.1", "B.x. 90 CNAME c.x.", "a.x. 20 CNAME b.x.", "stray.x. 5 A 192.0.2.9"}, "{[192.0.2.1] 20s false}"},
		{0, false, []string{"a.x. 9999 A 192.0.2.1"}, "{[192.0.2.1] 1h0m0s false}"},
		{0, true, []string{soa}, "{[] 45s false}"},
		{dns.RcodeNameError, true, []string{"a.x. 60 CNAME b.x.", soa}, "{[] 45s true}"},
		{0, true, []string{"a.x. 60 CNAME a.x."}, "{[] 0s false}"},
		{0, false, []string{"x. 60 NS ns.x."}, "recursion is not available"},
		{0, false, []string{"a.x. 60 CNAME b.y."}, "recursion is not available"},
		{dns.RcodeServerFailure, true, nil, "SERVFAIL"},
		{dns.RcodeRefused, false, nil, "REFUSED"},
	} {
		r, err := readReply(response(t, new(dns.Msg).SetQuestion("a.x.", dns.TypeA), tt.rcode, tt.recursive, tt.records...), "a.x.", dns.TypeA)
		got := fmt.Sprint(r)
		if err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("%q: got %s, want %s", tt.records, got, tt.want)
		}
	}
}

func TestTruncatedReplyIsAskedOverTCP(t *testing.T) {
	at := harness.FreePort(t)
	udp, err := net.ListenPacket("udp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	tcp, err := net.Listen("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		m := response(t, query, 0, true, "a.x. 60 A 192.0.2.1", "a.x. 60 A 192.0.2.2")
		if w.LocalAddr().Network() == "udp" {
			m.Truncated, m.Answer = true, m.Answer[:1]
		}
		_ = w.WriteMsg(m)
	})
	go func() { _ = dns.ActivateAndServe(nil, udp, handler) }()
	go func() { _ = dns.ActivateAndServe(tcp, nil, handler) }()
	if r, err := ask(t.Context(), at, "a.x.", dns.TypeA); err != nil || len(r.Addrs) != 2 {
		t.Errorf("got %v, %v", r, err)
	}
}

func TestDNS64AddressesAreDropped(t *testing.T) {
	// It embeds an IPv4 address too, as those of some CDNs do.
	const native = "2001:db9::c633:6407"
	for invented, discovery := range map[string]string{
		"64:ff9b::c633:6407":         "",
		"2001:db8:64::c633:6407":     "2001:db8:64::c000:aa",
		"2001:db8:c633:6407::":       "2001:db8:c000:ab::",
		"2001:db8:1:c633:64:700::":   "2001:db8:1:c000:0:aa00::",
		"2001:db8:1:2:c6:3364:700:0": "2001:db8:1:2:c0:0:aa00:0",
	} {
		udp, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { udp.Close() })
		handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
			m, name := response(t, query, dns.RcodeRefused, true), query.Question[0].Name
			if a := map[string]string{"old.x.": invented, "new.x.": native, "ipv4only.arpa.": discovery}[name]; a != "" {
				m = response(t, query, 0, true, name+" 60 AAAA "+a)
			}
			_ = w.WriteMsg(m)
		})
		go func() { _ = dns.ActivateAndServe(nil, udp, handler) }()
		for host, want := range map[string]string{"old.x.": "[]", "new.x.": "[" + native + "]"} {
			r, err := ask(t.Context(), udp.LocalAddr().(*net.UDPAddr).AddrPort(), host, dns.TypeAAAA)
			if err != nil || fmt.Sprint(r.Addrs) != want {
				t.Errorf("%s at a resolver that invents %s: got %v, %v; want %s", host, invented, r.Addrs, err, want)
			}
		}
	}
}
