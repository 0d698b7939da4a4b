package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"geodns/internal/base/handover"
	"geodns/internal/base/osfile"

	"golang.org/x/sys/unix"
)

const (
	// receiveBuffer is the socket buffer size in octets. It queues about 5,000 queries, including
	// kernel overhead, while a worker is busy.
	receiveBuffer = 4 << 20
	// sendBuffer is large enough for several batches of typical replies.
	sendBuffer = 1 << 20
	// ipv6MinMTU is the minimum IPv6 link MTU in octets (RFC 8200 5).
	ipv6MinMTU = 1280
	// portTries limits the attempts to find a port that is free for both TCP and UDP.
	portTries = 32
)

// AddrError is a failure to listen on an address. It wraps the system call's error, so
// errors.Is(err, syscall.EADDRINUSE) works.
type AddrError struct {
	Network string // "tcp" or "udp"
	Addr    netip.AddrPort
	Err     error
}

func (e *AddrError) Error() string {
	msg := fmt.Sprintf("cannot listen on %s %s: ", e.Network, e.Addr)
	switch {
	case errors.Is(e.Err, unix.EADDRINUSE):
		return msg + "address already in use: stop the program using it, or choose another listen address"
	case errors.Is(e.Err, unix.EADDRNOTAVAIL):
		return msg + "no interface on this machine has this address: add it, or choose another listen address"
	case errors.Is(e.Err, unix.EACCES):
		return msg + "permission denied: ports below 1024 need root or CAP_NET_BIND_SERVICE"
	}
	return msg + e.Err.Error()
}

func (e *AddrError) Unwrap() error { return e.Err }

// binding holds the sockets for one listen address.
type binding struct {
	addr  netip.AddrPort // includes the assigned port
	tcp   *net.TCPListener
	tls   bool  // accepted connections use TLS
	udp   []int // blocking file descriptors
	inUse bool  // the previous process was still reading the UDP sockets
}

func (b *binding) close() {
	if b.tcp != nil {
		_ = b.tcp.Close()
	}
	for _, fd := range b.udp {
		_ = unix.Close(fd)
	}
}

func (b *binding) v4() bool { return b.addr.Addr().Is4() }

func unmap(at netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()) }

// bind opens or inherits a TCP listener and one UDP socket per worker. On error it leaves nothing
// open.
func (s *Server) bind(at netip.AddrPort, workers int) (*binding, error) {
	if !at.IsValid() {
		return nil, errors.New("cannot listen on an empty address")
	}
	for try := 1; ; try++ {
		b, err := s.bindOnce(unmap(at), workers)
		// Retry if the port that the kernel picked for TCP is already in use for UDP.
		if at.Port() != 0 || try == portTries || !errors.Is(err, unix.EADDRINUSE) {
			return b, err
		}
	}
}

// bindOnce binds TCP first because that port is exclusive. With UDP, SO_REUSEPORT would let a
// second server run by the same user silently take half of the queries.
func (s *Server) bindOnce(at netip.AddrPort, workers int) (_ *binding, err error) {
	b := &binding{addr: at}
	defer func() {
		if err != nil {
			b.close()
		}
	}()
	lc := net.ListenConfig{KeepAlive: -1} // idle connections close long before a keepalive is due
	lc.Control = func(_, _ string, c syscall.RawConn) error { return s.allowAwaited(c, at) }
	lc.SetMultipathTCP(false)
	l, err := s.cfg.Inherited.Listener(handover.Name("tcp", at), func() (net.Listener, error) {
		return lc.Listen(context.Background(), network("tcp", at), at.String())
	})
	if err != nil {
		return nil, &AddrError{"tcp", at, err}
	}
	b.tcp = l.(*net.TCPListener)
	reportUnread(b.tcp)
	b.addr = netip.AddrPortFrom(at.Addr(), uint16(b.tcp.Addr().(*net.TCPAddr).Port))
	lc = net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return cmp.Or(s.allowAwaited(c, at), controlUDP(c, at.Addr(), s.log))
	}}
	if workers > 0 {
		b.inherit(s.cfg.Inherited, workers)
	}
	for len(b.udp) < workers && !b.inUse {
		c, err := lc.ListenPacket(context.Background(), network("udp", at), b.addr.String())
		if err != nil {
			return nil, &AddrError{"udp", b.addr, err}
		}
		fd, err := detachFD(c.(*net.UDPConn))
		if err != nil {
			return nil, &AddrError{"udp", b.addr, err}
		}
		b.udp = append(b.udp, fd)
	}
	if b.v4() {
		// Inherited sockets too, since their previous process may have had another payload limit.
		for _, fd := range b.udp {
			s.setFragmenting(fd)
		}
	}
	return b, nil
}

