package server

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"geodns/internal/base/lasting"
	"geodns/internal/base/limit"
	"geodns/internal/server/verified"

	"golang.org/x/sys/unix"
)

// The initial and maximum delay for exponential backoff after accept fails.
const (
	acceptRetry    = 5 * time.Millisecond
	acceptRetryMax = time.Second
)

// acceptor is a *net.TCPListener or a test double.
type acceptor interface {
	AcceptTCP() (*net.TCPConn, error)
	Addr() net.Addr
}

// accept passes new connections to admit until the server stops. If file descriptors or memory run
// out, it closes the connection that has been idle longest and retries after a delay.
func (s *Server) accept(l acceptor, admit func(*net.TCPConn)) {
	// Each closed connection lets one accept succeed, so only a longer run of successes ends the fault.
	const calm = time.Minute
	var fault lasting.Fault
	var failedAt time.Time
	wait := acceptRetry
	for {
		conn, err := l.AcceptTCP()
		switch {
		case err == nil:
			wait = acceptRetry
			admit(conn)
			if time.Since(failedAt) >= calm && fault.Update(lasting.None) == lasting.Ended {
				s.log.Info("accepting TCP connections again", "event", "tcp-accept-recovered", "address", l.Addr().String())
			}
			continue
		case s.stop.Load() || errors.Is(err, net.ErrClosed):
			return
		}
		s.tcp.acceptFailed(errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) ||
			errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.ENOMEM))
		failedAt = time.Now()
		if fault.Update(lasting.KindOf(err)) == lasting.Began {
			s.log.Warn("cannot accept TCP connections", "event", "tcp-accept-failed", "address", l.Addr().String(), "error", err)
		}
		select {
		case <-s.done:
			return
		case <-time.After(wait):
		}
		wait = min(2*wait, acceptRetryMax)
	}
}

// admit serves conn if the limits allow it.
func (s *Server) admit(conn *net.TCPConn) {
	if c := s.newTCPConn(conn); c != nil {
		s.begin(c)
	}
}

// newTCPConn wraps conn, or returns nil if conn is already closed.
func (s *Server) newTCPConn(conn *net.TCPConn) *tcpConn {
	raw, err := conn.SyscallConn()
	if err != nil {
		_ = conn.Close()
		return nil
	}
	c := &tcpConn{s: s, conn: conn, raw: raw, from: addrOf(conn.RemoteAddr().(*net.TCPAddr).AddrPort()), flow: TCP6Queries}
	if c.from.v4 {
		c.flow = TCP4Queries
	}
	c.awaitsHeader = s.defences.balancers.allowed.Load().has(&c.from)
	return c
}

// begin adds c to the connection table and starts serving it, or rejects it if a limit is reached.
func (s *Server) begin(c *tcpConn) {
	if !s.tcp.add(c) {
		// Reset the connection, so that a flood doesn't pile up sockets in TIME_WAIT.
		_ = c.conn.SetLinger(0)
		_ = c.conn.Close()
		return
	}
	s.connections.Go(c.serve)
}

// tcpConn is a client connection. When idle it costs only a goroutine, a table entry and any
// partial query. The buffers belong to a worker, which it borrows while busy.
type tcpConn struct {
	s    *Server
	conn *net.TCPConn
	raw  syscall.RawConn
	tls  *tlsState // nil for plain TCP
	from addr      // changed only under the table's lock
	flow Counter   // index of the first traffic counter for this address family
	rest []byte    // partial query, including its length prefix

	awaitsHeader bool // the peer is a balancer, and has not yet named the client
	unproven     bool // see proxyHeader

	queries   int
	lastReads int         // reads since shutdown began
	turn      *sync.Mutex // held while the connection is scheduled to run; see turns
	// spared protects the connection from eviction during a transfer, update or NOTIFY.
	spared atomic.Bool

	// The remaining fields are managed by tcpTable, under its lock.
	prev, next *tcpConn
	idle       bool      // on the idle list
	since      time.Time // when the connection last became idle or busy
	awaited    bool      // idle, but the client is expected to send a query or the rest of one
	gone       bool      // removed from the table
}

