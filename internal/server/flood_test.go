package server

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/limit"
	"geodns/internal/config"
	"geodns/internal/server/rrl"
	"geodns/internal/server/verified"
	"geodns/tests/harness/suite"
)

// floodWorker returns a worker with the default defences, and a zone that amplifies in many ways.
func floodWorker(t *testing.T, limits config.RRL) *worker {
	long := strings.Repeat("x", 60)
	records := []string{"alias.example. CNAME big.example.", "moved.example. DNAME wild.example."}
	for i := range 13 {
		records = append(records, fmt.Sprintf("big.example. TXT %s%d", long, i), fmt.Sprintf("*.wild.example. TXT %s%d", long, i),
			fmt.Sprintf("sub.example. NS %d%s.test.", i, long))
	}
	s := &Server{cfg: Config{Live: signedSnapshot(t, records...), Limits: config.Default().Limits}}
	s.defences.accounts, s.defences.verified = rrl.New(), verified.New()
	s.SetKeys(allKeys(t))
	s.SetFloodPolicy(limits, config.Default().Cookies)
	w := newWorker(s)
	w.beginBatch(time.Now())
	return w
}

func withOption(m *dns.Msg, o dns.EDNS0) *dns.Msg {
	m.IsEdns0().Option = append(m.IsEdns0().Option, o)
	return m
}

func pack(m *dns.Msg) []byte { b, _ := m.Pack(); return b }

func source(ip string) addr { return addrOf(netip.AddrPortFrom(netip.MustParseAddr(ip), 53)) }

// burst sends 3,000 queries at one instant and returns the number of full responses.
func burst(t *testing.T, w *worker, udp bool, query func(i int) ([]byte, string)) (full int) {
	t.Helper()
	out := make([]byte, 0, maxMessage)
	for i := range 3000 {
		req, from := query(i)
		if res := w.answer(req, source(from), udp, out); res[2]&flagTC == 0 {
			full++
		} else if len(res) > len(req)+16 { // a server cookie has 16 octets
			t.Fatalf("a query of %d octets got a truncated response of %d", len(req), len(res))
		}
	}
	return full
}

func TestRateLimitCategories(t *testing.T) {
	suite.Slow(t)
	for _, tt := range []struct {
		name, from string // # stands for a changing number
		qtype      uint16 // 0 for changing types
		want       int
	}{
		{"big.example.", "192.0.2.#", dns.TypeTXT, 200},
		{"big.example.", "2001:db8:0:1:#::", dns.TypeTXT, 200},
		{"big.example.", "10.0.#.1", dns.TypeTXT, 3000},
		{"big.example.", "2001:db8:#::", dns.TypeTXT, 3000},
		{"big.example.", "127.0.0.1", dns.TypeTXT, 3000},
		{"alias.example.", "192.0.2.1", dns.TypeTXT, 200},
		{"#.wild.example.", "192.0.2.1", dns.TypeTXT, 200},
		{"#.moved.example.", "192.0.2.1", dns.TypeTXT, 200},
		{"#.sub.example.", "192.0.2.1", 0, 200},
		{"www.example.", "192.0.2.1", dns.TypeA, 2000},
		{"www.example.", "192.0.2.1", 0, 2000},
		{"x.n#.example.", "192.0.2.1", 0, 2000},
		{"#.elsewhere.", "192.0.2.1", 0, 2000},
		{"n#.example.", "192.0.2.1", dns.TypeTXT, 3000},
	} {
		got := burst(t, floodWorker(t, config.Default().RRL), true, func(i int) ([]byte, string) {
			vary := strings.NewReplacer("#", strconv.Itoa(i%manyTexts))
			name := vary.Replace(tt.name)
			if i%2 == 0 {
				name = strings.ToUpper(name)
			}
			return pack(newQuestion(name, cmp.Or(tt.qtype, uint16(1000+i)), 1232)), vary.Replace(tt.from)
		})
		if got != tt.want {
			t.Errorf("%+v: %d full responses", tt, got)
		}
	}
}

