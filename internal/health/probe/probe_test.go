package probe

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/tests/harness/suite"
)

// overTCP lists every variant of the TCP-based checks.
var overTCP = []string{
	"type=tcp; expect=ready", "type=tcp; tls=yes", "type=http", "type=http; body=ready", "type=http; method=HEAD",
	"type=https", "type=https; http2=yes", "type=smtp", "type=smtp; tls=yes", "type=smtp; tls=starttls",
	"type=imap", "type=imap; tls=yes", "type=imap; tls=starttls", "type=pop3", "type=pop3; tls=yes", "type=pop3; tls=starttls",
	"type=dns; transport=tcp", "type=mysql; use=db", "type=postgres; use=db", "type=grpc", "type=grpc; tls=yes", "type=agent",
}

type stubbornServer struct {
	name   string
	handle func(net.Conn)
	// greeted makes the server send a valid greeting first.
	greeted bool
	// stalls is set if only its context may end a probe.
	stalls bool
}

// stubborn lists misbehaving servers that must fail every probe.
var stubborn = []stubbornServer{
	{name: "closes", handle: func(c net.Conn) {}},
	{name: "resets", handle: func(c net.Conn) { c.(*net.TCPConn).SetLinger(0) }},
	{name: "is silent", handle: block, stalls: true},
	{name: "is silent after its greeting", handle: block, greeted: true, stalls: true},
	{name: "one octet at a time", handle: func(c net.Conn) { trickle(c, "x") }, stalls: true},
	{name: "one octet at a time after its greeting", handle: func(c net.Conn) { trickle(c, "\x00") }, greeted: true, stalls: true},
	{name: "one endless line", handle: func(c net.Conn) { flood(c, bytes.Repeat([]byte("x"), 1<<16)) }},
	{name: "endless lines", handle: func(c net.Conn) { flood(c, bytes.Repeat([]byte("220-x\r\n"), 1<<13)) }},
	{name: "endless zeroes after its greeting", handle: func(c net.Conn) { flood(c, make([]byte, 1<<16)) }, greeted: true},
	{name: "endless lines after its greeting", handle: func(c net.Conn) { flood(c, bytes.Repeat([]byte("X-A: b\r\n"), 1<<13)) }, greeted: true},
	{name: "endless noise", handle: func(c net.Conn) { flood(c, noise(1<<16)) }},
	{name: "endless highs", handle: func(c net.Conn) { flood(c, bytes.Repeat([]byte{0xff}, 1<<16)) }},
	{name: "closes in the middle", handle: func(c net.Conn) { c.Write([]byte("2")) }},
}

func block(c net.Conn) {
	var b [1]byte
	for {
		if _, err := c.Read(b[:]); err != nil {
			return
		}
	}
}

