//go:build linux

package handover

import (
	"errors"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// firstFD is the first inherited descriptor after the standard streams.
	firstFD = 3
	// storedPrefix marks our descriptors. Those of a socket unit would lack the options we need.
	storedPrefix = "geodns-"
	// systemdWait is how long systemd may take to accept a message.
	systemdWait = 2 * time.Second
)

// UnderSystemd reports whether a service manager expects notifications.
func UnderSystemd() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

// Store puts the sockets in systemd's file descriptor store, where they survive a restart.
func (s *Sockets) Store() error {
	for _, c := range s.list {
		// Names can't contain colons.
		if err := notify("FDSTORE=1\nFDPOLL=0\nFDNAME="+storedPrefix+url.QueryEscape(c.name), c.fd); err != nil {
			return err
		}
	}
	return s.err
}

// Stored returns the sockets that the previous process stored (sd_listen_fds(3)). It removes them
// from the store, so that closing one frees its address.
func Stored() *Sockets {
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil
	}
	s := &Sockets{}
	var err error
	for i, stored := range strings.Split(os.Getenv("LISTEN_FDNAMES"), ":") {
		if escaped, ours := strings.CutPrefix(stored, storedPrefix); ours {
			name, _ := url.QueryUnescape(escaped)
			unix.CloseOnExec(firstFD + i)
			s.list = append(s.list, socket{name, firstFD + i})
			if err == nil {
				err = notify("FDSTOREREMOVE=1\nFDNAME=" + stored)
			}
		}
	}
	if err == nil {
		_ = barrier() // the readiness notification logs any problem with systemd
	}
	return s
}

// barrier waits until systemd has handled all earlier messages (sd_notify_barrier(3)).
func barrier() error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	if err := errors.Join(notify("BARRIER=1", int(w.Fd())), w.Close()); err != nil {
		return err
	}
	_ = r.SetReadDeadline(time.Now().Add(systemdWait))
	_, _ = r.Read(make([]byte, 1)) // returns when systemd closes its end
	return nil
}

// notify implements sd_pid_notify_with_fds(3), which go-systemd lacks.
func notify(text string, fds ...int) error {
	c, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(c)
	_ = unix.SetsockoptTimeval(c, unix.SOL_SOCKET, unix.SO_SNDTIMEO, new(unix.NsecToTimeval(int64(systemdWait))))
	for {
		err := unix.Sendmsg(c, []byte(text), unix.UnixRights(fds...), &unix.SockaddrUnix{Name: os.Getenv("NOTIFY_SOCKET")}, 0)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
