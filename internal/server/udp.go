package server

import (
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// batchSize is the maximum number of datagrams per system call.
	batchSize = 64
	// busyBatch is the size of a batch after which more datagrams are probably waiting.
	busyBatch = 4
	// minUDPQuery is the minimum size of a query buffer, in octets. Datagrams that don't fit are
	// dropped.
	minUDPQuery = 2048
	// bufferGap spreads a batch's buffers across CPU cache sets. With a power-of-two stride they
	// would all compete for one set.
	bufferGap = 128
	// lastBatches limits the batches answered during shutdown.
	lastBatches = 64
	// sendWait limits one wait for send buffer space, in milliseconds. A batch is abandoned after
	// sendTimeouts timeouts or sendWaits waits.
	sendWait     = 10
	sendTimeouts = 5
	sendWaits    = 2 * batchSize

	sockaddrSize = 32 // room for a sockaddr_in6 of 28 octets
	controlSize  = 64 // room for a cmsghdr with an in6_pktinfo, 40 octets
)

// mmsghdr mirrors struct mmsghdr; see recvmmsg(2).
type mmsghdr struct {
	hdr unix.Msghdr
	n   uint32
}

// udpSocket is a socket with preallocated buffers for one batch.
//
// Slot i of rx receives the datagram in in[i], its sender in names[i] and its destination in
// control[i]. Slot k of tx sends out[k] to names[k] from control[k]. The sockaddr and pktinfo are
// reused in place, and are copied only when a dropped datagram makes k fall behind i. A reply
// therefore only needs its length set.
type udpSocket struct {
	w    *worker
	stop *atomic.Bool
	// These fields are the handler, the server-wide semaphore and the shutdown wait group for
	// transfers, NOTIFY and UPDATE, which are handled outside the batch.
	exchanges  Exchanges
	exchanging exchangeSlots
	exchangeWG sync.WaitGroup

	fd      int           // blocking
	thread  atomic.Int64  // ID of the thread that reads fd
	stopped chan struct{} // closed when it no longer does

	v4       bool
	wildcard bool
	flow     Counter // index of the first traffic counter for this address family

	rx, tx         [batchSize]mmsghdr
	rxVec, txVec   [batchSize]unix.Iovec
	names          [batchSize][sockaddrSize]byte
	control        [batchSize][controlSize / 8]uint64 // aligned for cmsghdr
	in, out        []byte
	inGap, outGap  int // stride between buffers
	inMax, outMax  int
	controlLen     int // msg_controllen for recvmmsg and sendmmsg
	controlPayload int // offset of in_pktinfo

	// The current batch is stored here rather than on the stack so that it survives a panic.
	got, at, ready int
	began          time.Time // when the batch was read

	poll    [1]unix.PollFd
	backlog backlog
	reads   reads

	// late counts the responses to exchanges, which must not touch w.
	lateMu sync.Mutex
	late   tally
}

func newUDPSocket(s *Server, b *binding, fd int) *udpSocket {
	u := &udpSocket{
		w: newDatagramWorker(s), stop: &s.stopUDP, fd: fd, exchanges: s.cfg.Exchanges,
		exchanging: s.exchanging, stopped: make(chan struct{}),
		v4: b.v4(), wildcard: b.addr.Addr().IsUnspecified(), flow: UDP6Queries,
		reads: reads{at: b.addr, log: s.log},
	}
	if u.v4 {
		u.flow = UDP4Queries
	}
	u.outMax = s.cfg.Limits.UDPPayload
	u.inMax = max(minUDPQuery, u.outMax)
	u.inGap, u.outGap = u.inMax+bufferGap, (u.outMax+63)&^63+bufferGap
	u.in = make([]byte, batchSize*u.inGap)
	u.out = make([]byte, batchSize*u.outGap)
	u.backlog.drops = kernelDrops(uintptr(fd)) // the socket may be inherited
	u.setHeaders()
	return u
}

// setHeaders points the message headers at their buffers, which never move.
func (u *udpSocket) setHeaders() {
	nameLen, info := uint32(unix.SizeofSockaddrInet6), unix.SizeofInet6Pktinfo
	if u.v4 {
		nameLen, info = unix.SizeofSockaddrInet4, unix.SizeofInet4Pktinfo
	}
	if u.wildcard {
		u.controlLen, u.controlPayload = unix.CmsgSpace(info), unix.CmsgLen(0)
	}
	for i := range batchSize {
		u.rxVec[i].Base = &u.in[i*u.inGap]
		u.rxVec[i].SetLen(u.inMax)
		u.txVec[i].Base = &u.out[i*u.outGap]
		for _, m := range [...]*mmsghdr{&u.rx[i], &u.tx[i]} {
			m.hdr.Name = &u.names[i][0]
			m.hdr.Namelen = nameLen
			m.hdr.SetIovlen(1)
			if u.wildcard {
				m.hdr.Control = (*byte)(unsafe.Pointer(&u.control[i]))
				m.hdr.SetControllen(u.controlLen)
			}
		}
		u.rx[i].hdr.Iov = &u.rxVec[i]
		u.tx[i].hdr.Iov = &u.txVec[i]
	}
}

