package server

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// WhoHolds returns a comma-separated list of the processes that use a port, such as "named (pid
// 812)". If a process can't be inspected, it names the user instead. It returns "" if no socket is
// found. proto is "udp" or "tcp".
func WhoHolds(proto string, addr netip.AddrPort) string {
	return holdersIn("/proc", proto, addr)
}

func holdersIn(procfs, proto string, addr netip.AddrPort) string {
	sockets := socketsOn(procfs, proto, addr)
	if len(sockets) == 0 {
		return ""
	}
	names := processesWith(procfs, sockets)
	if len(names) > 0 {
		return strings.Join(names, ", ")
	}
	var users []string
	for _, s := range sockets {
		users = append(users, s.uid)
	}
	slices.Sort(users)
	return "a process owned by user " + strings.Join(slices.Compact(users), ", ") + " (run as root to identify the process)"
}

// socketsOn returns the sockets that prevent binding addr, keyed by the symlink target in /proc/PID/fd.
func socketsOn(procfs, proto string, addr netip.AddrPort) map[string]socket {
	sockets := map[string]socket{}
	for _, table := range []string{proto, proto + "6"} {
		f, err := os.Open(filepath.Join(procfs, "self", "net", table))
		if err != nil {
			continue // IPv6 may be disabled
		}
		for _, s := range readSockets(f, proto == "tcp") {
			if s.holds(addr) {
				sockets["socket:["+s.inode+"]"] = s
			}
		}
		f.Close()
	}
	return sockets
}

// socket is a line of /proc/net/{udp,udp6,tcp,tcp6} (proc_pid_net(5)).
type socket struct {
	local netip.AddrPort
	uid   string
	inode string
}

// holds reports whether s prevents binding addr: the ports match, and the addresses match or one is
// a wildcard. A socket on [::] is assumed to cover IPv4 too, because /proc/net does not show
// IPV6_V6ONLY.
func (s socket) holds(addr netip.AddrPort) bool {
	if s.local.Port() != addr.Port() {
		return false
	}
	held, asked := s.local.Addr(), addr.Addr()
	if held.Unmap() == asked.Unmap() || held == netip.IPv6Unspecified() {
		return true
	}
	return held.Unmap().Is4() == asked.Is4() && (held.Unmap().IsUnspecified() || asked.IsUnspecified())
}

// listening is the value of TCP_LISTEN in /proc/net/tcp.
const listening = "0A"

// readSockets parses a socket table, skipping malformed lines.
func readSockets(r io.Reader, onlyListening bool) []socket {
	var out []socket
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		f := strings.Fields(lines.Text())
		if len(f) < 10 || (onlyListening && f[3] != listening) {
			continue
		}
		if local, ok := parseLocal(f[1]); ok {
			out = append(out, socket{local: local, uid: f[7], inode: f[9]})
		}
	}
	return out
}

// parseLocal parses an address such as "0100007F:14E9". The IP consists of 32-bit words in host
// byte order, and the port is in network byte order.
func parseLocal(s string) (netip.AddrPort, bool) {
	host, port, _ := strings.Cut(s, ":")
	raw, err := hex.DecodeString(host)
	if err != nil || len(raw)%4 != 0 {
		return netip.AddrPort{}, false
	}
	for i := 0; i < len(raw); i += 4 {
		binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
	}
	addr, ok := netip.AddrFromSlice(raw)
	n, err := strconv.ParseUint(port, 16, 16)
	return netip.AddrPortFrom(addr, uint16(n)), ok && err == nil
}

// processesWith returns the processes that have one of the sockets open, sorted by PID.
func processesWith(procfs string, sockets map[string]socket) []string {
	entries, err := os.ReadDir(procfs)
	if err != nil {
		return nil
	}
	var pids []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && hasSocket(filepath.Join(procfs, e.Name(), "fd"), sockets) {
			pids = append(pids, pid)
		}
	}
	// The server itself may use the port on another address, so name it only if no other process
	// matches.
	if others := slices.DeleteFunc(slices.Clone(pids), func(pid int) bool { return pid == os.Getpid() }); len(others) > 0 {
		pids = others
	}
	slices.Sort(pids)
	names := make([]string, len(pids))
	for i, pid := range pids {
		names[i] = processName(procfs, pid)
	}
	return names
}

// hasSocket searches a process's open files, skipping any that are unreadable or already closed.
func hasSocket(dir string, sockets map[string]socket) bool {
	fds, _ := os.ReadDir(dir)
	return slices.ContainsFunc(fds, func(fd os.DirEntry) bool {
		link, _ := os.Readlink(filepath.Join(dir, fd.Name()))
		_, ok := sockets[link]
		return ok
	})
}

func processName(procfs string, pid int) string {
	comm, err := os.ReadFile(filepath.Join(procfs, strconv.Itoa(pid), "comm"))
	name := strings.TrimSpace(string(comm))
	if err != nil || name == "" {
		return fmt.Sprintf("pid %d", pid)
	}
	return fmt.Sprintf("%s (pid %d)", name, pid)
}
