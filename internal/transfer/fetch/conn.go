package fetch

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/base/trust"
	"geodns/internal/dns/wire"
)

const dialTimeout = 5 * time.Second

// stream is a TCP or TLS connection to a primary.
type stream struct {
	conn   net.Conn
	meter  *meter
	in     *bufio.Reader
	buf    []byte // current message
	stop   func() bool
	expiry *time.Timer // idle timer; runs while the connection is in a Pool
	// systemRoots are the system's CAs at the handshake, if they verified the primary.
	systemRoots *x509.CertPool
}

// meter wraps a connection to count received octets and enforce a minimum transfer rate.
type meter struct {
	net.Conn
	window    time.Duration
	minOctets int64
	octets    int64 // total received

	opened int64     // bytes received before the current window
	until  time.Time // end of the current window, or zero if none has started
	// waiting is true if nothing has arrived since the last send. The first octet starts a new
	// window, so the primary's preparation time does not count against the rate.
	waiting bool
}

// errStalled is returned by Read if the transfer rate falls below the minimum.
var errStalled = errors.New("too slow")

// Read reads from the connection. It extends the deadline as long as data arrives at the minimum
// rate or faster.
func (m *meter) Read(b []byte) (int, error) {
	for {
		if m.until.IsZero() {
			m.open()
		}
		if err := m.SetReadDeadline(m.until); err != nil {
			return 0, err
		}
		n, err := m.Conn.Read(b)
		m.octets += int64(n)
		if n > 0 && m.waiting {
			m.waiting = false
			m.open()
			return n, nil
		}
		late := errors.Is(err, os.ErrDeadlineExceeded) || (err == nil && time.Now().After(m.until))
		if !late {
			return n, err
		}
		if m.octets-m.opened < m.minOctets {
			return n, errStalled
		}
		m.open()
		if n > 0 {
			return n, nil
		}
	}
}

// open starts a new rate measurement window.
func (m *meter) open() { m.opened, m.until = m.octets, time.Now().Add(m.window) }

// dial connects to a primary. The connection is closed when ctx ends.
func dial(ctx context.Context, p *Primary, o *Options) (*stream, error) {
	d := net.Dialer{Timeout: min(dialTimeout, o.Stall), Control: p.Control}
	if p.Source.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.Source, 0))
	}
	conn, err := d.DialContext(ctx, "tcp", p.Addr.String())
	if err != nil {
		if ctx.Err() != nil {
			return nil, ended(ctx)
		}
		return nil, p.dialFailed("TCP connection failed", err)
	}
	m := &meter{Conn: conn}
	s := &stream{conn: m, meter: m}
	s.begin(ctx, o)
	if p.TLS != nil {
		if err := s.secure(ctx, p); err != nil {
			s.close()
			return nil, err
		}
	}
	s.in = bufio.NewReaderSize(s.conn, 64<<10)
	return s, nil
}

// dialFailed describes a failure to open a socket to p.
func (p *Primary) dialFailed(what string, err error) error {
	if missing, ok := errors.AsType[egress.MissingSource](egress.NameSource(err, p.Source)); ok {
		return withCause(err, fault(Unreachable, "", "%v", missing))
	}
	return withCause(err, fault(Unreachable, seeNetwork, "%s: %v", what, err))
}

// begin applies a request's limits and context to the connection.
func (s *stream) begin(ctx context.Context, o *Options) {
	conn := s.meter.Conn
	*s.meter = meter{Conn: conn, window: o.Stall, minOctets: max(1, int64(o.Stall.Seconds()*float64(o.MinRate)))}
	s.stop = context.AfterFunc(ctx, func() { _ = conn.Close() })
}

// roundTrip sends one message and returns the reply.
func roundTrip(ctx context.Context, p *Primary, msg []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*dialTimeout)
	defer cancel()
	o := Options{Stall: dialTimeout, MinRate: 1}.withDefaults()
	s, err := p.request(ctx, &o, msg)
	if err != nil {
		return nil, err
	}
	reply, err := s.receive(ctx)
	defer p.release(s, err == nil)
	return bytes.Clone(reply), err
}