// serve answers queries until the client disconnects, violates the protocol or exceeds a limit, or
// the server stops.
func (c *tcpConn) serve() {
	defer func() {
		c.s.tcp.remove(c)
		c.close()
	}()
	if c.awaitsHeader && (c.tls == nil || c.headerComesFirst()) && !c.readProxyHeader(c.conn) {
		return
	}
	if c.tls != nil && !c.handshake() {
		return
	}
	err := c.raw.Read(c.onReady)
	if !errors.Is(err, os.ErrDeadlineExceeded) || c.s.tcp.timedOut(c) {
		return
	}
	// The deadline signalled eviction or shutdown. On shutdown, answer the queries already
	// received; after eviction this does nothing.
	closing := true
	_ = c.raw.Control(func(fd uintptr) { closing = c.onReady(fd) })
	inMidQuery := !closing && len(c.rest) > 0
	if inMidQuery && c.s.tcp.begin(c) && c.s.tcp.park(c) {
		_ = c.raw.Read(c.onReady) // wait briefly for the rest of the query
	}
}

// onReady reads and answers all available queries. It reports whether the connection should be
// closed.
func (c *tcpConn) onReady(fd uintptr) (closing bool) {
	w := c.s.pool.get()
	defer c.s.pool.put(w)
	// A panic closes the connection. The client can retry its other queries.
	defer func() {
		if cause := recover(); cause != nil {
			w.panicked(cause, w.current)
			closing = true
		}
	}()
	n := copy(w.in, c.rest)
	active := false
	for first := true; ; first = false {
		// The buffer is never full here, because complete messages have been consumed.
		got, drained, errno := c.read(fd, w.in[n:], first)
		switch {
		case errno == unix.EINTR:
			continue
		case errno == unix.EAGAIN:
			return !c.wait(active, w.in[:n])
		case errno != 0 || got == 0:
			return true
		}
		n += got
		if c.queries == 0 && hasProxySignature(w.in[:n]) {
			w.rejectProxy(ProxyUnlisted, &c.from)
			return true
		}
		if messageLen(w.in[:n]) >= 0 && !active {
			if !c.s.tcp.begin(c) {
				return true
			}
			active = true
		}
		used, ok := c.answerAll(w, fd, n)
		if c.s.stop.Load() {
			c.lastReads++
		}
		if !ok || c.lastReads == lastBatches {
			return true
		}
		n = copy(w.in, w.in[used:n])
		// After a partial query, only another read shows whether the client has reset the connection.
		allAnswered := drained && n == 0
		// wait fails when the server is stopping. Then read on: queries may have arrived meanwhile.
		if allAnswered && c.wait(active, nil) {
			return false
		}
	}
}

// messageLen returns the length of the first message in b, excluding its prefix, or -1 if it is
// incomplete.
func messageLen(b []byte) int {
	if len(b) < lenPrefix {
		return -1
	}
	n := int(b[0])<<8 | int(b[1])
	if len(b) < lenPrefix+n {
		return -1
	}
	return n
}

// answerAll answers the complete messages in w.in[:n] in order, with as few writes as the buffer
// allows (pipelining, RFC 7766 6.2.1.1). It returns the number of octets consumed, and false if the
// connection should be closed.
func (c *tcpConn) answerAll(w *worker, fd uintptr, n int) (used int, ok bool) {
	began := time.Now()
	w.beginBatch(began)
	defer c.endTurn()
	if !c.unproven {
		w.defences.verified.Add(verified.Client(c.from.octets()))
	}
	limits := c.s.limits.Load()
	w.idle, w.pad = limits.TCPIdle, c.padding()
	if c.s.stop.Load() {
		w.idle = 0
	}
	pending, replies := 0, 0
	for ok = true; ok; {
		size := messageLen(w.in[used:n])
		if size < 0 {
			break
		}
		req := w.in[used+lenPrefix:][:size:size]
		used += lenPrefix + size
		if c.turn == nil && !c.s.tcp.begin(c) {
			return used, false // evicted while it was busy
		}
		c.takeTurn()
		reply := c.answerOne(w, req, w.out[pending:])
		if reply > 0 {
			pending += reply
			replies++
		}
		x := w.takeDeferred()
		c.queries++
		if x != nil || c.queries%turnQueries == 0 {
			c.endTurn()
		}
		// Close if the message is not a query: the peer has lost framing or is not a DNS client.
		ok = (reply > 0 || x != nil) && c.mayQuery(limits.TCPQueries)
		if pending > flushAt || (x != nil && pending > 0) {
			if !c.write(w, fd, w.out[:pending]) {
				return used, false
			}
			w.recordLatency(firstTCPDuration, tcpNanoseconds, replies, int64(time.Since(began)))
			pending, replies = 0, 0
		}
		if x != nil && !c.exchange(w, fd, x) {
			return used, false
		}
	}
	if pending > 0 {
		if c.write(w, fd, w.out[:pending]) {
			w.recordLatency(firstTCPDuration, tcpNanoseconds, replies, int64(time.Since(began)))
		} else {
			ok = false
		}
	}
	w.publish() // publish now, because a busy connection may hold its worker indefinitely
	return used, ok
}