func trickle(c net.Conn, octet string) {
	for {
		if _, err := c.Write([]byte(octet)); err != nil {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// flood writes data until the peer stops reading.
func flood(c net.Conn, data []byte) {
	for {
		if _, err := c.Write(data); err != nil {
			return
		}
	}
}

func noise(n int) []byte {
	r := rand.NewChaCha8([32]byte{1})
	b := make([]byte, n)
	r.Read(b)
	return b
}

// greeting returns a valid server greeting for a check type.
func greeting(ct steertxt.CheckType) string {
	switch ct {
	case steertxt.CheckHTTP:
		return "HTTP/1.1 200 OK\r\n"
	case steertxt.CheckSMTP:
		return "220 mx ESMTP\r\n"
	case steertxt.CheckIMAP:
		return "* OK\r\n"
	case steertxt.CheckPOP3:
		return "+OK\r\n"
	case steertxt.CheckMySQL:
		return string(mysqlGreeting())
	case steertxt.CheckGRPC:
		return "\x00\x00\x00\x04\x00\x00\x00\x00\x00" // SETTINGS
	case steertxt.CheckDNS:
		return "\xff\xff"
	}
	return ""
}

// Whatever a server does, a probe ends with its context and fails without leaking secrets in the
// reason.
func TestStubbornServers(t *testing.T) {
	suite.Slow(t)
	for _, s := range stubborn {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			var wg sync.WaitGroup
			for _, check := range overTCP {
				ctx, cancel := context.WithTimeout(t.Context(), plenty)
				defer cancel()
				to := s.start(t, check, cancel)
				// These checks only need the greeting.
				greets := s.greeted && (check == "type=pop3" || check == "type=imap")
				wg.Go(func() {
					if greets {
						wantOK(t, ask(t, to, plenty), "OK")
						return
					}
					res := askUntil(ctx, t, to)
					if res.OK || res.Local || strings.Contains(res.Reason, "127.0.0.1") || strings.Contains(res.Reason, "secret") {
						t.Errorf("%s: Probe = %+v, want a remote failure that names neither address nor secret", check, res)
					}
				})
			}
			wg.Wait()
		})
	}
}

// start serves one check. A server that stalls calls giveUp shortly after the probe has had its say. A deadline would not do,
// because a probe that the busy test could not send in time is rightly a local failure.
func (s stubbornServer) start(t *testing.T, check string, giveUp func()) Target {
	ct := target(t, netip.AddrPortFrom(loopback4, 1), check).Check.Type
	needsHandshake := ct == steertxt.CheckPostgres || strings.Contains(check, "tls=yes") || ct == steertxt.CheckHTTPS
	greets := s.greeted && !needsHandshake && greeting(ct) != ""
	speaksFirst := needsHandshake || ct == steertxt.CheckHTTP || ct == steertxt.CheckDNS || ct == steertxt.CheckGRPC
	to := target(t, serve(t, loopback4, func(c net.Conn) {
		if greets {
			c.Write([]byte(greeting(ct)))
		}
		if s.stalls {
			if speaksFirst || greets {
				c.Read(make([]byte, 1))
			}
			time.AfterFunc(little, giveUp)
		}
		s.handle(c)
	}), check)
	to.Entry = &Entry{Name: "db", User: "u", Password: "secret", Networks: home}
	return to
}

// The read budgets limit memory use during a flood.
func TestFloodMemory(t *testing.T) {
	suite.Slow(t)
	for _, check := range overTCP {
		ap := serve(t, loopback4, func(c net.Conn) {
			c.Write([]byte(greeting(target(t, netip.AddrPortFrom(loopback4, 1), check).Check.Type)))
			flood(c, bytes.Repeat([]byte("220-a\r\n"), 1<<13))
		})
		to := target(t, ap, check)
		to.Entry = &Entry{Name: "db", User: "u", Password: "p", Networks: home}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		const times = 5
		for range times {
			ask(t, to, little)
		}
		runtime.ReadMemStats(&after)
		if used := (after.TotalAlloc - before.TotalAlloc) / times; used > 4<<20 {
			t.Errorf("%s: %d KiB a probe", check, used>>10)
		}
	}
}

// Every check type reports a refused connection and blames the target.
func TestRefused(t *testing.T) {
	for _, at := range loopbacks(t) {
		ap := netip.AddrPortFrom(at, closedPort)
		for _, check := range append(slices.Clone(overTCP), "type=dns") {
			to := target(t, ap, check)
			to.Entry = &Entry{Name: "db", User: "u", Password: "p", Networks: home}
			res := ask(t, to, plenty)
			wantFail(t, res, "connection refused")
			if res.Local {
				t.Errorf("%s: a refused connection counts as a local failure, want it to count against the node", check)
			}
		}
	}
}

// Cancelling a context that has no deadline ends every probe.
func TestCancelled(t *testing.T) {
	ap, _ := serveWithUDP(t, block)
	for _, check := range append(slices.Clone(overTCP), "type=dns", "type=exec; use=db") {
		t.Run(check, func(t *testing.T) {
			t.Parallel()
			to := target(t, ap, check)
			to.Entry = &Entry{Name: "db", User: "u", Command: []string{"/bin/sleep", "60"}}
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(50*time.Millisecond, cancel)
			if check == "type=tcp; tls=yes" {
				cancel() // before the probe starts
			}
			wantFail(t, Probe(ctx, to), "timeout after")
		})
	}
}

func TestNoEntry(t *testing.T) {
	for _, check := range []string{"type=mysql; use=db", "type=postgres; use=db", "type=exec; use=db", "type=file; use=db"} {
		res := ask(t, target(t, netip.AddrPortFrom(loopback4, 0), check), plenty)
		wantFail(t, res, `entry "db" not found`)
		if !res.Local {
			t.Errorf("%s without its entry = %+v, want a local failure", check, res)
		}
	}
}

// A password is sent only to the entry's networks.
func TestNetworks(t *testing.T) {
	ap := serve(t, loopback4, func(net.Conn) { t.Error("the probe connected to an address outside the entry's networks") })
	for _, networks := range [][]netip.Prefix{nil, {netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("127.0.0.2/32")}} {
		for _, check := range []string{"type=mysql; use=db", "type=postgres; use=db"} {
			to := target(t, ap, check)
			to.Entry = &Entry{Name: "db", User: "u", Password: "p", Networks: networks}
			res := ask(t, to, plenty)
			wantFail(t, res, "does not allow sending its password to 127.0.0.1")
			if !res.Local {
				t.Errorf("%s outside the entry's networks = %+v, want a local failure", check, res)
			}
		}
	}
}

// Errors that this machine's resources or routes cause are local.
func TestUnreachable(t *testing.T) {
	for _, tt := range []struct {
		err    error
		routed bool
		local  bool
		says   string
	}{
		{syscall.ENETUNREACH, true, false, "network is unreachable"},
		{syscall.ENETUNREACH, false, true, "no route for IPv4"},
		{syscall.EADDRNOTAVAIL, false, true, "no route for IPv4"},
		{syscall.EAFNOSUPPORT, false, true, "no route for IPv4"},
		{syscall.EHOSTUNREACH, true, false, "no route to host"},
		{syscall.EMFILE, true, true, "too many open files on this machine"},
		{syscall.EADDRNOTAVAIL, true, true, "on this machine"},
		{syscall.ECONNRESET, true, false, "connection reset while testing"},
	} {
		r := begin(t.Context(), target(t, netip.AddrPortFrom(loopback4, 1), "type=tcp"), false)
		r.routed = func(netip.AddrPort) bool { return tt.routed }
		err := r.failed("testing", &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", tt.err)})
		if !strings.Contains(err.Error(), tt.says) || isLocal(err) != tt.local {
			t.Errorf("failed(%v) = %v, local %t; want %q, local %t", tt.err, err, isLocal(err), tt.says, tt.local)
		}
	}
}

// A panic in a library does not crash the server.
func TestPanic(t *testing.T) {
	to := target(t, netip.AddrPortFrom(loopback4, 1), "type=dns")
	to.Check.Name = "\xff"
	wantFail(t, ask(t, to, plenty), "")
	r := begin(context.Background(), Target{}, false)
	wantFail(t, r.do(), "the probe panicked")
}

func TestClean(t *testing.T) {
	long := strings.Repeat("é", 200)
	tests := []struct{ in, want string }{
		{"fine", "fine"},
		{"", "no reason given"},
		{" \r\n\t", "no reason given"},
		{"  two\r\n lines\t", "two lines"},
		{"\x1b[31mred\x00\x7f", "?[31mred??"},
		{"bad \xff\xfe utf-8", "bad ?? utf-8"},
		{"a\u202eb\u2028c", "a?b c"},
		{strings.Repeat("x", 200), strings.Repeat("x", 200)},
		{strings.Repeat("x", 201), strings.Repeat("x", 197) + "…"},
		{long, strings.Repeat("é", 98) + "…"},
	}
	for _, tt := range tests {
		if got := clean(tt.in); got != tt.want {
			t.Errorf("%q: %q, want %q", tt.in, got, tt.want)
		}
	}
}

func FuzzClean(f *testing.F) {
	f.Add("a\x1bb\xff")
	f.Fuzz(func(t *testing.T, s string) {
		got := clean(s)
		if len(got) > maxReason || strings.ContainsAny(got, "\r\n\x1b") || got == "" || got != clean(got) {
			t.Errorf("clean(%q) = %q, want one short printable line that clean leaves alone", s, got)
		}
	})
}
