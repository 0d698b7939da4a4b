package notify

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/goleak"

	"geodns/internal/base/egress"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	apex = wire.Domain("\x07example\x00")
	one  = netip.MustParseAddrPort("192.0.2.1:53")
	two  = netip.MustParseAddrPort("[2001:db8::2]:5300")
)

func soa(serial uint32) wire.RR {
	data := append([]byte("\x03ns1\x07example\x00\x00"), 0, 0, 0, 0)
	binary.BigEndian.PutUint32(data[len(data)-4:], serial)
	return wire.RR{Owner: []byte(apex), Type: wire.TypeSOA, TTL: 300, Data: append(data, make([]byte, 16)...)}
}

func keys() *tsig.Keyring {
	r, err := tsig.NewKeyring([]tsig.Key{{Name: "xfer", Algorithm: "hmac-sha256", Secret: []byte("secret")}})
	if err != nil {
		panic(err)
	}
	return r
}

// sent is a message sent to the fake network, with its time since the test began.
type sent struct {
	to  netip.AddrPort
	msg *dns.Msg
	raw []byte
	at  time.Duration
}

func (s *sent) serial() uint32 { return s.msg.Answer[0].(*dns.SOA).Serial }

// world is a fake network. answer supplies each response and its source address.
type world struct {
	mu     sync.Mutex
	begin  time.Time
	sent   []sent
	answer func(s *sent) (reply []byte, from netip.AddrPort)
	broken error // write error
	opened []string
}

type socket struct {
	w      *world
	in     chan sent
	closed chan struct{}
}

func (w *world) listen(network string, _ netip.AddrPort) (Conn, error) {
	w.opened = append(w.opened, network)
	return &socket{w: w, in: make(chan sent, 300_000), closed: make(chan struct{})}, nil
}

func (s *socket) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	if s.w.broken != nil {
		return 0, s.w.broken
	}
	m := sent{to: to, msg: new(dns.Msg), raw: bytes.Clone(b), at: time.Since(s.w.begin)}
	if err := m.msg.Unpack(b); err != nil {
		return 0, err
	}
	s.w.sent = append(s.w.sent, m)
	if s.w.answer != nil {
		if reply, from := s.w.answer(&m); reply != nil {
			s.in <- sent{to: from, raw: reply}
		}
	}
	return len(b), nil
}

func (s *socket) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	select {
	case m := <-s.in:
		return copy(b, m.raw), m.to, nil
	case <-s.closed:
		return 0, netip.AddrPort{}, net.ErrClosed
	}
}

func (s *socket) Close() error { close(s.closed); return nil }

// accept acknowledges a NOTIFY, like a secondary.
func accept(s *sent) ([]byte, netip.AddrPort) { return reply(s, 0), s.to }

func reply(s *sent, rcode int) []byte {
	m := new(dns.Msg)
	m.SetRcode(s.msg, rcode)
	m.Authoritative = true
	out, err := m.Pack()
	if err != nil {
		panic(err)
	}
	return out
}

// run runs a Notifier in fake time.
func run(t *testing.T, o Options, f func(t *testing.T, w *world, n *Notifier)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{begin: time.Now()}
		o.listen, o.Settings = w.listen, cmp.Or[Settings](o.Settings, fixed{})
		n := New(o)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { n.Run(ctx); close(done) }()
		f(t, w, n)
		cancel()
		<-done
	})
}

// times returns when messages were sent to a peer.
func (w *world) times(to netip.AddrPort) (at []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.sent {
		if s.to == to {
			at = append(at, s.at)
		}
	}
	return at
}