// serve answers queries until the server stops, then answers those still queued.
//
// It blocks in recvmmsg on a dedicated thread instead of using the runtime's poller, because a
// socket registered with epoll costs a kernel callback per datagram even when nothing is waiting.
func (u *udpSocket) serve() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	u.thread.Store(int64(unix.Gettid()))
	fd := uintptr(u.fd)
	for u.batches(fd, 0) != endStopped {
		// After a panic, resume with the rest of the batch.
	}
	u.finish(fd)
	u.w.publish()
	if u.backlog.windows >= overloadWindows {
		setBuffer(u.fd, unix.SO_RCVBUFFORCE, unix.SO_RCVBUF, receiveBuffer) // for the next process
	}
	close(u.stopped)
	u.exchangeWG.Wait()
	_ = unix.Close(u.fd)
}

// stopReading interrupts serve and waits until it has read its last batch. The caller must have set
// stop. It sends a signal that the runtime ignores, because shutdown(2) would make the socket
// unusable for the next process.
func (u *udpSocket) stopReading() {
	for {
		_ = unix.Tgkill(unix.Getpid(), int(u.thread.Load()), unix.SIGURG)
		select {
		case <-u.stopped:
			return
		case <-time.After(time.Millisecond): // the signal may have arrived just before the read
		}
	}
}

// finish answers the queued datagrams at shutdown, so that a restart loses as few as possible.
func (u *udpSocket) finish(fd uintptr) {
	for range lastBatches {
		if u.batches(fd, 1) == endEmpty {
			return
		}
	}
}

// end is the reason that udpSocket.batches returned.
type end int

const (
	endEmpty   end = iota // nothing to read
	endStopped            // the server is stopping, or the batch limit was reached
	endPanic              // a datagram caused a panic; the caller should resume
)

// batches serves up to limit batches, or runs until the server stops if limit is 0. It recovers
// from panics for the whole UDP path, which avoids a defer per packet.
func (u *udpSocket) batches(fd uintptr, limit int) (why end) {
	defer func() {
		if cause := recover(); cause != nil {
			i := max(0, u.at-1)
			u.w.panicked(cause, u.in[i*u.inGap:][:min(int(u.rx[i].n), u.inMax)])
			why = endPanic
		}
	}()
	w := u.w
	for done := 0; ; done++ {
		// First finish any batch that a panic interrupted.
		u.process()
		u.flush(fd)
		w.publish()
		if (limit > 0 && done == limit) || (limit == 0 && u.stop.Load()) {
			return endStopped
		}
		n, errno := u.receive(fd, limit == 0)
		if errno != 0 {
			// Retries would only delay a shutdown.
			if errno == unix.EAGAIN || limit > 0 {
				return endEmpty
			}
			u.receiveFailed(errno)
			continue
		}
		if u.reads.failures > 0 {
			u.reads.recovered()
		}
		u.began = time.Now()
		w.beginBatch(u.began)
		u.adjustBacklog(fd, n)
		w.add(u.flow+offQueries, uint64(n))
		u.got, u.at = n, 0
	}
}

// process answers the rest of the batch and puts the replies in tx.
func (u *udpSocket) process() {
	w := u.w
	for u.at < u.got {
		i, k := u.at, u.ready
		u.at++ // advance first, so that a panic skips this datagram
		if i%groupSize == 0 && u.got-i >= minGroup && w.answers.decideLookAhead() {
			u.lookAhead(i)
		}
		m := &u.rx[i]
		n := int(m.n)
		w.add(u.flow+offQueryBytes, uint64(n))
		if !u.usable(i) {
			w.count(Dropped)
			continue
		}
		from := u.sender(i)
		at, to := i*u.inGap, k*u.outGap
		res := w.respond(u.in[at:at+n:at+n], from, true, u.out[to:to:to+u.outMax])
		if len(res) == 0 || len(res) > u.outMax {
			if x := w.takeDeferred(); x != nil {
				u.exchange(i, x)
				continue
			}
			w.count(Unanswered)
			continue
		}
		if k != i {
			u.names[k] = u.names[i]
			if u.wildcard {
				u.control[k] = u.control[i]
			}
		}
		u.txVec[k].SetLen(len(res))
		u.ready = k + 1
	}
}

