package server

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Obstacle returns the error with which a start or restart would fail to listen on an address, or nil.
// proto is "udp" or "tcp". A port that geodns holds is no obstacle. Neither is a low port, because the
// service may have capabilities that this process lacks.
func Obstacle(proto string, at netip.AddrPort) error {
	at = unmap(at)
	conn, err := net.ListenUDP(network("udp", at), net.UDPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), 0)))
	if err != nil {
		return ExplainBind(&AddrError{proto, at, err})
	}
	_ = conn.Close()
	if heldByStranger("/proc", proto, at) && !canBind(proto, at) {
		return ExplainBind(&AddrError{proto, at, syscall.EADDRINUSE})
	}
	return nil
}

// canBind settles whether a socket on [::] leaves an IPv4 address free, which /proc does not show.
func canBind(proto string, at netip.AddrPort) bool {
	if proto == "udp" {
		conn, err := net.ListenPacket(network(proto, at), at.String())
		return err == nil && conn.Close() == nil
	}
	l, err := net.Listen(network(proto, at), at.String())
	return err == nil && l.Close() == nil
}

// heldByStranger reports whether a program other than geodns keeps geodns from binding an address.
func heldByStranger(procfs, proto string, at netip.AddrPort) bool {
	sockets := socketsOn(procfs, proto, at)
	if len(sockets) == 0 {
		return false
	}
	ours := ownSockets(procfs)
	stranger := false
	for link, s := range sockets {
		if !ours.include(link, s) {
			stranger = true
		} else if s.local == at {
			return false // geodns has the address now
		}
	}
	return stranger
}

// owned describes the sockets of all geodns processes.
type owned struct {
	links []string // as in /proc/PID/fd
	users []string // those who run a geodns server whose descriptors cannot be read
}

func (o owned) include(link string, s socket) bool {
	return slices.Contains(o.links, link) || slices.Contains(o.users, s.uid)
}

func ownSockets(procfs string) (o owned) {
	if uid := os.Geteuid(); uid != 0 {
		o.users = append(o.users, strconv.Itoa(uid)) // systemd keeps the service's sockets between two starts
	}
	self := statusField(filepath.Join(procfs, "self"), "Name")
	dirs, _ := filepath.Glob(filepath.Join(procfs, "[0-9]*"))
	for _, dir := range dirs {
		if name := statusField(dir, "Name"); name != self && !strings.HasPrefix(name, "geodns") {
			continue
		}
		fds, err := os.ReadDir(filepath.Join(dir, "fd"))
		hidden := err != nil
		for _, fd := range fds {
			link, err := os.Readlink(filepath.Join(dir, "fd", fd.Name()))
			hidden = hidden || os.IsPermission(err)
			o.links = append(o.links, link)
		}
		arguments, _ := os.ReadFile(filepath.Join(dir, "cmdline"))
		if hidden && slices.Contains(strings.Split(string(arguments), "\x00"), "serve") { // not a command, such as root's pull
			o.users = append(o.users, statusField(dir, "Uid"))
		}
	}
	return o
}

// statusField returns the first value of a line in a process's status file (proc_pid_status(5)), or "".
func statusField(dir, name string) string {
	status, _ := os.ReadFile(filepath.Join(dir, "status"))
	for line := range strings.Lines(string(status)) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == name+":" {
			return f[1]
		}
	}
	return ""
}