func TestAcknowledged(t *testing.T) {
	run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
		w.answer = accept
		n.Notify(apex, soa(7), []Peer{{Addr: one}, {Addr: two}, {Addr: one}, {Addr: netip.MustParseAddrPort("[::ffff:192.0.2.1]:53")}})
		synctest.Sleep(time.Second)
		if len(w.sent) != 2 || n.Pending() != 0 || !slices.Equal(w.opened, []string{"udp4", "udp6"}) {
			t.Fatalf("%d messages, %d pending, sockets %v; want 2, none, and one socket for each family", len(w.sent), n.Pending(), w.opened)
		}
		m := w.sent[0].msg
		if m.Opcode != dns.OpcodeNotify || m.Response || !m.Authoritative || m.RecursionDesired || len(m.Extra)+len(m.Ns) > 0 || len(m.Question) != 1 ||
			m.Question[0] != (dns.Question{Name: "example.", Qtype: dns.TypeSOA, Qclass: dns.ClassINET}) || w.sent[0].serial() != 7 {
			t.Errorf("the message is %v, want a NOTIFY for serial 7 of example.", m)
		}
		status := n.Status(apex)
		if len(status) != 2 || status[0].Server != one.String() || status[1].Server != two.String() {
			t.Fatalf("Status() = %+v, want both peers in the configured order", status)
		}
		for _, s := range status {
			if !s.Known || s.Acknowledged != 7 || s.Pending || s.Attempts != 1 || s.Error != "" || !s.At.Equal(w.begin) || !s.Sent.Equal(w.begin) {
				t.Errorf("status = %+v, want serial 7 acknowledged at once, at the first attempt", s)
			}
		}
		if len(n.Status("\x05other\x00")) > 0 {
			t.Error("an unknown zone has a status")
		}
	})
}

// TestRetries checks the retry schedule and the effect of lost and late responses.
func TestRetries(t *testing.T) {
	seconds := func(at []time.Duration) string { return fmt.Sprint(at) }
	tests := []struct {
		answered int // which attempt is answered, or 0 for none
		want     string
	}{{0, "[0s 1s 3s 7s 15s]"}, {1, "[0s]"}, {3, "[0s 1s 3s]"}, {5, "[0s 1s 3s 7s 15s]"}}
	for _, tt := range tests {
		var log bytes.Buffer
		run(t, Options{Log: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, w *world, n *Notifier) {
			w.answer = func(s *sent) ([]byte, netip.AddrPort) {
				if len(w.sent) == tt.answered {
					return accept(s)
				}
				return nil, one
			}
			n.Notify(apex, soa(7), []Peer{{Addr: one}})
			synctest.Sleep(30 * time.Second)
			if s := n.Status(apex)[0]; s.Pending != (tt.answered == 0) || s.Known == s.Pending {
				t.Errorf("with a response to attempt %d (0: none), status = %+v, want it pending only without a response", tt.answered, s)
			}
			synctest.Sleep(2 * time.Second)
			s := n.Status(apex)[0]
			if got := seconds(w.times(one)); got != tt.want || s.Pending || s.Known != (tt.answered > 0) || strings.Contains(s.Error, "no answer after 5 attempts") != (tt.answered == 0) {
				t.Errorf("answered %d: sent at %s, want %s; %+v", tt.answered, got, tt.want, s)
			}
			for i := range w.sent {
				if !bytes.Equal(w.sent[i].raw, w.sent[0].raw) {
					t.Errorf("attempt %d is another message", i+1)
				}
			}
		})
		if (tt.answered == 0) != strings.Contains(log.String(), "zone=example. serial=7") {
			t.Errorf("want a warning only if no attempt is answered; the log is %s", log.String())
		}
	}
}

// A recovered peer is notified once and immediately, regardless of its retry schedule. Other peers
// are not affected.
func TestAgain(t *testing.T) {
	run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
		there := false
		w.answer = func(s *sent) ([]byte, netip.AddrPort) {
			if there {
				return accept(s)
			}
			return nil, one
		}
		n.Resend(apex, one) // no NOTIFY was ever sent for this zone
		n.Notify(apex, soa(7), []Peer{{Addr: one}, {Addr: two}})
		sleep := func(d time.Duration) {
			synctest.Sleep(d)
		}
		sleep(8 * time.Second) // the next attempt is due at 15s
		n.Resend(apex, one)
		sleep(time.Minute)
		if got := fmt.Sprint(w.times(one)); got != "[0s 1s 3s 7s 8s 9s 11s 15s 23s]" {
			t.Errorf("sent at %s, want the attempts to start again at 8s", got)
		}
		if got := fmt.Sprint(w.times(two)); got != "[0s 1s 3s 7s 15s]" {
			t.Errorf("to the other one at %s", got)
		}
		there = true
		n.Resend(apex, one) // after giving up
		n.Resend(apex, one) // already in flight
		n.Resend(apex, netip.MustParseAddrPort("192.0.2.77:53"))
		sleep(time.Minute)
		if s := n.Status(apex)[0]; len(w.times(one)) != 10 || !s.Known || s.Acknowledged != 7 || s.Pending || s.Error != "" {
			t.Errorf("%d NOTIFYs, status %+v; want 10, and serial 7 acknowledged", len(w.times(one)), s)
		}
	})
}