// mayQuery reports whether c has sent fewer than most queries. 0 means unlimited.
func (c *tcpConn) mayQuery(most int) bool {
	if most == 0 || c.queries < most {
		return true
	}
	c.s.cfg.Reached.Add(limit.TCPQueries)
	return false
}

// answerOne writes the length-prefixed response to out and returns its total size, or 0 if there is
// none.
func (c *tcpConn) answerOne(w *worker, req, out []byte) int {
	w.count(c.flow + offQueries)
	w.add(c.flow+offQueryBytes, uint64(len(req)))
	if c.tls != nil {
		w.count(TLSQueries)
	}
	if len(req) < headerLen {
		w.count(Dropped)
		return 0
	}
	w.current, w.replaced = req, c.s.replaced.Load()
	res := w.respond(req, c.from, false, out[lenPrefix:lenPrefix:lenPrefix+maxMessage])
	if len(res) == 0 || len(res) > maxMessage {
		if w.deferred == nil {
			w.count(Unanswered)
		}
		return 0
	}
	out[0], out[1] = byte(len(res)>>8), byte(len(res))
	w.count(c.flow + offReplies)
	w.add(c.flow+offReplyBytes, uint64(len(res)))
	w.count(firstTCPSize + sizeBucket(uint32(len(res))))
	return lenPrefix + len(res)
}

// write sends out to the client. A client that stops reading is disconnected after the idle
// timeout.
func (c *tcpConn) write(w *worker, fd uintptr, out []byte) bool {
	c.endTurn()
	if c.tls != nil {
		return c.writeTLS(w, out)
	}
	for len(out) > 0 {
		n, errno := write(fd, out)
		switch errno {
		case 0:
			out = out[n:]
		case unix.EINTR:
		case unix.EAGAIN:
			c.s.tcp.renewWrite(c, c.s.limits.Load().TCPIdle)
			_, err := c.conn.Write(out)
			if err != nil {
				c.s.tcp.writeFailed(c, w, err)
			}
			return err == nil
		default:
			w.count(SendErrors)
			return false
		}
	}
	return true
}

// wait saves a partial query and renews the deadline if queries were answered. It returns false if
// the connection should be closed. Partial queries don't renew the deadline, or one byte per second
// would keep a connection open forever.
func (c *tcpConn) wait(active bool, rest []byte) bool {
	if len(rest) == 0 {
		c.rest = nil
	} else {
		c.rest = append(c.rest[:0], rest...)
	}
	return !active || c.s.tcp.park(c)
}

// read returns the available data, like a non-blocking read(2). drained reports that another read is
// known to find nothing.
func (c *tcpConn) read(fd uintptr, b []byte, first bool) (n int, drained bool, errno syscall.Errno) {
	switch {
	case c.tls != nil:
		n, errno = c.tls.read(fd, b)
	case first:
		n, drained, errno = readFirst(fd, b)
	default:
		n, errno = read(fd, b)
	}
	return n, drained, errno
}

func (c *tcpConn) close() {
	if c.tls != nil {
		c.tls.closeNotify()
	}
	if c.s.stop.Load() {
		c.awaitAcknowledged()
	}
	_ = c.conn.Close()
}

// awaitAcknowledged waits briefly until the client has all responses. If another query arrived
// after the close, the kernel would reset the connection and discard them.
func (c *tcpConn) awaitAcknowledged() {
	for began := time.Now(); time.Since(began) < lastQueryWait; time.Sleep(5 * time.Millisecond) {
		unacknowledged := 0
		_ = c.raw.Control(func(fd uintptr) { unacknowledged, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
		if unacknowledged == 0 {
			return
		}
	}
}
