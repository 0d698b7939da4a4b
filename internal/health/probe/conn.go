package probe

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"geodns/internal/base/osfile"
)

// Limits on the number of bytes a target may send in one probe.
const (
	budgetDialog = 64 << 10 // line-based protocols
	budgetLogin  = 1 << 20  // databases, gRPC
	budgetHTTP   = 2 << 20  // headers, the inspected part of the body, and TLS
)

// conn is a probe's only connection, unless it follows a redirect. It enforces the read budget, stops libraries from extending
// the context's deadline, and can stay open after a library closes it.
type conn struct {
	tcp         *net.TCPConn
	ctx         context.Context
	stop        func() bool
	interrupted chan struct{} // closed once the end of ctx has made I/O fail
	attempt     *attempt
	budget      int64
	used        atomic.Int64

	mu      sync.Mutex // libraries read and write from their own goroutines
	kept    int        // duplicate descriptor of the socket, or -1
	logout  []byte     // data buffered since keep was called
	failure error      // first read or write error
}

// maxLogout is the maximum size of the buffered logout message, enough for any protocol's QUIT
// command plus TLS overhead.
const maxLogout = 512

// dial connects to the target, once per probe. A library that tries a second connection (to cancel
// a query, for example) gets an error.
func (r *attempt) dial(budget int64) (*conn, error) {
	r.mu.Lock()
	again := r.conn != nil || r.cause != nil
	r.mu.Unlock()
	if again {
		return nil, errOnce
	}
	d := net.Dialer{KeepAlive: -1, Control: r.t.Guard.Control}
	if r.t.Source.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(r.t.Source, 0))
		d.Control = r.sharePorts
	}
	// Avoid DialTCP: without a local address it binds to the wildcard, which makes the port
	// unavailable for all other targets.
	dialed, err := d.DialContext(r.ctx, "tcp", r.addrPort().String())
	if err != nil {
		return nil, r.setCause(r.failed("connecting", err))
	}
	tcp := dialed.(*net.TCPConn)
	c := &conn{tcp: tcp, attempt: r, budget: budget, kept: -1}
	c.bind(r.ctx)
	r.mu.Lock()
	if r.over { // the probe ended while a library was still connecting
		r.mu.Unlock()
		c.Close()
		return nil, errOnce
	}
	r.conn = c
	r.mu.Unlock()
	return c, c.SetDeadline(time.Time{})
}

// sharePorts is a net.Dialer hook that applies the guard, and lets connect choose the local port. A
// port that bind chooses is unavailable for all other targets, so busy servers would run out.
func (r *attempt) sharePorts(network, address string, c syscall.RawConn) error {
	if err := r.t.Guard.Control(network, address, c); err != nil {
		return err
	}
	return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) })
}

// bind makes I/O fail when ctx ends.
func (c *conn) bind(ctx context.Context) {
	interrupted := make(chan struct{})
	c.ctx = ctx
	c.interrupted = interrupted
	c.stop = context.AfterFunc(ctx, func() {
		c.tcp.SetDeadline(time.Unix(1, 0))
		close(interrupted)
	})
}

// rebind replaces a context that has ended, or is about to.
func (c *conn) rebind(ctx context.Context) {
	if !c.stop() {
		<-c.interrupted // or it could undo the new deadline
	}
	c.bind(ctx)
	_ = c.SetDeadline(time.Time{}) // a closed connection fails at the next read
}

// extend postpones the deadline of a scheduled probe that is connected, unless it has passed. No
// other goroutine may be using the connection.
func (r *attempt) extend(by time.Duration) (cancel func()) {
	f := flightOf(r.ctx)
	if f == nil || r.ctx.Err() != nil {
		return func() {}
	}
	at, _ := r.ctx.Deadline()
	r.ctx, cancel = context.WithDeadline(f.untimed, at.Add(by))
	r.conn.rebind(r.ctx)
	return cancel
}

var errOnce = errors.New("a probe may open only one connection")

// setCause records why the connection failed and returns the first recorded cause. That cause is
// reported in place of the library's more verbose error.
func (r *attempt) setCause(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cause = cmp.Or(r.cause, err)
	return r.cause
}