// A newer version replaces a pending NOTIFY, whose response is then ignored. A burst of versions
// causes one NOTIFY.
func TestNewerReplaces(t *testing.T) {
	run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
		peers := []Peer{{Addr: one}}
		n.Notify(apex, soa(1), peers)
		time.Sleep(10 * time.Millisecond)
		for serial := uint32(2); serial <= 50; serial++ {
			n.Notify(apex, soa(serial), peers)
			time.Sleep(time.Millisecond)
		}
		synctest.Wait()
		w.mu.Lock()
		late := reply(&w.sent[0], 0)
		w.mu.Unlock()
		n.receive(late, one, time.Now())
		if s := n.Status(apex)[0]; s.Known || !s.Pending || s.Serial != 50 {
			t.Errorf("the answer to the older one counts: %+v", s)
		}
		w.mu.Lock()
		w.answer = accept
		w.mu.Unlock()
		synctest.Sleep(5 * time.Second)
		if at := fmt.Sprint(w.times(one)); at != "[0s 100ms]" || w.sent[1].serial() != 50 || w.sent[1].msg.Id == w.sent[0].msg.Id {
			t.Errorf("sent at %s: %v; want 0s, and serial 50 with a new ID at 100ms", at, w.sent)
		}
		if s := n.Status(apex)[0]; s.Acknowledged != 50 || s.Pending {
			t.Errorf("status after many versions = %+v, want serial 50 acknowledged and nothing pending", s)
		}
		// A command may request the same NOTIFY again.
		n.Notify(apex, soa(50), peers)
		synctest.Sleep(time.Second)
		if len(w.sent) != 3 {
			t.Errorf("%d messages were sent, want 3", len(w.sent))
		}
	})
}

func TestPeersGo(t *testing.T) {
	run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
		n.Notify(apex, soa(1), []Peer{{Addr: one}, {Addr: two}})
		time.Sleep(500 * time.Millisecond)
		n.Notify(apex, soa(2), []Peer{{Addr: two}})
		time.Sleep(500 * time.Millisecond)
		if s := n.Status(apex); len(s) != 1 || s[0].Server != two.String() || n.Pending() != 1 {
			t.Errorf("after removing a peer: status %+v, %d pending; want only the other peer", s, n.Pending())
		}
		n.Forget(apex)
		n.Forget(apex)
		synctest.Sleep(time.Minute)
		if len(n.Status(apex)) > 0 || n.Pending() != 0 || len(n.asked) != 0 || len(w.times(one)) != 1 || len(w.times(two)) != 2 {
			t.Errorf("after forgetting the zone: %d pending, sent at %v and %v; want no further attempt", n.Pending(), w.times(one), w.times(two))
		}
	})
}

