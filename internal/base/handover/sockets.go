// Package handover owns the passing of open sockets from one server process to the next: directly
// during an upgrade, or through systemd during a restart.
//
// Invariant: some process holds each socket at all times, so the queries in its buffer are never
// lost.
package handover

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"geodns/internal/base/osfile"
)

// Sockets owns a list of named file descriptors. Names may repeat, and must stay the same between
// releases. A nil *Sockets is empty.
type Sockets struct {
	list  []socket
	inUse bool
	err   error // set if a socket could not be added
}

type socket struct {
	name string
	fd   int
}

// Name returns the name of a socket, such as "udp 192.0.2.1:53".
func Name(kind string, address any) string { return fmt.Sprintf("%s %v", kind, address) }

// InUse reports whether the previous process is still answering on the sockets.
func (s *Sockets) InUse() bool { return s != nil && s.inUse }

// Add adds a duplicate of fd. An error is reported when the sockets are passed on.
func (s *Sockets) Add(name string, fd int) {
	fd, err := osfile.Dup(fd)
	if err != nil {
		s.err = fmt.Errorf("cannot duplicate the socket for %s: %w", name, err)
		return
	}
	s.list = append(s.list, socket{name, fd})
}

// AddListener adds a duplicate of a TCP or Unix listener.
func (s *Sockets) AddListener(name string, l net.Listener) { s.AddConn(name, l.(syscall.Conn)) }

// AddConn adds a duplicate of a socket.
func (s *Sockets) AddConn(name string, c syscall.Conn) {
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { s.Add(name, int(fd)) })
	}
	s.err = errors.Join(s.err, err)
}

// Take removes one descriptor, which the caller must close.
func (s *Sockets) Take(name string) (fd int, ok bool) {
	if s == nil {
		return -1, false
	}
	i := slices.IndexFunc(s.list, func(c socket) bool { return c.name == name })
	if i < 0 {
		return -1, false
	}
	fd = s.list[i].fd
	s.list = slices.Delete(s.list, i, i+1)
	return fd, true
}

// Listener takes the named listener, or calls listen if it is not in the list.
func (s *Sockets) Listener(name string, listen func() (net.Listener, error)) (net.Listener, error) {
	fd, ok := s.Take(name)
	if !ok {
		return listen()
	}
	f := os.NewFile(uintptr(fd), name)
	defer f.Close()
	return net.FileListener(f)
}

// UDP takes the named UDP socket, or binds a new one if it is not in the list.
func (s *Sockets) UDP(name string, at netip.AddrPort) (*net.UDPConn, error) {
	fd, ok := s.Take(name)
	if !ok {
		return net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	}
	f := os.NewFile(uintptr(fd), name)
	defer f.Close()
	c, err := net.FilePacketConn(f)
	if err != nil {
		return nil, err
	}
	return c.(*net.UDPConn), nil
}

// CloseExcept closes all sockets but the named ones, because they could prevent binding a new address.
func (s *Sockets) CloseExcept(names ...string) {
	if s == nil {
		return
	}
	s.list = slices.DeleteFunc(s.list, func(c socket) bool {
		if slices.Contains(names, c.name) {
			return false
		}
		_ = osfile.Close(c.fd)
		return true
	})
}

// Close closes the sockets that were not taken.
func (s *Sockets) Close() { s.CloseExcept() }