func TestRateLimitClients(t *testing.T) {
	big := func() *dns.Msg { return newQuestion("big.example.", dns.TypeTXT, 1232) }
	w := floodWorker(t, config.Default().RRL)
	check := func(what string, req []byte, from string, udp bool, want int) {
		t.Helper()
		if got := burst(t, w, udp, func(int) ([]byte, string) { return req, from }); got != want {
			t.Errorf("%s: %d full responses, want %d", what, got, want)
		}
	}
	hello, out := pack(withOption(big(), &dns.EDNS0_COOKIE{Cookie: "0102030405060708"})), make([]byte, 0, 1232)
	check("client cookie", hello, "10.0.1.1", true, 200)
	valid := pack(withOption(big(), unpacked(t, w.answer(hello, source("10.0.1.1"), true, out)).IsEdns0().Option[0]))
	check("valid cookie during a forged flood", valid, "10.0.1.1", true, 1000)
	check("another client's cookie", valid, "10.0.2.1", true, 200)
	check("TCP", hello, "10.0.2.1", false, 3000)
	w.defences.verified.Add(verified.Client([]byte{10, 0, 3, 1}))
	check("a forged neighbour", pack(big()), "10.0.3.2", true, 200)
	check("verified earlier", pack(big()), "10.0.3.1", true, 1000)
	w.defences.verified.Add(verified.Client(net.ParseIP("2001:db8:0:1::1")))
	check("a forged neighbour in a verified /56", pack(big()), "2001:db8:0:2::1", true, 200)
	signed, _ := signedQuery(t, big(), "hmac-sha256", time.Now())
	check("replayed signature", signed, "10.0.4.1", true, 200)
	if from := source("10.0.1.1"); testing.AllocsPerRun(100, func() { w.answer(valid, from, true, out) }) != 0 {
		t.Error("a limited response with a cookie allocates")
	}
	w = floodWorker(t, config.RRL{Mode: config.RRLLogOnly, Rate: 200, SmallRate: 200})
	check("log-only", hello, "127.0.0.1", true, 3000)
	if network := prefixOf(w.defences.limited.Load()); w.n[RateLimited] != 2800 || network.String() != "127.0.0.0/24" {
		t.Errorf("log-only: counted %d responses to %s", w.n[RateLimited], network)
	}
}

// A large resolver asks for one steered name 1,500 times a second, for different client subnets.
func TestLargeResolverIsNotLimited(t *testing.T) {
	w := floodWorker(t, config.Default().RRL)
	for range 10 {
		burst(t, w, true, func(i int) ([]byte, string) {
			w.now += int64(time.Second) / 1500
			subnet := &dns.EDNS0_SUBNET{Family: 1, SourceNetmask: 24, Address: net.IP{11, byte(i >> 8), byte(i), 0}}
			return pack(withOption(newQuestion("two.example.", dns.TypeA, 1232), subnet)), fmt.Sprint("192.0.2.", i%256)
		})
	}
	if w.n[Truncated] != 0 || w.n[Subnet] != 30_000 {
		t.Errorf("%d of %d responses were truncated", w.n[Truncated], w.n[Subnet])
	}
}

// A busy worker charges only some responses, but it still limits and counts a flood.
func TestRateLimitOnBusyWorker(t *testing.T) {
	www := pack(newQuestion("www.example.", dns.TypeA, 1232))
	big := pack(newQuestion("big.example.", dns.TypeTXT, 1232))
	out := make([]byte, 0, 1232)
	for _, mode := range []config.RRLMode{config.RRLOn, config.RRLLogOnly} {
		limits := config.Default().RRL
		limits.Mode = mode
		w := floodWorker(t, limits)
		for i := range 45_000 {
			w.now += int64(time.Second) / 15_000
			w.answer(www, addr{ip: [16]byte{11, byte(i >> 8), byte(i), 1}, v4: true}, true, out)
		}
		if !w.sampler.Skipping() || w.n[RateLimited] > 0 {
			t.Fatalf("innocent traffic: skipping is %t with %d limited, want true and 0", w.sampler.Skipping(), w.n[RateLimited])
		}
		w.defences.verified.Add(verified.Client([]byte{10, 0, 3, 1}))
		for _, flood := range []struct {
			req         []byte
			from        string
			least, most int // responses within the limit
		}{
			{www, "10.0.1.1", 2000, 2500},
			{big, "10.0.2.1", 200, 200},
			{www, "10.0.3.1", 3000, 3000},
		} {
			before := w.n[RateLimited]
			full := burst(t, w, true, func(int) ([]byte, string) { return flood.req, flood.from })
			within := 3000 - int(w.n[RateLimited]-before)
			if within < flood.least || within > flood.most {
				t.Errorf("mode %d, %s: %d within the limit, want %d to %d", mode, flood.from, within, flood.least, flood.most)
			}
			want := within
			if mode == config.RRLLogOnly {
				want = 3000
			}
			if full != want {
				t.Errorf("mode %d, %s: %d full responses, want %d", mode, flood.from, full, want)
			}
		}
	}
}