// Unrelated responses do not stop the retries.
func TestForeignAnswers(t *testing.T) {
	elsewhere := netip.MustParseAddrPort("192.0.2.1:54")
	tests := []struct {
		name   string
		ends   bool
		change func(s *sent, m []byte) ([]byte, netip.AddrPort)
	}{
		{"right", true, func(s *sent, m []byte) ([]byte, netip.AddrPort) { return m, one }},
		{"right, in upper case", true, func(s *sent, m []byte) ([]byte, netip.AddrPort) { m[13] = 'E'; return m, one }},
		{"without a question", true, func(s *sent, m []byte) ([]byte, netip.AddrPort) { m[5] = 0; return m[:12], one }},
		{"from a mapped address", true, func(s *sent, m []byte) ([]byte, netip.AddrPort) {
			return m, netip.MustParseAddrPort("[::ffff:192.0.2.1]:53")
		}},
		{"another ID", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { m[0]++; return m, one }},
		{"another address", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { return m, two }},
		{"another port", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { return m, elsewhere }},
		{"another zone", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { m[13] = 'f'; return m, one }},
		{"another type", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { m[22] = 1; return m, one }},
		{"no response", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { return s.raw, one }},
		{"another opcode", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { m[2] &^= 0x20; return m, one }},
		{"cut short", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { return m[:11], one }},
		{"cut in the question", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { return m[:len(m)-1], one }},
		{"too long", false, func(s *sent, m []byte) ([]byte, netip.AddrPort) { return append(m, make([]byte, 9000)...), one }},
	}
	for _, tt := range tests {
		run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
			w.answer = func(s *sent) ([]byte, netip.AddrPort) {
				m := new(dns.Msg)
				m.SetReply(s.msg)
				out, _ := m.Pack()
				return tt.change(s, out)
			}
			n.Notify(apex, soa(1), []Peer{{Addr: one}})
			synctest.Sleep(500 * time.Millisecond)
			if s := n.Status(apex)[0]; s.Known != tt.ends || s.Pending == tt.ends {
				t.Errorf("%s: status = %+v, want acknowledged: %t", tt.name, s, tt.ends)
			}
		})
	}
}

// Any RCODE stops the retries, but only NOERROR is an acknowledgement.
func TestRefused(t *testing.T) {
	for code, want := range map[int]string{dns.RcodeRefused: "REFUSED; configure the peer as a secondary", dns.RcodeNotAuth: "NOTAUTH", dns.RcodeNotImplemented: "NOTIMP: it does not support NOTIFY", 15: "RCODE 15"} {
		run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
			w.answer = func(s *sent) ([]byte, netip.AddrPort) { return reply(s, code), one }
			n.Notify(apex, soa(1), []Peer{{Addr: one}})
			synctest.Sleep(time.Minute)
			if s := n.Status(apex)[0]; s.Known || s.Pending || len(w.sent) != 1 || !strings.Contains(s.Error, "returned "+want) {
				t.Errorf("after RCODE %d: status %+v, %d sent; want one attempt that fails with %s", code, s, len(w.sent), want)
			}
		})
	}
}

// A signed NOTIFY requires a signed response.
func TestSigned(t *testing.T) {
	other, err := tsig.NewKeyring([]tsig.Key{{Name: "xfer", Algorithm: "hmac-sha256", Secret: []byte("another")}})
	if err != nil {
		t.Fatal(err)
	}
	sign := func(ring *tsig.Keyring) func(s *sent) ([]byte, netip.AddrPort) {
		return func(s *sent) ([]byte, netip.AddrPort) {
			session, err := ring.Verify(s.raw, time.Now())
			if err != nil {
				m := new(dns.Msg)
				m.SetRcode(s.msg, dns.RcodeNotAuth)
				out, _ := m.Pack()
				return out, s.to
			}
			m := new(dns.Msg)
			m.SetReply(s.msg)
			out, _ := m.Pack()
			if out, err = session.Sign(out, time.Now()); err != nil {
				panic(err)
			}
			return out, s.to
		}
	}
	tests := []struct {
		name   string
		key    string
		answer func(s *sent) ([]byte, netip.AddrPort)
		sent   int
		want   string // empty if the NOTIFY should be acknowledged
	}{
		{"right", "xfer.", sign(keys()), 1, ""},
		{"peer has another secret", "xfer.", sign(other), 5, "last error: the peer returned NOTAUTH without a signature"},
		{"not signed", "xfer.", func(s *sent) ([]byte, netip.AddrPort) {
			m := new(dns.Msg)
			m.SetReply(s.msg)
			out, _ := m.Pack()
			return out, one
		}, 5, "without a signature"},
		{"no such key", "nobody.", accept, 0, `key "nobody." not found`},
	}
	for _, tt := range tests {
		run(t, Options{Settings: fixed{keys: keys()}}, func(t *testing.T, w *world, n *Notifier) {
			w.answer = tt.answer
			n.Notify(apex, soa(9), []Peer{{Addr: one, Key: tt.key}})
			synctest.Sleep(time.Minute)
			s := n.Status(apex)[0]
			if len(w.sent) != tt.sent || s.Pending || s.Known != (tt.want == "") || !strings.Contains(s.Error, tt.want) {
				t.Errorf("%s: %d sent, status %+v; want %d, with the error %q", tt.name, len(w.sent), s, tt.sent, tt.want)
			}
		})
	}
	// A response to the first attempt is still valid after the second has been sent.
	run(t, Options{Settings: fixed{keys: keys()}}, func(t *testing.T, w *world, n *Notifier) {
		var first []byte
		w.answer = func(s *sent) ([]byte, netip.AddrPort) {
			if first == nil {
				first, _ = sign(keys())(s)
				return nil, one
			}
			return first, one
		}
		n.Notify(apex, soa(9), []Peer{{Addr: one, Key: "xfer."}})
		synctest.Sleep(2 * time.Second)
		if s := n.Status(apex)[0]; !s.Known || s.Attempts != 2 {
			t.Errorf("status of a signed NOTIFY = %+v, want it acknowledged at the second attempt", s)
		}
	})
}