// libraryError returns the error to report when a library that uses dial fails.
func (r *attempt) libraryError(doing string, err error) error {
	r.mu.Lock()
	cause := r.cause
	r.mu.Unlock()
	if cause != nil {
		return cause
	}
	return r.failed(doing, err)
}

func (c *conn) Read(p []byte) (int, error) {
	left := c.budget - c.used.Load()
	if left <= 0 {
		return 0, c.failing(sizeLimitError(c.budget))
	}
	p = p[:min(int64(len(p)), left)]
	n, err := read(c.tcp, p)
	if err != nil && timedOut(err) && c.attempt.keepListening(c, err) {
		n, err = read(c.tcp, p)
	}
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	c.used.Add(int64(n))
	if err != nil {
		c.failing(err)
	}
	return n, err
}

// socket is a connection, a pipe or a raw socket.
type socket interface {
	io.Reader
	syscall.Conn
}

// read reads from a socket. On timeout it still returns any data that has arrived, because a
// stalled process sees the data and the deadline at the same time.
func read(s socket, p []byte) (n int, err error) {
	if n, err = s.Read(p); !timedOut(err) {
		return n, err
	}
	raw, closed := s.SyscallConn()
	if closed != nil {
		return n, err
	}
	_ = raw.Control(func(fd uintptr) {
		if got, failure := unix.Read(int(fd), p); !errors.Is(failure, unix.EAGAIN) && !errors.Is(failure, unix.EINTR) {
			n, err = max(got, 0), failure
		}
	})
	return n, err
}

func (c *conn) failing(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = cmp.Or(c.failure, err)
	return err
}

// broken returns the first I/O error, or nil. Some libraries do not pass such errors on.
func (c *conn) broken() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure
}

// Write sends p. Once keep has been called, p is buffered instead and sent as the logout message
// when the connection is finally closed.
func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept < 0 {
		n, err := c.tcp.Write(p)
		c.failure = cmp.Or(c.failure, err)
		return n, err
	}
	if len(c.logout)+len(p) <= maxLogout {
		c.logout = append(c.logout, p...)
	}
	return len(p), nil
}

// keep duplicates the descriptor so that the socket stays open after Close.
func (c *conn) keep() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept >= 0 {
		return nil
	}
	return osfile.WithFD(c.tcp, func(fd int) error {
		kept, err := osfile.Dup(fd)
		if err == nil {
			c.kept = kept
		}
		return err
	})
}

// take transfers ownership of the duplicated descriptor (-1 if there is none) to the caller, along
// with the buffered logout message.
func (c *conn) take() (fd int, logout []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fd, c.kept = c.kept, -1
	return fd, c.logout
}

// end closes the connection and any duplicate descriptor the Holder has not claimed. It may be
// called after Close.
func (c *conn) end() {
	c.Close()
	if fd, _ := c.take(); fd >= 0 {
		unix.Close(fd)
	}
}

func (c *conn) Close() error {
	c.stop()
	return c.tcp.Close()
}

func (c *conn) LocalAddr() net.Addr  { return c.tcp.LocalAddr() }
func (c *conn) RemoteAddr() net.Addr { return c.tcp.RemoteAddr() }

// SyscallConn gives libraries access to the socket.
func (c *conn) SyscallConn() (syscall.RawConn, error) { return c.tcp.SyscallConn() }

func (c *conn) SetDeadline(t time.Time) error      { return c.limit(c.tcp.SetDeadline, t) }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.limit(c.tcp.SetReadDeadline, t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.limit(c.tcp.SetWriteDeadline, t) }

// limit calls set with t or the context's deadline, whichever is earlier.
func (c *conn) limit(set func(time.Time) error, t time.Time) error {
	if at, ok := c.ctx.Deadline(); ok && (t.IsZero() || t.After(at)) {
		t = at
	}
	err := set(t)
	// The context may have been cancelled in the meantime.
	if c.ctx.Err() != nil {
		err = set(time.Unix(1, 0))
	}
	return err
}
