package server

import (
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"geodns/tests/harness"
)

// refuseWaitForOne makes recvmmsg with MSG_WAITFORONE fail in the calling thread, as it does under gVisor.
func refuseWaitForOne() error {
	runtime.LockOSThread() // a filter cannot be removed, so the thread must end with its goroutine
	// These are offsets in struct seccomp_data; see seccomp(2).
	const callNumber, fourthArgument = 0, 40
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: callNumber},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_RECVMMSG, Jf: 3},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: fourthArgument},
		{Code: unix.BPF_JMP | unix.BPF_JSET, K: unix.MSG_WAITFORONE, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EINVAL)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return nil
}

// awaitPoll waits until a socket's thread sleeps in poll, and so does not spin.
func awaitPoll(t *testing.T, s *Server) {
	t.Helper()
	eventually(t, s, "the socket to wait in poll", func(Counters) bool {
		stacks := make([]byte, 1<<20)
		return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "waitReadable")
	})
}

// Regression: under gVisor, no query over UDP was answered. TestGVisor in tests runs the real sandbox.
func TestUDPWithoutWaitForOne(t *testing.T) {
	for _, at := range []string{"127.0.0.1:0", "0.0.0.0:0"} {
		refuse := sync.OnceFunc(func() {
			if err := refuseWaitForOne(); err != nil {
				t.Errorf("cannot install the seccomp filter: %v", err)
			}
		})
		s := start(t, Config{Listen: listen(at), Workers: 1}, func(req []byte, from addr, udp bool, out []byte) []byte {
			refuse() // the hook runs in the socket's thread
			return echo(req, from, udp, out)
		})
		for id := range uint16(3) {
			askUDP(t, loopback(s.Addrs()[0]), query(id))
		}
		awaitPoll(t, s)
		if n := s.Counters()[ReceiveErrors]; n != 0 {
			t.Errorf("%s: counted %d receive errors, want none", at, n)
		}
	}
}

// Another process that shares a socket can make it non-blocking.
func TestNonBlockingUDPSocketWaits(t *testing.T) {
	s := start(t, Config{Listen: listen("127.0.0.1:0"), Workers: 1}, nil)
	if err := unix.SetNonblock(s.udp[0].fd, true); err != nil {
		t.Fatal(err)
	}
	askUDP(t, s.Addrs()[0], query(1))
	awaitPoll(t, s)
	askUDP(t, s.Addrs()[0], query(2))
}

// Regression: a socket whose reads all failed was only visible in a counter.
func TestFailingUDPReadsAreReported(t *testing.T) {
	var log harness.Output
	s := start(t, Config{Listen: listen("127.0.0.1:0"), Workers: 1, Log: slog.New(slog.NewTextHandler(&log, nil))}, nil)
	at, fd := s.Addrs()[0], s.udp[0].fd
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	socket, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	check(err)
	defer unix.Close(socket)
	file, err := os.Open(os.DevNull)
	check(err)
	defer file.Close()
	client, err := net.Dial("udp", at.String())
	check(err)
	defer client.Close()

	check(unix.Dup3(int(file.Fd()), fd, unix.O_CLOEXEC))
	_, err = client.Write(query(1)) // ends the read that still has the socket
	check(err)
	want := "cannot read UDP queries on " + at.String() + ": socket operation on non-socket"
	eventually(t, s, "the error "+want, func(Counters) bool {
		err := s.ReadErr()
		return err != nil && err.Error() == want
	})

	check(unix.Dup3(socket, fd, unix.O_CLOEXEC))
	askUDP(t, at, query(2))
	if err := s.ReadErr(); err != nil {
		t.Errorf("after a query was answered, ReadErr() = %v, want nil", err)
	}
	for _, event := range []string{"udp-read-failed", "udp-read-recovered"} {
		if n := strings.Count(log.String(), event); n != 1 {
			t.Errorf("logged %s %d times, want once:\n%s", event, n, log.String())
		}
	}
}

// An idle socket that works again has no successful read. It must still become ready, or no query would be routed to it.
func TestOldReadFailureExpires(t *testing.T) {
	u := &udpSocket{}
	u.reads.failure.Store(&readFailure{errno: unix.ENOMEM, at: longAgo})
	if err := (&Server{udp: []*udpSocket{u}}).ReadErr(); err != nil {
		t.Errorf("long after the last failure, ReadErr() = %v, want nil", err)
	}
}