// Send errors are retried and reported.
func TestSendingFails(t *testing.T) {
	run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
		w.broken = errors.New("network is unreachable")
		n.Notify(apex, soa(1), []Peer{{Addr: one}})
		synctest.Sleep(2 * time.Second)
		if s := n.Status(apex)[0]; !s.Pending || s.Error != "cannot send NOTIFY: network is unreachable" {
			t.Errorf("status without a network = %+v, want a pending NOTIFY with that error", s)
		}
		w.mu.Lock()
		w.broken, w.answer = nil, accept
		w.mu.Unlock()
		synctest.Sleep(2 * time.Second)
		if s := n.Status(apex)[0]; !s.Known || s.Error != "" || s.Attempts != 3 {
			t.Errorf("status after the network returned = %+v, want an acknowledgement at the third attempt", s)
		}
	})
	// No socket can be opened for this address family.
	synctest.Test(t, func(t *testing.T) {
		n := New(Options{Settings: fixed{}, listen: func(string, netip.AddrPort) (Conn, error) { return nil, errors.New("no IPv6 here") }})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { n.Run(ctx); close(done) }()
		n.Notify(apex, soa(1), []Peer{{Addr: two}})
		synctest.Sleep(time.Minute)
		if s := n.Status(apex)[0]; s.Pending || !strings.Contains(s.Error, "no IPv6 here") {
			t.Errorf("status after a minute without IPv6 = %+v, want an abandoned NOTIFY with that error", s)
		}
		cancel()
		<-done
	})
}

// The SOA is omitted if it would make the message too long (RFC 1996 3.7).
func TestLongNames(t *testing.T) {
	label := append([]byte{60}, bytes.Repeat([]byte("x"), 60)...)
	long := append(slices.Concat(label, label, label, label), 0)
	rr := wire.RR{Type: wire.TypeSOA, TTL: 1, Data: append(slices.Concat(long, long), make([]byte, 20)...)}
	run(t, Options{Settings: fixed{keys: keys()}}, func(t *testing.T, w *world, n *Notifier) {
		n.Notify(wire.Domain(long), rr, []Peer{{Addr: one, Key: "xfer."}, {Addr: two}})
		synctest.Sleep(time.Millisecond)
		for _, s := range w.sent {
			if len(s.raw) > 512 || len(s.msg.Answer) != 0 || len(s.msg.Question) != 1 {
				t.Errorf("the NOTIFY has %d octets, want at most 512 and no SOA: %v", len(s.raw), s.msg)
			}
		}
		if len(w.sent) != 2 {
			t.Errorf("%d messages were sent, want 2", len(w.sent))
		}
	})
}