func TestVerifiedClientsGetTheirOwnSockets(t *testing.T) {
	if _, err := verified.NewShared(); err != nil && strings.Contains(err.Error(), "CAP_BPF") {
		t.Skip(err) // any other error makes the test fail below
	}
	s := start(t, Config{Listen: listen("127.0.0.1:0", "[::1]:0"), Workers: 2, PreferVerified: true}, nil)
	var sent uint64
	for i, at := range s.Addrs() {
		check := func(what string, others, preferred uint64) {
			for range 40 {
				c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at))
				if err != nil {
					t.Fatal(err)
				}
				_, _ = c.Write(query(1))
				_ = c.Close()
				sent++
			}
			eventually(t, s, "all queries arrive", func(c Counters) bool { return c[UDP4Queries]+c[UDP6Queries] == sent })
			var got [4]uint64
			for k, u := range s.udp[4*i:][:4] {
				got[k] = u.w.published[u.flow].Load()
			}
			if got[0]+got[1] != others || got[2]+got[3] != preferred || got[0] == 0 || got[1] == 0 {
				t.Errorf("%s, %s: the sockets received %v", at, what, got)
			}
		}
		check("unknown", 40, 0)
		c := dial(t, at)
		c.write(framed(query(1)))
		c.expect(query(1))
		check("after TCP", 40, 40)
		for range time.Hour / verified.AgeEvery {
			s.defences.verified.Age()
		}
		check("an hour later", 80, 40)
	}
}

func TestBacklog(t *testing.T) {
	b := backlog{since: time.Now()}
	const small = 200 * queuedQuery // 1 ms at 200,000 queries per second
	for i, tt := range [][2]int{
		{0, 0},
		{9000, 0},
		{0, 0},
		{9000, 0},
		{9000, 0},
		{9000, small},
		{0, 0}, // a short gap does not end the overload
		{9000, small},
		{10, 0},
		{10, 0},
		{10, 0},
		{10, 0},
		{10, receiveBuffer},
		{0, 0},
	} {
		b.received, b.busy = 200*int(backlogWindow/time.Millisecond), backlogWindow
		if dropped, size := b.endWindow(b.since.Add(backlogWindow), b.drops+uint32(tt[0])); int(dropped) != tt[0] || size != tt[1] {
			t.Errorf("window %d: %d dropped and size %d, want %v", i, dropped, size, tt)
		}
	}
	b.windows, b.received, b.busy = overloadWindows, 2000, backlogWindow/10
	if _, size := b.endWindow(b.since.Add(backlogWindow), b.drops+500); size != receiveBuffer {
		t.Errorf("after bursts on a mostly idle socket, the buffer has %d octets, want %d", size, receiveBuffer)
	}
}

func TestOneTurnPerClient(t *testing.T) {
	var busy atomic.Int32
	s := start(t, Config{Listen: listen("127.0.0.1:0")}, func(req []byte, from addr, udp bool, out []byte) []byte {
		if busy.Add(1) > 1 {
			t.Error("two connections of one client were answered at once")
		}
		defer busy.Add(-1)
		time.Sleep(time.Millisecond) // a slow request, so that others overlap it
		return echo(req, from, udp, out)
	})
	s.tcp.mu.Lock() // orders the write before the first connection
	s.turns.running = make(chan struct{}, 4)
	s.tcp.mu.Unlock()
	for range 30 {
		c := dial(t, s.Addrs()[0])
		c.write(framed(query(1)))
		defer c.expect(query(1))
	}
}

// Regression test: an evicted connection stayed open for as long as it kept sending and reading.
func TestBusyConnectionIsEvicted(t *testing.T) {
	entered, proceed := make(chan struct{}), make(chan struct{})
	pause := sync.OnceFunc(func() { close(entered); <-proceed })
	s := start(t, Config{Listen: listen("127.0.0.1:0")}, func(req []byte, from addr, udp bool, out []byte) []byte {
		pause()
		return echo(req, from, udp, out)
	})
	c := dial(t, s.Addrs()[0])
	c.write(bytes.Repeat(framed(query(1)), 10*turnQueries))
	<-entered
	for conn := range s.tcp.all {
		s.tcp.remove(conn)
	}
	close(proceed)
	c.expectClosed()
}

// Regression: records that completed no query were decrypted outside a turn, on any number of CPUs.
func TestTLSReadsTakeTurns(t *testing.T) {
	s := startTLS(t, config.Limits{}, echo, "127.0.0.1:0")
	c := dialTLS(t, s.TLSAddrs()[0])
	c.write(framed(query(1)))
	c.expect(query(1))
	for range cap(s.turns.running) {
		s.turns.running <- struct{}{}
		defer func() { <-s.turns.running }()
	}
	c.write([]byte{0})
	eventually(t, s, "the connection waits for a turn", func(Counters) bool {
		for i := range s.turns.clients {
			if !s.turns.clients[i].TryLock() {
				return true
			}
			s.turns.clients[i].Unlock()
		}
		return false
	})
}

func TestWaitingForTurnIsCounted(t *testing.T) {
	s := start(t, Config{Listen: listen("127.0.0.1:0")}, nil)
	for range cap(s.turns.running) {
		s.turns.running <- struct{}{}
	}
	defer func() { <-s.turns.running }()
	dial(t, s.Addrs()[0]).write(framed(query(1)))
	expectReached(t, s, limit.TCPCPUs)
}
