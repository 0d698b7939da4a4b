package server

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/dns/wire"
	"geodns/internal/server/verified"
)

// verifiedName names the map of verified clients during an upgrade. It must change if the map's
// layout or hash does.
const verifiedName = "verified 1"

// bindAll binds the listen addresses, or takes over their sockets. With Config.PreferVerified, each
// gets a second set of UDP sockets for verified clients, so that a flood from forged addresses
// fills only the first set.
func (s *Server) bindAll() error {
	if inherited := s.cfg.Inherited; !inherited.InUse() {
		var wanted []string
		for _, at := range slices.Concat(s.cfg.Listen, s.cfg.ListenTLS) {
			wanted = append(wanted, handover.Name("tcp", unmap(at)), handover.Name("udp", unmap(at)))
		}
		inherited.CloseExcept(wanted...)
	}
	var unavailable error
	sets := 1
	if s.cfg.PreferVerified {
		if s.defences.verified, unavailable = s.shareVerified(); unavailable == nil {
			sets = 2
		}
	}
	if s.defences.verified == nil {
		s.defences.verified = verified.New()
	}
	for _, at := range s.cfg.Listen {
		b, err := s.bind(at, sets*s.cfg.Workers)
		if err != nil && slices.Contains(s.cfg.Awaited, at) && len(s.cfg.Listen) > len(s.cfg.Awaited) {
			continue // for example, the kernel has no IPv6
		}
		if err != nil {
			return err
		}
		s.sockets = append(s.sockets, b)
		s.addrs = append(s.addrs, b.addr)
		s.udpSockets = s.udpSockets + len(b.udp)
		if sets == 2 && !b.inUse {
			// Without the program, the kernel spreads all clients over both sets.
			unavailable = cmp.Or(unavailable, s.defences.verified.Attach(b.udp[0], b.v4(), s.cfg.Workers))
		}
		if len(b.udp) != sets*s.cfg.Workers {
			s.log.Warn("restart required: an upgrade cannot change the number of workers",
				"event", "restart-required", "keys", "workers", "address", b.addr)
		}
	}
	if unavailable != nil {
		s.log.Info("verified clients will not get priority during a flood", "event", "priority-unavailable", "error", unavailable)
	}
	return nil
}

// shareVerified returns a set of verified clients that the kernel can read. An upgrade keeps the map and its
// programs, because CAP_BPF has been dropped by then.
func (s *Server) shareVerified() (*verified.Set, error) {
	if !s.cfg.Inherited.InUse() {
		return verified.NewShared()
	}
	if fd, ok := s.cfg.Inherited.Take(verifiedName); ok {
		return verified.Adopt(fd)
	}
	return nil, errors.New("the old process had no BPF map; restart with CAP_BPF")
}

// Export adds the sockets to a list for the next process. The server must still be running.
func (s *Server) Export(to *handover.Sockets) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.sockets {
		to.AddListener(handover.Name("tcp", b.addr), b.tcp)
		for _, fd := range b.udp {
			to.Add(handover.Name("udp", b.addr), fd)
		}
	}
	if fd, ok := s.defences.verified.FD(); ok {
		to.Add(verifiedName, fd)
	}
}

// AnswerRelayed answers a request that the previous process received, as if it had arrived here.
func (s *Server) AnswerRelayed(r handover.Request, send func([]byte) error) {
	w := s.pool.get()
	defer s.pool.put(w)
	defer func() {
		if cause := recover(); cause != nil {
			w.panicked(cause, r.Msg)
		}
	}()
	w.beginBatch(time.Now())
	w.idle = 0
	w.pad = 0
	w.replaced = s.replaced.Load()
	if res := w.answer(r.Msg, addrOf(r.From), !r.TCP, w.out[:0:maxMessage]); len(res) > 0 {
		_ = send(res)
	} else if x := w.takeDeferred(); x != nil {
		x.TCP, x.send = r.TCP, func(msg []byte) error {
			if !r.TCP && len(msg) > wire.UDPLimit(x.Query, s.cfg.Limits.UDPPayload) {
				return errTooLong
			}
			return send(msg)
		}
		s.cfg.Exchanges.Answer(x)
	}
}
