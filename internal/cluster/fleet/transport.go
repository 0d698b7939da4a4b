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

	"geodns/internal/base/due"
	"geodns/internal/base/handover"
	"geodns/internal/base/limit"
	"geodns/internal/cluster/natidentity"
	"geodns/internal/config"

	"github.com/hashicorp/memberlist"
)

// The engine buffers what a connection sends before it checks the key, so these limits bound the memory
// that a stranger can take. Members and strangers are counted apart, so that strangers cannot lock members out.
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

// bindEvery is the interval between attempts to bind an address or port that is not available.
const bindEvery = time.Second

var errUnbound = errors.New("fleet.listen is not open")

type udpConn interface {
	ReadFromUDP([]byte) (int, *net.UDPAddr, error)
	WriteToUDPAddrPort([]byte, netip.AddrPort) (int, error)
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
	bound             atomic.Bool // udp and tcp are set
	dialer            dialer
	members           atomic.Pointer[config.Fleet] // for roll calls
	isMember          func(netip.Addr) bool
	problems          *problems
	packets           chan *memberlist.Packet
	streams           chan net.Conn
	sent, received    atomic.Uint64

	ctx     context.Context // done after Shutdown
	cancel  func()
	readers sync.WaitGroup

	mu      sync.Mutex
	clients []client // one for each accepted connection that is open
}

// client is where an accepted connection comes from.
type client struct {
	network netip.Prefix
	member  bool
}

// openTransport binds the sockets, unless they are inherited. It does not read from them yet.
func openTransport(listen, advertise netip.AddrPort, inherited *handover.Sockets, p *problems) *transport {
	t := &transport{listen: listen, advertise: advertise, problems: p, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	t.dialer = &net.Dialer{LocalAddr: &net.TCPAddr{IP: listen.Addr().AsSlice()}} // the address that peers' firewalls allow
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.members.Store(&config.Fleet{})
	t.bind(inherited)
	return t
}

// bind opens both sockets or neither. A failure is only a problem, because the address or the port may
// become available later, and queries must not wait for it.
func (t *transport) bind(inherited *handover.Sockets) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return
	}
	listen := func() (net.Listener, error) { return net.Listen("tcp", t.listen.String()) }
	tcp, err := inherited.Listener(handover.Name("fleet tcp", t.listen), listen)
	if err != nil {
		t.problems.report(cannotListen, err.Error())
		return
	}
	udp, err := inherited.UDP(handover.Name("fleet udp", t.listen), t.listen)
	if err != nil {
		_ = tcp.Close()
		t.problems.report(cannotListen, err.Error())
		return
	}
	_ = udp.SetReadBuffer(2 << 20) // the next report repairs what a smaller buffer loses
	t.tcp, t.udp = tcp, udp
	t.bound.Store(true)
	if t.problems.end(cannotListen) {
		t.problems.log.Info("fleet.listen is open now", "event", "fleet-listening", "address", t.listen)
	}
}

func (t *transport) export(sockets *handover.Sockets) {
	if t.bound.Load() {
		sockets.AddListener(handover.Name("fleet tcp", t.listen), t.tcp)
		sockets.AddConn(handover.Name("fleet udp", t.listen), t.udp)
	}
}

func (t *transport) start() {
	t.readers.Go(func() {
		for !t.bound.Load() {
			if !due.Sleep(t.ctx, bindEvery) {
				return
			}
			t.bind(nil)
		}
		t.readers.Go(t.accept)
		t.readPackets()
	})
}

func (t *transport) readPackets() {
	buf := make([]byte, 1<<16)
	for t.ctx.Err() == nil {
		n, from, err := t.udp.ReadFromUDP(buf)
		if err != nil || n == 0 {
			continue
		}
		t.received.Add(uint64(n))
		if natidentity.IsCall(buf[:n]) {
			if !natidentity.Repeat(t.members.Load(), buf[:n], t.udp.WriteToUDPAddrPort) {
				t.problems.reject(wrongKey, from.String())
			}
			continue
		}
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
			due.Sleep(t.ctx, 100*time.Millisecond) // such as too many open files
			continue
		}
		address := c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		from := client{limit.Client(address), t.isMember(address)}
		if !t.admit(from) {
			_ = c.Close()
			t.problems.reject(tooManyConnections, c.RemoteAddr().String())
			continue
		}
		select {
		case t.streams <- t.capped(c, from):
		case <-t.ctx.Done():
		}
	}
}

func (t *transport) admit(from client) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	var ofKind, ofClient int
	for _, open := range t.clients {
		if open.member == from.member {
			ofKind++
		}
		if open == from {
			ofClient++
		}
	}
	if ofKind >= maxConnections || ofClient >= maxPerClient {
		return false
	}
	t.clients = append(t.clients, from)
	return true
}

// stream is a connection with a limit on what is read from it. The engine reads one message from each.
type stream struct {
	net.Conn
	t       *transport
	left    int
	release func()
}

// capped limits c, and closes it at Shutdown. from is zero for an outgoing connection.
func (t *transport) capped(c net.Conn, from client) net.Conn {
	stop := context.AfterFunc(t.ctx, func() { _ = c.Close() })
	return &stream{Conn: c, t: t, left: maxStream, release: sync.OnceFunc(func() {
		stop()
		t.mu.Lock()
		defer t.mu.Unlock()
		if i := slices.Index(t.clients, from); i >= 0 {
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
	if !t.bound.Load() {
		return time.Time{}, errUnbound
	}
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return time.Time{}, err
	}
	n, err := t.udp.WriteToUDPAddrPort(b, to)
	t.sent.Add(uint64(max(n, 0)))
	return time.Now(), err
}

func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	if !t.bound.Load() {
		return nil, errUnbound
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	c, err := t.dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return t.capped(c, client{}), nil
}

func (t *transport) Shutdown() error {
	t.cancel()
	t.mu.Lock() // waits for bind
	if t.bound.Load() {
		_ = t.udp.Close()
		_ = t.tcp.Close()
	}
	t.mu.Unlock()
	t.readers.Wait()
	return nil
}
