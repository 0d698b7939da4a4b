package server

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/base/lasting"
	"geodns/internal/base/lists"
	"geodns/internal/server/xdp"
)

const (
	// xdpFollow is how often changes to the machine's addresses and an interface's MTU are picked up.
	xdpFollow = time.Second
	// xdpSettle lets the packets arrive that were in flight when diverting stopped.
	xdpSettle = 20 * time.Millisecond
)

// XDPStatus describes one interface of Config.XDP.
type XDPStatus struct {
	Interface string
	// Mode is "native" or "generic". It is empty while the UDP sockets serve the interface.
	Mode     string
	ZeroCopy bool
	Queues   int
	// Problem explains why AF_XDP is not in use, and gives a remedy.
	Problem string
}

// xdpInterface serves one network interface over AF_XDP. The UDP sockets get whatever it leaves to the
// kernel, so they take over whenever it is not running.
type xdpInterface struct {
	s      *Server
	name   string
	device *xdp.Device // nil if AF_XDP is unavailable
	queues []*xdpQueue

	status   atomic.Pointer[XDPStatus]
	mtu      atomic.Int64
	diverted []netip.AddrPort
	fault    lasting.Fault

	quit     chan struct{}
	quitOnce sync.Once
	draining atomic.Bool
	running  sync.WaitGroup
}

// openXDP prepares the interfaces, or takes them over. A failure is only reported.
func (s *Server) openXDP() {
	inherited, inheritErr := xdp.Inherit(s.cfg.Inherited)
	for _, name := range s.cfg.XDP {
		x := &xdpInterface{s: s, name: name, quit: make(chan struct{})}
		x.status.Store(&XDPStatus{Interface: name})
		s.xdp = append(s.xdp, x)
		err := inheritErr
		if nic, _ := net.InterfaceByName(name); nic != nil && inherited[nic.Index] != nil {
			x.device = inherited[nic.Index]
			delete(inherited, nic.Index)
		} else if err == nil {
			x.device, err = xdp.Open(name)
		}
		if err != nil {
			x.fail(err)
			continue
		}
		for _, q := range x.device.Queues {
			x.queues = append(x.queues, newXDPQueue(x, q))
		}
		s.udpSockets += len(x.queues)
	}
	for _, unused := range inherited {
		unused.Close()
	}
}

// fail reports why the sockets serve the interface, and logs each new kind of reason.
func (x *xdpInterface) fail(why error) {
	x.status.Store(&XDPStatus{Interface: x.name, Problem: why.Error()})
	if x.fault.Update(lasting.KindOf(why)) == lasting.Began {
		x.s.log.Warn("cannot use AF_XDP: serving by UDP sockets", "event", "xdp-unavailable", "interface", x.name, "error", why)
	}
}

// serveXDP starts the interfaces. The UDP sockets must be served already.
func (s *Server) serveXDP() {
	for _, x := range s.xdp {
		if x.device != nil {
			x.running.Add(1)
			s.loop(x.serve)
		}
	}
}

// serve answers queries until quit is closed, and then those that are still in the rings.
func (x *xdpInterface) serve() {
	defer x.running.Done()
	defer x.device.Close()
	// A previous process may still use the rings, and may hang. The sockets serve until it is done.
	_ = x.device.Divert(nil)
	for !x.device.Acquire() {
		if !x.sleep(5 * time.Millisecond) {
			return
		}
	}
	defer x.device.Release()
	var queues sync.WaitGroup
	sockets := x.s.udpSnapshot()
	x.mtu.Store(ipv6MinMTU)
	for _, q := range x.queues {
		q.sockets = sockets
		queues.Go(q.serve)
	}
	for running := true; running; running = x.sleep(xdpFollow) {
		if err := x.follow(); err != nil {
			x.diverted, _ = nil, x.device.Divert(nil)
			x.fail(err)
		}
	}
	_ = x.device.Divert(nil)
	time.Sleep(xdpSettle)
	x.draining.Store(true)
	queues.Wait()
}

