package server

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/config"
)

// header returns a PROXY header for a TCP client, followed by the given number of octets of TLVs.
func header(client string, tlvs int) []byte {
	from := netip.MustParseAddrPort(client)
	ip := from.Addr().AsSlice()
	block := slices.Concat(ip, make([]byte, len(ip)), binary.BigEndian.AppendUint16(nil, from.Port()), make([]byte, 2+tlvs))
	return slices.Concat([]byte(proxySignature), []byte{proxyRelayed, byte(0x11 + len(ip)&16)}, framed(block))
}

const localHeader = proxySignature + "\x20\x00\x00\x00"

func with(b []byte, at int, octet byte) []byte {
	b[at] = octet
	return b
}

var proxyCases = []struct {
	header []byte
	client string // "" if the header is invalid
}{
	{header("192.0.2.7:4711", 0), "192.0.2.7:4711"},
	{header("192.0.2.7:4711", 500), "192.0.2.7:4711"},
	{header("[2001:db8::7]:1", 3), "[2001:db8::7]:1"},
	{header("[::ffff:192.0.2.7]:1", 0), "192.0.2.7:1"},
	{with(header("192.0.2.7:1", 0), 13, 0x12), "192.0.2.7:1"},
	{[]byte(localHeader), "127.0.0.1:53"},
	{with(header("192.0.2.7:1", 0), 12, proxyLocal), "127.0.0.1:53"},
	{with(header("192.0.2.7:1", 0), 12, 0x11), ""},
	{with(header("192.0.2.7:1", 0), 12, 0x22), ""},
	{with(header("192.0.2.7:1", 0), 13, 0x00), ""},
	{with(header("192.0.2.7:1", 0), 13, 0x13), ""},
	{with(header("192.0.2.7:1", 0), 13, 0x21), ""},
	{with(header("192.0.2.7:1", 216), 13, 0x31), ""},
	{with(header("192.0.2.7:1", 0), 15, 11), ""},
	{[]byte("PROXY TCP4 192.0.2.7 192.0.2.1 1 53\r\n"), "192.0.2.7:1"},
	{[]byte("PROXY TCP6 2001:db8::7 2001:db8::1 65535 53\r\n"), "[2001:db8::7]:65535"},
	{[]byte("PROXY TCP6 ::ffff:192.0.2.7 ::ffff:192.0.2.1 1 53\r\n"), "192.0.2.7:1"},
	{[]byte("PROXY TCP4 2001:db8::7 192.0.2.1 1 53\r\n"), ""},
	{[]byte("PROXY TCP4 192.0.2.7 192.0.2.1 65536 53\r\n"), ""},
	{[]byte("PROXY TCP4 192.0.2.7 192.0.2.1 1\r\n"), ""},
	{[]byte("PROXY TCP4 192.0.2.7 192.0.2.1 1 53\n"), ""},
	{[]byte("PROXY UNKNOWN\r\n"), ""},
	{query(1), ""},
}

func TestProxyHeaders(t *testing.T) {
	for _, c := range proxyCases {
		h := parseProxy(slices.Concat(c.header, query(1)), source("127.0.0.1"))
		if c.client == "" && h.size != 0 || c.client != "" && (h.size != len(c.header) || h.client.addrPort().String() != c.client) {
			t.Errorf("%q: got %d octets from %v, want %q", c.header, h.size, h.client.addrPort(), c.client)
		}
	}
}

// Only a listed address can name another client, and only what follows the header is answered.
func FuzzProxy(f *testing.F) {
	for _, c := range proxyCases {
		f.Add(slices.Concat(c.header, query(1)))
	}
	var w *worker
	f.Fuzz(func(t *testing.T, datagram []byte) {
		if w == nil {
			w = floodWorker(t, config.RRL{})
			w.balancers = &balancerList{netip.MustParsePrefix("127.0.0.1/32")}
		}
		h, out := parseProxy(datagram, source("127.0.0.1")), make([]byte, 0, 1232)
		if early := parseProxy(datagram[:min(len(datagram), proxyFixed+proxyAddresses)], source("127.0.0.1")); early != h && !isProxyText(datagram) {
			t.Fatalf("TCP would read %v, and UDP %v", early, h)
		}
		if res := w.respond(datagram, source("127.0.0.1"), true, out); res != nil && (h.size == 0 || !bytes.Equal(res[:2], datagram[h.size:][:2])) {
			t.Fatalf("got %x", res)
		}
		if res := w.respond(datagram, source("127.0.0.2"), true, out); res != nil && h.size > 0 {
			t.Fatalf("an unlisted address got %x", res)
		}
	})
}