// allowAwaited lets a socket bind an address in Config.Awaited. The option covers IPv6 too.
func (s *Server) allowAwaited(c syscall.RawConn, at netip.AddrPort) error {
	if !slices.Contains(s.cfg.Awaited, at) {
		return nil
	}
	return osfile.Control(c, func(fd int) error { return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_FREEBIND, 1) })
}

// inherit takes up to n UDP sockets from the previous process. During an upgrade it takes all of
// them: the kernel would lose the queries in a closed one, and its program expects a fixed number.
func (b *binding) inherit(from *handover.Sockets, n int) {
	for len(b.udp) < n || from.InUse() {
		fd, ok := from.Take(handover.Name("udp", b.addr))
		if !ok {
			return
		}
		if b.udp, b.inUse = append(b.udp, fd), from.InUse(); !b.inUse {
			_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_REUSEPORT_BPF, 0) // fails if there is no program
			setBuffer(fd, unix.SO_RCVBUFFORCE, unix.SO_RCVBUF, receiveBuffer)            // rmem_max may have been raised
		}
	}
}

// detachFD removes the socket from the runtime's poller. It closes conn and returns a blocking
// descriptor, which the caller owns.
func detachFD(conn *net.UDPConn) (fd int, err error) {
	defer conn.Close()
	err = osfile.WithFD(conn, func(old int) error {
		fd, err = osfile.Dup(old)
		return err
	})
	if err != nil {
		return -1, err
	}
	// O_NONBLOCK belongs to the socket, not to the descriptor.
	if err := unix.SetNonblock(fd, false); err != nil {
		_ = unix.Close(fd)
		return -1, err
	}
	return fd, nil
}

// network restricts "tcp" or "udp" to one address family, so that 0.0.0.0 and [::] can be bound
// separately. Package net then sets IPV6_V6ONLY.
func network(name string, at netip.AddrPort) string {
	if at.Addr().Is4() {
		return name + "4"
	}
	return name + "6"
}

func controlUDP(c syscall.RawConn, ip netip.Addr, log *slog.Logger) error {
	return osfile.Control(c, func(fd int) error {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1); err != nil {
			return fmt.Errorf("SO_REUSEPORT: %w", err)
		}
		// A signal only interrupts a read that has a timeout (signal(7)); see udpSocket.stopReading.
		if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 3600}); err != nil {
			return fmt.Errorf("SO_RCVTIMEO: %w", err)
		}
		setBuffer(fd, unix.SO_RCVBUFFORCE, unix.SO_RCVBUF, receiveBuffer)
		setBuffer(fd, unix.SO_SNDBUFFORCE, unix.SO_SNDBUF, sendBuffer)
		if ip.Is4() {
			return controlUDP4(fd, ip.IsUnspecified())
		}
		return controlUDP6(fd, ip.IsUnspecified(), log)
	})
}

// setBuffer tries to exceed net.core.rmem_max or wmem_max, which needs CAP_NET_ADMIN, and falls
// back to the unprivileged limit. A smaller buffer is not an error.
func setBuffer(fd, force, plain, size int) {
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, force, size) != nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, plain, size)
	}
}

// controlUDP4 makes a wildcard socket request each query's destination address.
func controlUDP4(fd int, wildcard bool) error {
	if !wildcard {
		return nil
	}
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_PKTINFO, 1); err != nil {
		return fmt.Errorf("IP_PKTINFO: %w", err)
	}
	return nil
}

// controlUDP6 is the IPv6 counterpart of controlUDP4 and setFragmenting. Only the sender can fragment in IPv6, so
// replies are fragmented at the minimum MTU to avoid relying on ICMP. This is the Linux equivalent
// of IPV6_USE_MIN_MTU (RFC 3542 11.1).
func controlUDP6(fd int, wildcard bool, log *slog.Logger) error {
	err := unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_OMIT)
	if err == nil {
		err = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MTU, ipv6MinMTU)
	}
	if err != nil {
		log.Warn("cannot set the MTU of the UDP socket; large IPv6 responses may be lost if ICMP is blocked",
			"event", "mtu-set-failed", "error", err)
	}
	if !wildcard {
		return nil
	}
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1); err != nil {
		return fmt.Errorf("IPV6_RECVPKTINFO: %w", err)
	}
	// Without this the kernel won't reply from a prefix that is routed locally (ip -6 route add
	// local) but not assigned to an interface. IPv4 only needs the route.
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_FREEBIND, 1); err != nil {
		return fmt.Errorf("IPV6_FREEBIND: %w", err)
	}
	return nil
}
