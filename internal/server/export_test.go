package server

import (
	"context"
	"net/netip"
	"time"

	"geodns/internal/dns/wire"
)

// CloseLog waits until the query log is complete.
func CloseLog(s *Server) { s.queryLog.Close(context.Background()) }

// Responder returns the responses to a request. They are valid until the next call.
type Responder func(req []byte, from netip.Addr, udp bool, now time.Time) [][]byte

// NewResponder runs workers without their sockets, and without their recovery from panics.
func NewResponder(s *Server) Responder {
	overUDP, overTCP := s.pool.get(), s.pool.get()
	datagram := make([]byte, 0, s.cfg.Limits.UDPPayload)
	return func(req []byte, from netip.Addr, udp bool, now time.Time) (list [][]byte) {
		w, out := overUDP, datagram
		if !udp {
			w, out = overTCP, overTCP.out[:0:maxMessage]
			w.pad = len(req) % 2 * padBlock // as over TLS
		}
		if w.now != now.UnixNano() {
			w.publish()
			w.beginBatch(now)
		}
		if res := w.respond(req, addrOf(netip.AddrPortFrom(from, 1053)), udp, out); len(res) > 0 {
			list = append(list, res)
		}
		if x := w.takeDeferred(); x != nil {
			x.TCP, x.send = !udp, func(msg []byte) error {
				if udp && len(msg) > wire.UDPLimit(x.Query, cap(out)) {
					return errTooLong // as in replyLater
				}
				list = append(list, append([]byte(nil), msg...))
				return nil
			}
			s.cfg.Exchanges.Answer(x)
		}
		return list
	}
}
