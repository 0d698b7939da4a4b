package server

import (
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// receiveRetry is the delay after a failed read.
	receiveRetry = 10 * time.Millisecond
	// A socket is broken after brokenAfter failed reads in a row. It is then read every brokenRetry.
	brokenAfter = 20
	brokenRetry = 100 * time.Millisecond
	// failureLasts is how long a broken socket's last failure counts. A read that works blocks until a query
	// arrives, and no query may be routed to a server that is not ready.
	failureLasts = 5 * time.Second
)

// reads is the state of a UDP socket's reads. Other threads use only at and failure.
type reads struct {
	at       netip.AddrPort
	log      *slog.Logger
	polls    bool                        // the kernel refuses MSG_WAITFORONE, as gVisor does
	failures int                         // failed reads since the last datagram
	failure  atomic.Pointer[readFailure] // nil unless the socket is broken
}

// readFailure is the last failure of a broken socket.
type readFailure struct {
	errno syscall.Errno
	at    time.Time
}

// ReadErr returns an error if the reads of a UDP socket keep failing.
func (s *Server) ReadErr() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.udp {
		if f := u.reads.failure.Load(); f != nil && time.Since(f.at) < failureLasts {
			return fmt.Errorf("cannot read UDP queries on %s: %w", u.reads.at, f.errno)
		}
	}
	return nil
}

// failed notes a failed read, and returns the delay before the next read.
func (r *reads) failed(errno syscall.Errno) time.Duration {
	r.failures++
	if r.failures < brokenAfter {
		return receiveRetry
	}
	if r.failures == brokenAfter {
		r.log.Error("cannot read UDP queries; check the free memory, and that the sandbox allows recvmmsg",
			"event", "udp-read-failed", "address", r.at, "error", errno)
	}
	r.failure.Store(&readFailure{errno, time.Now()})
	return brokenRetry
}

// recovered notes the first successful read after a failed one.
func (r *reads) recovered() {
	r.failures = 0
	if r.failure.Swap(nil) != nil {
		r.log.Info("reading UDP queries again", "event", "udp-read-recovered", "address", r.at)
	}
}

// receive reads the queued datagrams. If wait is set, it blocks until there is at least one. It can still
// return EAGAIN or EINTR, and the caller then tries again.
//
// A busy socket makes its system calls without telling the scheduler. Otherwise sysmon takes the
// thread's P every 10 ms, and then wakes up 50 times in quick succession.
func (u *udpSocket) receive(fd uintptr, wait bool) (int, syscall.Errno) {
	if !wait || u.got >= busyBatch {
		if n, errno := u.receiveQueued(fd); !wait || errno != unix.EAGAIN {
			return n, errno
		}
	}
	if !u.reads.polls {
		n, _, errno := syscall.Syscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&u.rx)), batchSize, unix.MSG_WAITFORONE, 0, 0)
		// EAGAIN means that the read timed out, or that the socket is non-blocking and another read would spin.
		if errno != unix.EINVAL && errno != unix.EAGAIN {
			return int(n), errno
		}
		u.reads.polls = errno == unix.EINVAL
	}
	if errno := u.waitReadable(fd); errno != 0 {
		return 0, errno
	}
	return u.receiveQueued(fd)
}

// receiveQueued reads the queued datagrams without blocking.
func (u *udpSocket) receiveQueued(fd uintptr) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&u.rx)), batchSize, unix.MSG_DONTWAIT, 0, 0)
	return int(n), errno
}

// waitReadable waits for a datagram or a signal. A blocking read of one datagram would not do, because gVisor
// restarts it after the signal from stopReading.
func (u *udpSocket) waitReadable(fd uintptr) syscall.Errno {
	u.poll[0] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}
	_, _, errno := syscall.Syscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&u.poll)), uintptr(len(u.poll)), 0, 0, 0, 0)
	return errno
}

// receiveFailed counts an error other than EAGAIN and backs off. On an unconnected socket without ICMP error
// reporting, such an error means that the kernel is out of memory, or that a sandbox refuses the call.
func (u *udpSocket) receiveFailed(errno syscall.Errno) {
	if errno == unix.EINTR {
		return
	}
	u.w.count(ReceiveErrors)
	time.Sleep(u.reads.failed(errno))
}
