package probe

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/health"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
)

func newHolder(t testing.TB) *Holder {
	t.Helper()
	h, err := NewHolder()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

// hold probes and keeps the connection open. If it drops, the channel receives the reason.
func hold(t testing.TB, h *Holder, to Target) (*Held, Result, <-chan string) {
	t.Helper()
	died := make(chan string, 2)
	ctx, cancel := context.WithTimeout(t.Context(), plenty)
	defer cancel()
	held, res := h.Hold(ctx, to, func(reason string) { died <- reason })
	return held, res, died
}

// reads calls send, and reports whether the holder reads data from the connection and still holds it.
func reads(h *Holder, held *Held, send func()) bool {
	received := func() (n int, open bool) {
		h.mu.Lock()
		defer h.mu.Unlock()
		return held.unsolicited, h.held[held.key] == held
	}
	before, _ := received()
	send()
	return eventually(func() bool {
		n, open := received()
		return n > before && open
	})
}

// relay is a proxy that records what clients send and cuts connections on demand.
type relay struct {
	to    netip.AddrPort
	conns chan *net.TCPConn
	mu    sync.Mutex
	said  []byte
	ended chan struct{} // receives a value whenever a client disconnects
}

func (y *relay) handle(c net.Conn) {
	up, err := net.Dial("tcp", y.to.String())
	if err != nil {
		return
	}
	defer up.Close()
	y.conns <- c.(*net.TCPConn)
	go func() {
		io.Copy(c, up)
		c.(*net.TCPConn).CloseWrite()
	}()
	buf := make([]byte, 4096)
	for {
		n, err := c.Read(buf)
		y.mu.Lock()
		y.said = append(y.said, buf[:n]...)
		y.mu.Unlock()
		if err != nil {
			y.ended <- struct{}{}
			return
		}
		up.Write(buf[:n])
	}
}

// cut closes a client's connection.
func cut(c *net.TCPConn, reset bool) {
	if reset {
		c.SetLinger(0)
	}
	c.Close()
}

func (y *relay) heard() string {
	y.mu.Lock()
	defer y.mu.Unlock()
	return string(y.said)
}

// holdables returns a server and the expected logout message for each check type that can hold its
// connection.
func holdables(t *testing.T) []struct {
	check string
	at    netip.AddrPort
	last  string
} {
	a := newAuthority(t)
	conf := a.config(t, time.Hour)
	secure := serveHTTP(t, loopback4, site(nil), a.config(t, time.Hour, "h2", "http/1.1"))
	mail := func(conf *tls.Config, turns ...turn) netip.AddrPort {
		return serve(t, loopback4, func(c net.Conn) { script(conf, turns, nil)(c) })
	}
	my := &mysqlServer{results: map[string][]string{"read_only": mysqlWritable}}
	pg := &postgresServer{row: []string{"f", "off", "0"}}
	return []struct {
		check string
		at    netip.AddrPort
		last  string
	}{
		{"type=tcp", serve(t, loopback4, block), ""},
		{"type=http", serveHTTP(t, loopback4, site(nil), nil), ""},
		{"type=http; path=/late", serveHTTP(t, loopback4, site(nil), nil), ""},
		{"type=https", secure, ""},
		{"type=https; http2=yes", secure, ""},
		{"type=smtp", mail(nil, turn{"", "220 mx\r\n"}, turn{"EHLO", "250 mx\r\n"}), "QUIT\r\n"},
		{"type=smtp; tls=starttls", mail(conf, turn{"", "220 mx\r\n"}, turn{"EHLO", "250 mx\r\n"}, turn{"STARTTLS", "220 go\r\n"}, turn{"", "TLS"}, turn{"EHLO", "250 mx\r\n"}), ""},
		{"type=imap", mail(nil, turn{"", "* OK\r\n"}), "a2 LOGOUT\r\n"},
		{"type=pop3", mail(nil, turn{"", "+OK\r\n"}), "QUIT\r\n"},
		{"type=mysql; use=db", serve(t, loopback4, my.handle), "\x01\x00\x00\x00\x01"},
		{"type=postgres; use=db", serve(t, loopback4, pg.handle), "X\x00\x00\x00\x04"},
		{"type=grpc", serveGRPC(t, loopback4, health.NewServer(), nil), ""},
		{"type=grpc; tls=yes", serveGRPC(t, loopback4, health.NewServer(), conf), ""},
	}
}

// For each type, the connection outlives the probe, both a close and a reset are detected, and
// releasing it sends the protocol's logout message.
func TestHold(t *testing.T) {
	h := newHolder(t)
	for _, tt := range holdables(t) {
		y := &relay{to: tt.at, conns: make(chan *net.TCPConn, 9), ended: make(chan struct{}, 9)}
		to := target(t, serve(t, loopback4, y.handle), tt.check)
		to.Entry = &Entry{Name: "db", User: "u", Password: mysqlPassword, Networks: home}
		for _, reset := range []bool{false, true} {
			held, res, died := hold(t, h, to)
			wantOK(t, res, "")
			if held == nil {
				t.Errorf("%s is not held: %s", tt.check, res.Reason)
				continue
			}
			c := await(t, y.conns) // a TCP probe can end before the relay has accepted it
			if !reads(h, held, func() { c.Write([]byte{0}) }) || len(y.ended)+len(died) > 0 {
				t.Fatalf("%s: the connection ended with the probe", tt.check)
			}
			cut(c, reset)
			if reason := await(t, died); !strings.HasPrefix(reason, "the persistent connection was ") {
				t.Errorf("%s: the reason for a cut connection is %q, want that it was closed or reset", tt.check, reason)
			}
			<-y.ended
			held.Close()
		}
		held, _, died := hold(t, h, to)
		held.Close()
		held.Close()
		await(t, y.ended)
		if !strings.HasSuffix(y.heard(), tt.last) {
			t.Errorf("%s: the server received %q, want it to end with %q", tt.check, y.heard(), tt.last)
		}
		if len(died) > 0 {
			t.Errorf("%s: died after Close: %s", tt.check, <-died)
		}
		if n := h.Len(); n != 0 {
			t.Errorf("%s: %d connections are still held", tt.check, n)
		}
	}
}

// A peer may send only a limited amount of unsolicited data on a held connection.
func TestHoldUnasked(t *testing.T) {
	h := newHolder(t)
	more := make(chan bool)
	ap := serve(t, loopback4, func(c net.Conn) {
		for endless := range more {
			if endless {
				flood(c, make([]byte, 1<<16))
				return
			}
			io.WriteString(c, "421 closing soon\r\n")
		}
	})
	defer close(more)
	held, res, died := hold(t, h, target(t, ap, "type=tcp"))
	wantOK(t, res, "connected")
	defer held.Close()
	if !reads(h, held, func() { more <- false }) || len(died) > 0 {
		t.Fatal("one line of unsolicited data ended the connection")
	}
	more <- true
	if reason := await(t, died); reason != "received more than 64 KiB of unsolicited data on the persistent connection" {
		t.Errorf("a flooded connection ended with %q, want the limit of 64 KiB", reason)
	}
}

// The probe still runs if its connection can't be held.
func TestHoldNot(t *testing.T) {
	h := newHolder(t)
	closing := serveHTTP(t, loopback4, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Connection", "close") }), nil)
	endless := serveHTTP(t, loopback4, site(nil), nil)
	agent := serve(t, loopback4, func(c net.Conn) { io.WriteString(c, "up\n") })
	for _, tt := range []struct {
		to   Target
		says string
	}{
		{target(t, closing, "type=http"), "200 OK; connection not kept open: the server closes the connection after each response"},
		{target(t, endless, "type=http; path=/endless"), "200 OK; connection not kept open: the response body is too large"},
		{target(t, agent, "type=agent"), "up"},
	} {
		held, res, _ := hold(t, h, tt.to)
		wantOK(t, res, tt.says)
		if held != nil {
			t.Errorf("%s: Hold kept the connection open, want it closed", tt.says)
		}
		held.Close()
	}
	// A failed probe's connection is never held.
	broken := serveHTTP(t, loopback4, site(nil), nil)
	held, res, _ := hold(t, h, target(t, broken, "type=http; path=/broken"))
	wantFail(t, res, "503")
	if held != nil || h.Len() != 0 {
		t.Errorf("%d connections stay open after failed probes, want 0", h.Len())
	}
	full := target(t, endless, "type=http")
	h.most, full.Reached = 0, limittest.Expect(t, limit.ProbesHeld)
	_, res, _ = hold(t, h, full)
	wantOK(t, res, "reached the limit of 0")
	h.Close()
	held, res, _ = hold(t, h, target(t, endless, "type=http"))
	wantOK(t, res, "connection not kept open: the server is stopping")
	if held != nil {
		t.Error("Hold kept a connection open after Close")
	}
}

// One goroutine watches many connections and reports every disconnect.
func TestHoldMany(t *testing.T) {
	const many = 500
	h := newHolder(t)
	die := make(chan struct{})
	ap := serve(t, loopback4, func(net.Conn) { <-die })
	to := target(t, ap, "type=tcp")
	died := make(chan int, 2*many)
	for i := range many {
		if _, res := h.Hold(t.Context(), to, func(string) { died <- i }); !res.OK {
			t.Fatalf("Hold failed: %s", res.Reason)
		}
	}
	if h.Len() != many {
		t.Fatalf("%d connections are open, want %d", h.Len(), many)
	}
	close(die)
	seen := map[int]bool{}
	for range many {
		i := await(t, died)
		if seen[i] {
			t.Fatalf("the loss of connection %d was reported twice", i)
		}
		seen[i] = true
	}
	if h.Len() != 0 {
		t.Errorf("%d connections are still open, want 0", h.Len())
	}
}

// Connections are opened and closed concurrently, from both ends.
func TestHoldChurn(t *testing.T) {
	h := newHolder(t)
	ap := serve(t, loopback4, func(c net.Conn) { c.Read(make([]byte, 1)) })
	short := serve(t, loopback4, func(c net.Conn) {})
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for i := range 100 {
				to := target(t, ap, "type=tcp")
				if i%2 == 0 {
					to = target(t, short, "type=tcp")
				}
				var mu sync.Mutex
				times := 0
				held, _ := h.Hold(t.Context(), to, func(string) { mu.Lock(); times++; mu.Unlock() })
				held.Close()
				mu.Lock()
				if times > 1 {
					t.Errorf("the loss of a connection was reported %d times, want at most once", times)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if h.Len() != 0 {
		t.Errorf("%d connections are still open, want 0", h.Len())
	}
}

func BenchmarkProbe(b *testing.B) {
	for _, check := range []string{"type=tcp", "type=http"} {
		b.Run(check, func(b *testing.B) {
			ap := serveHTTP(b, loopback4, site(nil), nil)
			to := target(b, ap, check)
			for b.Loop() {
				ctx, cancel := context.WithTimeout(b.Context(), plenty)
				if res := Probe(ctx, to); !res.OK {
					b.Fatalf("Probe failed: %s", res.Reason)
				}
				cancel()
			}
		})
	}
}

// Len returns the number of open connections.
func (h *Holder) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.held)
}