// secure upgrades the connection to TLS 1.3 with ALPN "dot" (RFC 9103 7.1).
func (s *stream) secure(ctx context.Context, p *Primary) error {
	c := p.TLS.Clone()
	c.NextProtos = []string{"dot"}
	c.MinVersion = tls.VersionTLS13
	if c.ServerName == "" {
		c.ServerName = p.Addr.Addr().WithZone("").String()
	}
	usesSystemRoots := c.RootCAs == nil && !c.InsecureSkipVerify
	if usesSystemRoots {
		s.systemRoots = trust.Roots()
		c.RootCAs = s.systemRoots
	}
	t := tls.Client(s.meter, c)
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if err := t.HandshakeContext(ctx); err != nil {
		remedy := "check that the primary offers transfers over TLS on this port and presents the expected certificate"
		if usesSystemRoots && trust.IsUnknownCA(err) {
			remedy = trust.Remedy
		}
		return withCause(err, fault(Unreachable, remedy, "TLS handshake failed: %v", err))
	}
	if got := t.ConnectionState().NegotiatedProtocol; got != "dot" {
		return fault(Unreachable, "check that the configured port is the primary's DNS over TLS port (usually 853)",
			"the primary did not negotiate DNS over TLS (ALPN %q, not \"dot\")", got)
	}
	s.conn = t
	return nil
}

// rootsChanged reports whether the system's CAs have changed since they verified the primary.
func (s *stream) rootsChanged() bool { return s.systemRoots != nil && s.systemRoots != trust.Roots() }

func (s *stream) close() {
	s.stop()
	_ = s.conn.Close()
}

// send writes a length-prefixed message (RFC 1035 4.2.2).
func (s *stream) send(ctx context.Context, msg []byte) error {
	if err := s.meter.SetWriteDeadline(time.Now().Add(s.meter.window)); err != nil {
		return s.fault(ctx, err)
	}
	if _, err := s.conn.Write(wire.AppendRecord(nil, msg)); err != nil {
		return s.fault(ctx, err)
	}
	s.meter.open()
	s.meter.waiting = true
	return nil
}

// receive reads the next message, which is valid until the next call.
func (s *stream) receive(ctx context.Context) ([]byte, error) {
	var length [2]byte
	if _, err := io.ReadFull(s.in, length[:]); err != nil {
		return nil, s.fault(ctx, err)
	}
	n := int(binary.BigEndian.Uint16(length[:]))
	if n > len(s.buf) {
		s.buf = make([]byte, max(n, min(2*len(s.buf), 64<<10)))
	}
	if _, err := io.ReadFull(s.in, s.buf[:n]); err != nil {
		return nil, s.fault(ctx, err)
	}
	return s.buf[:n], nil
}

// fault converts a read or write error to an Error.
func (s *stream) fault(ctx context.Context, err error) *Error {
	cause := Stalled
	if s.meter.octets == 0 {
		cause = Unreachable
	}
	switch {
	case ctx.Err() != nil:
		return ended(ctx)
	case errors.Is(err, errStalled), errors.Is(err, os.ErrDeadlineExceeded):
		return withCause(err, fault(cause, seeSpeed, "stalled after %d bytes: received fewer than %d bytes in %v",
			s.meter.opened, s.meter.minOctets, s.meter.window))
	}
	if cause == Stalled {
		cause = Broken
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return withCause(err, fault(cause, seeLog, "the connection was closed after %d bytes, before the response was complete",
			s.meter.octets))
	}
	return withCause(err, fault(cause, seeNetwork, "connection lost after %d bytes: %v", s.meter.octets, err))
}

// ended returns the Error for a context that was cancelled or timed out.
func ended(ctx context.Context) *Error {
	err := context.Cause(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return withCause(err, fault(Stalled, seeSpeed, "timed out"))
	}
	return withCause(err, fault(Cancelled, "", "cancelled locally: %v", err))
}

func withCause(err error, e *Error) *Error {
	e.err = err
	return e
}

func messageNumber(n int, err error) error {
	e := asError(err)
	e.Problem = fmt.Sprintf("message %d: %s", n, e.Problem)
	return e
}