// sleep returns false if it was interrupted by quit.
func (x *xdpInterface) sleep(d time.Duration) bool {
	select {
	case <-x.quit:
		return false
	case <-time.After(d):
		return true
	}
}

// follow diverts the addresses that are served now.
func (x *xdpInterface) follow() error {
	mtu, err := x.device.MTU()
	if err != nil {
		return err
	}
	x.mtu.Store(int64(mtu))
	if err := x.device.Bypassed(); err != nil {
		return err
	}
	served, err := expandWildcards(x.s.addrs)
	if err != nil {
		return err
	}
	if served = slices.DeleteFunc(served, func(at netip.AddrPort) bool { return !x.device.Accepts(at.Addr()) }); len(served) == 0 {
		return errors.New("every listen address is loopback or link-local; add an address that clients query")
	}
	if slices.Equal(served, x.diverted) {
		return nil
	}
	if err := x.device.Divert(served); err != nil {
		return fmt.Errorf("cannot update the served addresses, which needs Linux 5.19: %w", err)
	}
	x.diverted = served
	x.fault.Update(lasting.None) // xdp-started marks the end
	status := &XDPStatus{Interface: x.name, Mode: "generic", ZeroCopy: x.device.ZeroCopy(), Queues: len(x.queues)}
	if x.device.Native() {
		status.Mode = "native"
	}
	if x.status.Swap(status).Mode == "" {
		x.s.log.Info("serving by AF_XDP", "event", "xdp-started", "interface", x.name, "mode", status.Mode,
			"zero_copy", status.ZeroCopy, "queues", status.Queues)
	}
	return nil
}

// expandWildcards replaces 0.0.0.0 and :: with the machine's addresses. Matching by port alone would
// also capture the queries that the machine only forwards.
func expandWildcards(listen []netip.AddrPort) (served []netip.AddrPort, _ error) {
	for _, at := range listen {
		if !at.Addr().IsUnspecified() {
			served = append(served, at)
			continue
		}
		own, err := net.InterfaceAddrs()
		if err != nil {
			return nil, fmt.Errorf("cannot list the machine's addresses: %w", err)
		}
		for _, a := range own {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is4() == at.Addr().Is4() {
				served = append(served, netip.AddrPortFrom(p.Addr(), at.Port()))
			}
		}
	}
	return served, nil
}

// udpSnapshot returns one UDP socket for each listen address.
func (s *Server) udpSnapshot() map[netip.AddrPort]*udpSocket {
	s.mu.Lock()
	defer s.mu.Unlock()
	sockets := map[netip.AddrPort]*udpSocket{}
	for _, b := range s.sockets {
		for _, u := range s.udp {
			if slices.Contains(b.udp, u.fd) {
				sockets[b.addr] = u
			}
		}
	}
	return sockets
}

// stopXDP returns when all queries go to the UDP sockets again, and the rings are free.
func (s *Server) stopXDP() {
	for _, x := range s.xdp {
		x.quitOnce.Do(func() { close(x.quit) })
	}
	for _, x := range s.xdp {
		x.running.Wait()
	}
}

// closeXDP frees the interfaces of a server that never started.
func (s *Server) closeXDP() {
	for _, x := range s.xdp {
		if x.device != nil {
			x.device.Close()
		}
	}
}

// ExportXDP is like Export, for AF_XDP. It is only for upgrades: a restart must detach the program.
func (s *Server) ExportXDP(to *handover.Sockets) {
	for _, x := range s.xdp {
		if x.device != nil {
			x.device.Export(to)
		}
	}
}

// XDP returns the state of the interfaces in Config.XDP.
func (s *Server) XDP() []XDPStatus {
	return lists.Map(s.xdp, func(x *xdpInterface) XDPStatus { return *x.status.Load() })
}

func (s *Server) readXDP(sum *Counters) {
	for _, x := range s.xdp {
		for _, q := range x.queues {
			q.w.read(sum)
		}
	}
}
