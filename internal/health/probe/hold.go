package probe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"geodns/internal/base/limit"
)

// maxUnsolicited is how many unsolicited bytes a persistent connection may receive. It allows for a
// disconnect warning or HTTP/2 control frames.
const maxUnsolicited = 64 << 10

// holdShare limits persistent connections to a quarter of the open file limit.
const holdShare = 4

// Holder watches the connections held open between probes, using a single goroutine and epoll
// instance.
type Holder struct {
	epoll, wake int
	done        chan struct{}
	buf         [4096]byte // scratch buffer; used only by the watch goroutine

	mu     sync.Mutex
	held   map[heldKey]*Held
	most   int
	next   int32
	closed bool
}

// heldKey identifies a connection in epoll events. The generation prevents a pending event from
// being attributed to a new connection that reuses the descriptor.
type heldKey struct{ fd, generation int32 }

// Held is a persistent connection that stays open between probes.
type Held struct {
	h           *Holder
	key         heldKey
	died        func(reason string)
	logout      []byte
	unsolicited int
}

// NewHolder returns an empty Holder. Call Close to stop it.
func NewHolder() (*Holder, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	wake, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err == nil {
		err = unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, wake, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(wake)})
	}
	if err != nil {
		unix.Close(epoll)
		if wake >= 0 {
			unix.Close(wake)
		}
		return nil, os.NewSyscallError("eventfd", err)
	}
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		files.Cur = 1024 // the lowest common default
	}
	h := &Holder{
		epoll: epoll, wake: wake, done: make(chan struct{}), held: map[heldKey]*Held{}, most: int(min(files.Cur, 1<<30) / holdShare),
	}
	go h.watch()
	return h, nil
}

// Hold is like Probe, but keeps the connection open on success. It calls died once if the peer
// closes or resets the connection or sends too much data. died runs on the goroutine that watches
// all connections, possibly before Hold returns, and must not block.
//
// The Held is nil if the probe failed, the check doesn't use TCP, the server closes connections, or
// the limit is reached. If a successful connection is not held, Result.Reason explains why.
func (h *Holder) Hold(ctx context.Context, t Target, died func(reason string)) (*Held, Result) {
	r := begin(ctx, t, t.Check.Type.Knows("hold"))
	defer r.close()
	res := r.do()
	if !res.OK || !r.hold {
		return nil, res
	}
	held, err := h.take(r, died)
	if err != nil {
		res.Reason = clean(res.Reason + "; connection not kept open: " + err.Error())
	}
	return held, res
}

// take takes over the connection of a successful probe and starts watching it.
func (h *Holder) take(r *attempt, died func(string)) (*Held, error) {
	c := r.connection()
	if r.noHoldReason != "" || c == nil {
		return nil, errors.New(r.noHoldReason)
	}
	// Close the original descriptor first, because a protocol library may still be reading from it.
	c.Close()
	fd, logout := c.take()
	if fd < 0 {
		return nil, errors.New("the connection is closed")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		unix.Close(fd)
		return nil, errors.New("the server is stopping")
	}
	if len(h.held) >= h.most {
		r.t.Reached.Add(limit.ProbesHeld)
		unix.Close(fd)
		return nil, fmt.Errorf("reached the limit of %d persistent connections (a quarter of the open file limit)", h.most)
	}
	h.next++
	held := &Held{h: h, key: heldKey{int32(fd), h.next}, died: died, logout: slices.Clip(logout)}
	ev := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP, Fd: held.key.fd, Pad: held.key.generation}
	if err := unix.EpollCtl(h.epoll, unix.EPOLL_CTL_ADD, fd, &ev); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("epoll_ctl", err)
	}
	h.held[held.key] = held
	return held, nil
}

// Close sends the protocol's logout message and closes the connection. died is not called
// afterwards, although a call may be in progress. Closing a nil or closed Held does nothing.
func (c *Held) Close() {
	if c == nil {
		return
	}
	c.h.mu.Lock()
	defer c.h.mu.Unlock()
	if c.h.held[c.key] != c {
		return
	}
	c.sendLogout()
	c.h.drop(c)
}

// sendLogout sends the logout message without blocking. It ignores errors because the connection is
// about to be closed.
func (c *Held) sendLogout() {
	if len(c.logout) > 0 {
		_ = unix.Send(int(c.key.fd), c.logout, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
	}
}

// drop removes and closes a connection. h.mu must be held.
func (h *Holder) drop(c *Held) {
	delete(h.held, c.key)
	// This is the last descriptor, so closing it also removes the socket from epoll.
	unix.Close(int(c.key.fd))
}

// Close closes all connections and waits for the watcher to exit.
func (h *Holder) Close() {
	h.mu.Lock()
	if h.closed {
		h.mu.Unlock()
		return
	}
	h.closed = true
	for _, c := range h.held {
		c.sendLogout()
		h.drop(c)
	}
	h.mu.Unlock()
	// An eventfd requires an 8-byte write.
	_, _ = unix.Write(h.wake, []byte{1, 0, 0, 0, 0, 0, 0, 0})
	<-h.done
	unix.Close(h.epoll)
	unix.Close(h.wake)
}

func (h *Holder) watch() {
	defer close(h.done)
	events := make([]unix.EpollEvent, 256)
	for {
		n, err := unix.EpollWait(h.epoll, events, -1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return
		}
		for i := range max(n, 0) {
			if events[i].Fd == int32(h.wake) {
				return
			}
			h.event(&events[i])
		}
	}
}

func (h *Holder) event(ev *unix.EpollEvent) {
	h.mu.Lock()
	c := h.held[heldKey{ev.Fd, ev.Pad}]
	if c == nil {
		h.mu.Unlock()
		return
	}
	reason := h.dead(c, ev.Events)
	if reason != "" {
		h.drop(c)
	}
	h.mu.Unlock()
	if reason != "" {
		c.died(reason)
	}
}

// dead returns why a connection is dead, or "" if it is alive.
func (h *Holder) dead(c *Held, events uint32) string {
	fd := int(c.key.fd)
	switch {
	case events&unix.EPOLLERR != 0:
		errno, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
		if err == nil && errno != 0 && syscall.Errno(errno) != unix.ECONNRESET {
			return clean("the persistent connection failed: " + syscall.Errno(errno).Error())
		}
		return "the persistent connection was reset"
	case events&(unix.EPOLLRDHUP|unix.EPOLLHUP) != 0:
		return "the persistent connection was closed"
	}
	n, err := unix.Read(fd, h.buf[:])
	switch {
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
		return ""
	case err != nil:
		return "the persistent connection was reset"
	case n == 0:
		return "the persistent connection was closed"
	}
	if c.unsolicited += n; c.unsolicited > maxUnsolicited {
		return fmt.Sprintf("received more than %d KiB of unsolicited data on the persistent connection", maxUnsolicited>>10)
	}
	return ""
}