// Rate limits and cookies belong to the client, not to the balancer, which is exempt as loopback.
func TestProxiedDefences(t *testing.T) {
	w := floodWorker(t, config.Default().RRL)
	w.balancers = &balancerList{netip.MustParsePrefix("127.0.0.1/32")}
	out := make([]byte, 0, 1232)
	ask := func(client string, m *dns.Msg) *dns.Msg {
		return unpacked(t, w.respond(slices.Concat(header(client, 0), pack(m)), source("127.0.0.1"), true, out))
	}
	big := newQuestion("big.example.", dns.TypeTXT, 1232)
	for range 200 {
		ask("192.0.2.7:1", big)
	}
	if !ask("192.0.2.7:1", big).Truncated || ask("198.51.100.7:1", big).Truncated {
		t.Error("the rate limit is not per client")
	}
	cookie := ask("198.51.100.7:1", withOption(newQuestion("www.example.", dns.TypeA, 1232), &dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0123456789abcdef"})).IsEdns0().Option[0]
	for _, client := range []string{"198.51.100.7:2", "198.51.100.8:1"} {
		ask(client, withOption(newQuestion("www.example.", dns.TypeA, 1232), cookie))
	}
	if w.n[CookiesValid] != 1 || w.n[CookiesInvalid] != 1 {
		t.Errorf("%d valid and %d invalid cookies, want one of each", w.n[CookiesValid], w.n[CookiesInvalid])
	}
	for _, h := range [][]byte{header("[2001:db8::7]:1", 0), []byte("PROXY TCP6 2001:db8::7 2001:db8::1 1 53\r\n")} {
		datagram := slices.Concat(h, pack(big))
		if n := testing.AllocsPerRun(10, func() { w.respond(datagram, source("127.0.0.1"), true, out) }); n != 0 {
			t.Errorf("%q: %v allocations, want none", h, n)
		}
	}
}

func TestProxiedConnections(t *testing.T) {
	s := start(t, Config{
		Listen: listen("127.0.0.1:0"), ListenTLS: listen("127.0.0.1:0"), Certificate: certificate(t, 1), Limits: config.Limits{TCPPerClient: 1},
		Balancers: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
	}, func(_ []byte, from addr, _ bool, out []byte) []byte {
		return append(out, from.addrPort().Addr().String()...)
	})
	// expect sends a query after the given octets. It is answered with the client's address, or not at all.
	expect := func(conn net.Conn, before []byte, want string) {
		t.Helper()
		_, _ = conn.Write(slices.Concat(before, framed(query(1))))
		got := make([]byte, lenPrefix+len(want))
		if n, _ := io.ReadFull(conn, got); want == "" && n > 0 || want != "" && string(got[lenPrefix:]) != want {
			t.Errorf("got %q, want %q", got[:n], want)
		}
	}
	plain := func() net.Conn { return dial(t, s.Addrs()[0]).conn }
	first := plain()
	expect(first, header("192.0.2.1:1", 0), "192.0.2.1")
	expect(first, nil, "192.0.2.1")
	expect(plain(), header("192.0.2.1:2", 0), "") // the limit is per real client
	expect(plain(), header("[2001:db8::1]:1", 5000), "2001:db8::1")
	expect(plain(), []byte(localHeader), "127.0.0.1")
	expect(plain(), []byte(localHeader), "127.0.0.1")
	expect(plain(), nil, "")
	pieces := plain()
	for _, octet := range header("192.0.2.2:1", 4) {
		_, _ = pieces.Write([]byte{octet})
	}
	expect(pieces, nil, "192.0.2.2")

	outside := dial(t, s.TLSAddrs()[0])
	outside.write(header("192.0.2.3:1", 0))
	expect(tls.Client(outside.conn, clientConfig()), nil, "192.0.2.3")
	expect(tls.Client(dial(t, s.TLSAddrs()[0]).conn, clientConfig()), header("192.0.2.4:1", 0), "192.0.2.4")
	expect(tls.Client(dial(t, s.TLSAddrs()[0]).conn, clientConfig()), nil, "")

	wantProblem := func(ending string) {
		t.Helper()
		s.reportBalancers()
		if list := s.BalancerProblems(); len(list) != 1 || !strings.HasSuffix(list[0].Text, ending) {
			t.Errorf("the problems are %v, want one that ends with %q", list, ending)
		}
	}
	wantProblem("valid PROXY header, for example from 127.0.0.1")

	s.SetBalancers(nil)
	s.SetLimits(config.Default().Limits)
	expect(plain(), header("192.0.2.5:1", 0), "")
	expect(plain(), nil, "127.0.0.1")
	eventually(t, s, "the headers are counted", func(c Counters) bool { return c[Proxied] == 8 && c[ProxyInvalid] == 2 && c[ProxyUnlisted] == 1 })
	wantProblem("unlisted address, for example from 127.0.0.1")
}