// lookAhead prepares the group of datagrams that starts at first.
func (u *udpSocket) lookAhead(first int) {
	for i := first; i < min(first+groupSize, u.got); i++ {
		at := i * u.inGap
		n := int(u.rx[i].n)
		from := u.sender(i)
		u.w.lookAhead(u.in[at:at+n:at+n], &from)
	}
	u.w.prefetch()
}

// usable reports whether datagram i can be answered. It also resets the slot for the next recvmmsg
// and prepares the pktinfo for the reply.
func (u *udpSocket) usable(i int) bool {
	m := &u.rx[i]
	if u.wildcard {
		short := int(m.hdr.Controllen) != u.controlLen
		m.hdr.SetControllen(u.controlLen)
		if short {
			return false
		}
		u.pinSource(i)
	}
	name := &u.names[i]
	return m.hdr.Flags&(unix.MSG_TRUNC|unix.MSG_CTRUNC) == 0 &&
		m.n >= headerLen &&
		// A reply to port 0 would always fail.
		name[2]|name[3] != 0
}

// pinSource keeps the reply's source address in the pktinfo but clears the interface, so that the
// routing table chooses the return path. Link-local addresses need their interface and keep it.
func (u *udpSocket) pinSource(i int) {
	info := unsafe.Add(unsafe.Pointer(&u.control[i]), u.controlPayload)
	if u.v4 {
		(*unix.Inet4Pktinfo)(info).Ifindex = 0
		return
	}
	p := (*unix.Inet6Pktinfo)(info)
	if p.Addr[0] != 0xfe || p.Addr[1]&0xc0 != 0x80 {
		p.Ifindex = 0
	}
}

// sender decodes the sockaddr of datagram i.
func (u *udpSocket) sender(i int) (a addr) {
	name := &u.names[i]
	a.port = uint16(name[2])<<8 | uint16(name[3])
	if u.v4 {
		a.v4 = true
		copy(a.ip[:4], name[4:8])
		return a
	}
	copy(a.ip[:], name[8:24])
	return a
}

// flush sends the pending replies and records the batch's latency.
func (u *udpSocket) flush(fd uintptr) {
	if u.ready == 0 {
		return
	}
	taken := u.send(fd, u.ready)
	u.ready = 0
	took := time.Since(u.began)
	u.backlog.busy += took
	u.w.recordLatency(firstUDPDuration, udpNanoseconds, taken, int64(took))
}

// send sends the first n replies and returns how many the kernel accepted. An error applies to the
// first unsent reply, which is counted and skipped.
func (u *udpSocket) send(fd uintptr, n int) (taken int) {
	waits, timeouts := 0, 0
	for sent := 0; sent < n; {
		done, errno := sendmmsg(fd, &u.tx[sent], n-sent)
		switch errno {
		case 0:
			u.countSent(sent, done)
			sent += done
			taken += done
		case unix.EINTR:
		case unix.EAGAIN:
			waits++
			if !u.waitWritable(fd) {
				timeouts++
			}
			if timeouts == sendTimeouts || waits == sendWaits {
				u.w.add(SendDropped, uint64(n-sent))
				return taken
			}
		default:
			u.w.count(SendErrors)
			sent++
		}
	}
	return taken
}

func (u *udpSocket) countSent(from, n int) {
	u.w.add(u.flow+offReplies, uint64(n))
	octets := uint64(0)
	for k := from; k < from+n; k++ {
		size := u.txVec[k].Len
		octets += size
		u.w.count(firstUDPSize + sizeBucket(uint32(size)))
	}
	u.w.add(u.flow+offReplyBytes, octets)
}

// waitWritable waits for send buffer space and reports whether there may be some. The wait is short,
// because a late reply matters less than the queries queued behind it.
func (u *udpSocket) waitWritable(fd uintptr) bool {
	u.poll[0] = unix.PollFd{Fd: int32(fd), Events: unix.POLLOUT}
	n, err := unix.Poll(u.poll[:], sendWait)
	return n > 0 || err == unix.EINTR
}

// sendmmsg sends n messages starting at m. It never blocks; see udpSocket.receive.
func sendmmsg(fd uintptr, m *mmsghdr, n int) (int, syscall.Errno) {
	done, _, errno := syscall.RawSyscall6(unix.SYS_SENDMMSG, fd, uintptr(unsafe.Pointer(m)), uintptr(n), unix.MSG_DONTWAIT, 0, 0)
	// With DF, the kernel refuses a response that exceeds the interface's MTU, as that of a narrow tunnel.
	if errno == unix.EMSGSIZE && allowFragments(int(fd)) == nil {
		done, _, errno = syscall.RawSyscall6(unix.SYS_SENDMMSG, fd, uintptr(unsafe.Pointer(m)), uintptr(n), unix.MSG_DONTWAIT, 0, 0)
	}
	return int(done), errno
}
