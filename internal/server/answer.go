package server

import (
	"sync/atomic"
	"time"

	"geodns/internal/resolver"
	"geodns/internal/tsig"
	"geodns/internal/wire"
	"geodns/internal/world"
)

// answerer holds a worker's parsing and encoding state, which is reused across queries.
type answerer struct {
	live       *world.Holder
	query      wire.Query
	resolver   resolver.Resolver
	reply      *wire.Reply
	encoder    wire.Encoder
	response   wire.Response
	identity   *resolver.Identity
	udpPayload int
	keys       *atomic.Pointer[tsig.Keyring] // shared with the server; holds nil if there are no keys

	samples *sampleRing
	second  int64
	steered uint32 // answers within second: see sample
}

func newAnswerer(s *Server) *answerer {
	return &answerer{
		live:       s.cfg.Live,
		resolver:   resolver.Resolver{Lane: int(s.lanes.Add(1))},
		reply:      wire.NewReply(),
		response:   wire.Response{UDPSize: uint16(s.cfg.Limits.UDPPayload), NSID: s.cfg.Identity.NSID},
		identity:   &s.chaos,
		udpPayload: s.cfg.Limits.UDPPayload,
		keys:       &s.keys,
		samples:    &s.samples,
	}
}

// answer handles one request and appends the reply to out[:0]. If the result is empty, nothing is
// sent. cap(out) must be the transport's maximum reply size. answer doesn't retain req or out, and
// allocates only for requests with a TSIG.
func (w *worker) answer(req []byte, from addr, udp bool, out []byte) []byte {
	a := w.answers
	q := &a.query
	verdict := q.Parse(req, !udp)
	if verdict == wire.Drop {
		return nil
	}
	w.countQuestion(q)
	if q.TSIG != 0 {
		return w.answerSigned(req, verdict, from, udp, out)
	}
	switch {
	case verdict == wire.Reject:
		w.rejected()
	case w.exchanges && isExchange(q):
		w.deferExchange(req, from, nil)
		return nil
	default:
		asked := resolver.Request{TCP: !udp, Source: from.steered(), Draw: w.rng.Uint64(), Identity: a.identity}
		w.resolved(a.resolver.Resolve(a.live.Load(), q, asked, a.reply))
		if a.resolver.Steered() {
			w.sample(asked.Draw)
		}
	}
	res := a.encoder.Append(out, req, q, a.reply, w.responseOptions(udp))
	w.countReply(a.reply, res)
	return res
}

// resolved counts a query's outcome.
func (w *worker) resolved(outcome resolver.Outcome) { w.count(firstOutcome + Counter(outcome)) }

// rejected builds the reply to a malformed request.
func (w *worker) rejected() {
	a := w.answers
	a.reply.Reset()
	a.reply.Rcode = a.query.Rcode
	w.count(Rejected)
}

// responseOptions returns the encoder settings for the transport.
func (w *worker) responseOptions(udp bool) *wire.Response {
	a := w.answers
	x := &a.response
	if udp {
		x.Limit = wire.UDPLimit(&a.query, a.udpPayload)
		return x
	}
	x.Limit, x.Pad = maxMessage, w.pad
	// RFC 7828 3.1: in units of 100 ms.
	x.Keepalive = uint16(min(w.idle/(100*time.Millisecond), 0xffff))
	return x
}

// flagTC is TC in the third octet of the header (RFC 1035 4.1.1).
const flagTC = 1 << 1

// countQuestion counts a request's type and EDNS features.
func (w *worker) countQuestion(q *wire.Query) {
	if q.QuestionLen > 0 {
		w.count(typeCounter(q.Type))
	}
	if !q.EDNS.Present {
		return
	}
	w.count(EDNS)
	if q.EDNS.DO {
		w.count(DNSSEC)
	}
	if q.EDNS.ECS.Present {
		w.count(Subnet)
	}
}

func (w *worker) countReply(r *wire.Reply, res []byte) {
	w.count(firstRcode + Counter(r.Rcode&(Rcodes-1)))
	if len(res) >= headerLen && res[2]&flagTC != 0 {
		w.count(Truncated)
	}
}

// chaosText encodes s as a TXT RRset with one string (RFC 1035 3.3.14). It returns nil if s is
// empty.
func chaosText(s string) []byte {
	if s == "" {
		return nil
	}
	s = s[:min(len(s), 255)]
	return wire.AppendRecord(nil, append([]byte{byte(len(s))}, s...))
}
