package fleet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/base/limit"

	"github.com/hashicorp/memberlist"
)

// The engine buffers what a connection sends before it checks the key, so these limits bound the memory
// that a stranger can take.
const (
	maxConnections = 32
	maxPerClient   = 8
	maxStream      = 3 << 20 // bytes that are read from one connection
)

// The engine does not authenticate a message's encryption version, and panics on a valid message whose
// version was changed to zero. The transport therefore passes on only the version that the engine sends.
const (
	encryptionVersion = 1  // the first byte of a packet
	encryptedStream   = 10 // the first byte of a stream; a length and the version follow
	streamVersionAt   = 5
)

type udpConn interface {
	ReadFromUDP([]byte) (int, *net.UDPAddr, error)
	WriteToUDPAddrPort([]byte, netip.AddrPort) (int, error)
	SetReadBuffer(int) error
	io.Closer
	syscall.Conn
}

type dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// transport implements memberlist.Transport on sockets that an upgrade can pass on.
type transport struct {
	listen, advertise netip.AddrPort
	udp               udpConn
	tcp               net.Listener
	dialer            dialer
	problems          *problems
	packets           chan *memberlist.Packet
	streams           chan net.Conn
	sent, received    atomic.Uint64

	ctx     context.Context // done after Shutdown
	cancel  func()
	readers sync.WaitGroup

	mu      sync.Mutex
	clients []netip.Prefix // one for each accepted connection that is open
}

// openTransport binds the sockets, unless they are inherited. It does not read from them yet.
func openTransport(listen, advertise netip.AddrPort, inherited *handover.Sockets, p *problems) (*transport, error) {
	t := &transport{listen: listen, advertise: advertise, problems: p, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	t.dialer = &net.Dialer{LocalAddr: &net.TCPAddr{IP: listen.Addr().AsSlice()}} // the address that peers' firewalls allow
	var err error
	t.tcp, err = inherited.Listener(handover.Name("fleet tcp", listen), func() (net.Listener, error) { return net.Listen("tcp", listen.String()) })
	if err != nil {
		return nil, err
	}
	if t.udp, err = inherited.UDP(handover.Name("fleet udp", listen), listen); err != nil {
		return nil, errors.Join(err, t.tcp.Close())
	}
	_ = t.udp.SetReadBuffer(2 << 20) // the next report repairs what a smaller buffer loses
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

func (t *transport) export(sockets *handover.Sockets) {
	sockets.AddListener(handover.Name("fleet tcp", t.listen), t.tcp)
	sockets.AddConn(handover.Name("fleet udp", t.listen), t.udp)
}

func (t *transport) start() {
	t.readers.Go(t.readPackets)
	t.readers.Go(t.accept)
}

func (t *transport) readPackets() {
	buf := make([]byte, 1<<16)
	for t.ctx.Err() == nil {
		n, from, err := t.udp.ReadFromUDP(buf)
		if err != nil || n == 0 {
			continue
		}
		t.received.Add(uint64(n))
		if buf[0] != encryptionVersion {
			t.problems.reject(junk, from.String())
			continue
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: bytes.Clone(buf[:n]), From: from, Timestamp: time.Now()}:
		case <-t.ctx.Done():
		}
	}
}

func (t *transport) accept() {
	for t.ctx.Err() == nil {
		c, err := t.tcp.Accept()
		if err != nil {
			sleep(t.ctx, 100*time.Millisecond) // such as too many open files
			continue
		}
		client := limit.Client(c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr())
		if !t.admit(client) {
			_ = c.Close()
			t.problems.reject(tooManyConnections, c.RemoteAddr().String())
			continue
		}
		select {
		case t.streams <- t.capped(c, client):
		case <-t.ctx.Done():
		}
	}
}

func (t *transport) admit(client netip.Prefix) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(t.clients), func(p netip.Prefix) bool { return p == client })
	if len(t.clients) >= maxConnections || len(t.clients)-len(others) >= maxPerClient {
		return false
	}
	t.clients = append(t.clients, client)
	return true
}

// stream is a connection with a limit on what is read from it. The engine reads one message from each.
type stream struct {
	net.Conn
	t       *transport
	left    int
	release func()
}

// capped limits c, and closes it at Shutdown. client is zero for an outgoing connection.
func (t *transport) capped(c net.Conn, client netip.Prefix) net.Conn {
	stop := context.AfterFunc(t.ctx, func() { _ = c.Close() })
	return &stream{Conn: c, t: t, left: maxStream, release: sync.OnceFunc(func() {
		stop()
		t.mu.Lock()
		defer t.mu.Unlock()
		if i := slices.Index(t.clients, client); i >= 0 {
			t.clients = slices.Delete(t.clients, i, i+1)
		}
	})}
}

func (s *stream) Read(b []byte) (int, error) {
	if s.left == 0 {
		return 0, errors.New("too much data")
	}
	n, err := s.Conn.Read(b[:min(len(b), s.left)])
	before := maxStream - s.left
	s.left -= n
	s.t.received.Add(uint64(n))
	differs := func(at int, want byte) bool { return before <= at && at < before+n && b[at-before] != want }
	if differs(0, encryptedStream) || differs(streamVersionAt, encryptionVersion) {
		s.left = 0
		return 0, errors.New("not a fleet message")
	}
	return n, err
}

func (s *stream) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	s.t.sent.Add(uint64(n))
	return n, err
}

func (s *stream) Close() error {
	s.release()
	return s.Conn.Close()
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }
func (t *transport) StreamCh() <-chan net.Conn           { return t.streams }

func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertise.Addr().AsSlice(), int(t.advertise.Port()), nil
}

func (t *transport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return time.Time{}, err
	}
	n, err := t.udp.WriteToUDPAddrPort(b, to)
	t.sent.Add(uint64(max(n, 0)))
	return time.Now(), err
}

func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	c, err := t.dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return t.capped(c, netip.Prefix{}), nil
}

func (t *transport) Shutdown() error {
	t.cancel()
	_, _ = t.udp.Close(), t.tcp.Close()
	t.readers.Wait()
	return nil
}
