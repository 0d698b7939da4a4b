package fetch

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/tsig"
	"geodns/tests/harness/suite"
)

// closedPort has no UDP or TCP listener. It is below the ephemeral range, so no other test can get it.
var closedPort = netip.MustParseAddrPort("127.0.0.1:1")

// both listens for UDP and TCP on the same port. udp returns the replies to each datagram.
func both(t *testing.T, udp func(req *dns.Msg, raw []byte) [][]byte, tcp func(*conversation)) *peer {
	t.Helper()
	p := listen(t, tcp)
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(p.Addr))
	if err != nil { // another process is using the UDP port
		return both(t, udp, tcp)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		buf := make([]byte, 4096)
		for {
			n, from, err := conn.ReadFromUDPAddrPort(buf)
			if err != nil {
				return
			}
			req := new(dns.Msg)
			if err := req.Unpack(buf[:n]); err != nil {
				t.Errorf("a question that cannot be read: %v", err)
				return
			}
			for _, b := range udp(req, buf[:n]) {
				_, _ = conn.WriteToUDPAddrPort(b, from)
			}
		}
	}()
	t.Cleanup(func() {
		_ = conn.Close()
		<-done
	})
	return p
}

func answerTo(req *dns.Msg, change func(*dns.Msg), records ...dns.RR) []byte {
	m := new(dns.Msg)
	m.SetReply(req)
	m.Authoritative, m.Answer = true, records
	if change != nil {
		change(m)
	}
	b, err := m.Pack()
	if err != nil {
		panic(err)
	}
	return b
}

func askSerial(p *peer, keys *tsig.Keyring) (SOAResult, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	return Serial(ctx, p.Primary, wireName(apexText), keys)
}

func noTCP(c *conversation) { c.t.Error("the query came over TCP, want only UDP") }

// TestSerial checks the query, its EXPIRE option and the result.
func TestSerial(t *testing.T) {
	p := both(t, func(req *dns.Msg, _ []byte) [][]byte {
		opt := req.IsEdns0()
		if opt == nil || opt.UDPSize() != 1232 || len(opt.Option) != 1 || opt.Option[0].Option() != dns.EDNS0EXPIRE || req.RecursionDesired {
			t.Errorf("the query is %v, want EDNS with size 1232 and only EXPIRE, without RD", req)
		}
		return [][]byte{answerTo(req, func(m *dns.Msg) {
			m.SetEdns0(1232, false)
			m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_EXPIRE{Code: dns.EDNS0EXPIRE, Expire: 4711}}
			m.Ns = []dns.RR{base(1)[1]}
		}, rr("eXample. 300 IN SOA ns1.example. hostmaster.example. 42 3600 600 604800 60"))}
	}, noTCP)
	seen, err := askSerial(p, nil)
	if err != nil || seen != (SOAResult{Serial: 42, Expire: 4711, HasExpire: true}) {
		t.Errorf("Serial() = %+v, %v, want serial 42 and EXPIRE 4711", seen, err)
	}
}

// The query is retried without EDNS if the server does not support it.
func TestSerialWithoutEDNS(t *testing.T) {
	p := both(t, func(req *dns.Msg, _ []byte) [][]byte {
		if req.IsEdns0() != nil {
			return [][]byte{answerTo(req, func(m *dns.Msg) { m.Rcode = dns.RcodeFormatError; m.Question = nil })}
		}
		return [][]byte{answerTo(req, nil, soa(42))}
	}, noTCP)
	if seen, err := askSerial(p, nil); err != nil || seen != (SOAResult{Serial: 42}) {
		t.Errorf("Serial() without EDNS = %+v, %v, want serial 42 and no EXPIRE", seen, err)
	}
}

// Responses that do not match the query are ignored while waiting for the real one.
func TestSerialForged(t *testing.T) {
	p := both(t, func(req *dns.Msg, raw []byte) [][]byte {
		other := req.Copy()
		other.Question[0].Name = "other."
		return [][]byte{
			{1, 2, 3},
			raw,
			answerTo(req, func(m *dns.Msg) { m.Id++ }, soa(99)),
			answerTo(other, nil, soa(99)),
			answerTo(req, nil, soa(42)),
		}
	}, noTCP)
	if seen, err := askSerial(p, nil); err != nil || seen.Serial != 42 {
		t.Errorf("Serial() after forged responses = %+v, %v, want serial 42", seen, err)
	}
}

// A truncated or missing response causes a retry over TCP.
func TestSerialOverTCP(t *testing.T) {
	suite.Slow(t)
	var questions atomic.Int32
	for name, udp := range map[string]func(*dns.Msg, []byte) [][]byte{
		"truncated": func(req *dns.Msg, _ []byte) [][]byte {
			questions.Add(1)
			return [][]byte{answerTo(req, func(m *dns.Msg) { m.Truncated = true })}
		},
		"silent": func(*dns.Msg, []byte) [][]byte { return nil },
	} {
		p := both(t, udp, func(c *conversation) { _ = c.reply(soa(42)) })
		if seen, err := askSerial(p, nil); err != nil || seen.Serial != 42 || p.asked.Load() != 1 {
			t.Errorf("%s: %+v %v, asked %d times over TCP", name, seen, err, p.asked.Load())
		}
	}
	if n := questions.Load(); n != 1 {
		t.Errorf("asked %d times over UDP, and the first answer was truncated", n)
	}
}

// Unusable responses produce descriptive errors.
func TestSerialErrors(t *testing.T) {
	tests := []struct {
		name  string
		cause Cause
		says  string
		make  func(*dns.Msg) []byte
	}{
		{"REFUSED", Denied, "REFUSED", func(q *dns.Msg) []byte {
			return answerTo(q, func(m *dns.Msg) { m.Rcode = dns.RcodeRefused })
		}},
		{"no authority", Denied, "not authoritative", func(q *dns.Msg) []byte {
			return answerTo(q, func(m *dns.Msg) { m.Authoritative = false }, soa(42))
		}},
		{"no SOA", Denied, "no SOA", func(q *dns.Msg) []byte { return answerTo(q, nil) }},
		{"another zone's SOA", Denied, "no SOA", func(q *dns.Msg) []byte {
			return answerTo(q, nil, rr("other. 60 IN SOA a. b. 1 2 3 4 5"))
		}},
		{"malformed", Broken, "a truncated name", func(q *dns.Msg) []byte {
			b := answerTo(q, nil, soa(42))
			binary.BigEndian.PutUint16(b[6:], 2)
			return b
		}},
		{"octets behind", Broken, "after the last", func(q *dns.Msg) []byte { return append(answerTo(q, nil, soa(42)), 0) }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := both(t, func(req *dns.Msg, _ []byte) [][]byte { return [][]byte{test.make(req)} }, noTCP)
			_, err := askSerial(p, nil)
			checkError(t, err, p.Addr, test.cause, test.says)
		})
	}
	t.Run("nobody", func(t *testing.T) {
		p := &peer{Primary: Primary{Addr: closedPort}}
		_, err := askSerial(p, nil)
		checkError(t, err, p.Addr, Unreachable, "TCP connection failed")
	})
	t.Run("cancelled", func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		p := both(t, func(*dns.Msg, []byte) [][]byte { cancel(); return nil }, noTCP)
		_, err := Serial(ctx, p.Primary, wireName(apexText), nil)
		checkError(t, err, p.Addr, Cancelled, "cancelled locally")
	})
}