// With many zones and half the peers dead, the live peers are notified within seconds, nothing
// leaks and the log stays short.
func TestMany(t *testing.T) {
	suite.Slow(t)
	const zones, peers = 2000, 20
	var log bytes.Buffer
	run(t, Options{Log: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, w *world, n *Notifier) {
		var list []Peer
		for i := range peers {
			list = append(list, Peer{Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), 53)})
		}
		w.answer = func(s *sent) ([]byte, netip.AddrPort) {
			if s.to.Addr().As4()[3]%2 == 0 {
				return nil, one
			}
			return accept(s)
		}
		name := func(i int) wire.Domain {
			label := fmt.Sprintf("z%d", i)
			return wire.Domain(append(append([]byte{byte(len(label))}, label...), 0))
		}
		for i := range zones {
			n.Notify(name(i), soa(3), list)
		}
		synctest.Sleep(10 * time.Second)
		acked := 0
		for i := range zones {
			for _, s := range n.Status(name(i)) {
				if s.Known {
					acked++
				}
			}
		}
		if acked != zones*peers/2 || n.Pending() != zones*peers/2 {
			t.Errorf("%d NOTIFYs are acknowledged and %d pending, want half each", acked, n.Pending())
		}
		synctest.Sleep(10 * time.Minute)
		if n.Pending() != 0 || len(n.asked) != 0 || len(w.sent) != zones*peers/2*(1+attempts) {
			t.Errorf("%d pending, %d IDs in use, %d sent", n.Pending(), len(n.asked), len(w.sent))
		}
		perTick := map[time.Duration]int{}
		for _, s := range w.sent {
			perTick[s.at]++
			if perTick[s.at] > burst {
				t.Fatalf("more than %d messages at %s", burst, s.at)
			}
		}
	})
	if lines := strings.Count(log.String(), "\n"); lines > peers/2*10 {
		t.Errorf("%d lines were logged, want at most 10 for each silent peer", lines)
	}
}

// Regression: a peer whose clock was wrong during all attempts stayed behind until its next refresh.
func TestRetryUnanswered(t *testing.T) {
	run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
		n.Notify(apex, soa(7), []Peer{{Addr: one}})
		expect := func(when string, want int) {
			n.RetryUnanswered(apex, one)
			time.Sleep(500 * time.Millisecond)
			if got := len(w.times(one)); got != want {
				t.Errorf("%s: %d messages, want %d", when, got, want)
			}
		}
		time.Sleep(20 * time.Second)
		expect("during the last attempt", attempts)
		time.Sleep(time.Minute)
		w.answer = accept
		expect("after it", attempts+1)
		expect("once acknowledged", attempts+1)
	})
}

// NOTIFYs that are queued one by one count towards the same burst.
func TestBurstSpansCalls(t *testing.T) {
	n, now, total := New(Options{Settings: fixed{}}), time.Now().Add(time.Hour), 0
	for i := range 2 * burst {
		n.Notify(wire.Domain(fmt.Appendf(nil, "\x03%03d\x00", i)), soa(1), []Peer{{Addr: netip.AddrPortFrom(one.Addr(), uint16(1+i))}})
		batch, _ := n.compose(now)
		total += len(batch)
	}
	if total != burst {
		t.Errorf("%d messages without a pause, want %d", total, burst)
	}
}

// If a peer has more zones than there are message IDs, the excess NOTIFYs wait instead of being
// dropped.
func TestIDsRunOut(t *testing.T) {
	n := New(Options{Settings: fixed{}})
	for i := range 1 << 16 {
		n.asked[question{one, uint16(i)}] = &target{}
	}
	n.Notify(apex, soa(1), []Peer{{Addr: one}})
	now := time.Now()
	if batch, wait := n.compose(now); len(batch) != 0 || wait < 900*time.Millisecond {
		t.Fatalf("without a free ID: %d messages and a wait of %s, want none and about a second", len(batch), wait)
	}
	clear(n.asked)
	if batch, _ := n.compose(now.Add(2 * time.Second)); len(batch) != 1 || n.Status(apex)[0].Attempts != 1 {
		t.Errorf("with a free ID: %d messages, want one first attempt", len(batch))
	}
}

// fixed implements Settings.
type fixed struct {
	keys              *tsig.Keyring
	loopback, watched bool
}

func (s fixed) Keys() *tsig.Keyring                 { return s.keys }
func (fixed) GuardFor(netip.AddrPort) *egress.Guard { return nil }
func (s fixed) Secondary(wire.Domain) bool          { return !s.watched }

func (s fixed) SourceFor(to netip.Addr) netip.Addr {
	switch {
	case !s.loopback:
		return netip.Addr{}
	case to.Is4():
		return netip.MustParseAddr("127.0.0.1")
	}
	return netip.IPv6Loopback()
}
