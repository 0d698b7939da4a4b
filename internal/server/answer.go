package server

import (
	"sync/atomic"
	"time"

	"geodns/internal/config"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/server/cookie"
	"geodns/internal/steer/snapshot"
)

// answerer holds a worker's parsing and encoding state, which is reused across queries.
type answerer struct {
	live       *snapshot.Current
	query      *prepared // alone, or one of ahead
	alone      prepared
	ahead      *lookahead // nil unless the worker reads datagrams
	resolver   resolver.Resolver
	reply      *wire.Reply
	encoder    wire.Encoder
	response   wire.Response
	identity   *resolver.Identity
	udpPayload int
	keys       *atomic.Pointer[tsig.Keyring] // shared with the server; holds nil if there are no keys

	outcome resolver.Outcome
	cookie  [cookie.Size]byte

	// resolved counts the queries since the last decideLookAhead, and located those whose client was located.
	resolved, located uint64

	samples *sampleRing
	second  int64
	steered uint32 // steered answers in the current second; see sample
}

func newAnswerer(s *Server) *answerer {
	a := &answerer{
		live:       s.cfg.Live,
		resolver:   resolver.Resolver{Lane: int(s.lanes.Add(1)), Permissions: s.cfg.Permissions},
		reply:      wire.NewReply(),
		response:   wire.Response{UDPSize: uint16(s.cfg.Limits.UDPPayload), NSID: s.cfg.Identity.NSID},
		identity:   &s.chaos,
		udpPayload: s.cfg.Limits.UDPPayload,
		keys:       &s.keys,
		samples:    &s.samples,
	}
	a.query = &a.alone
	return a
}

// answer handles one request and appends the reply to out[:0]. If the result is empty, nothing is
// sent. cap(out) must be the transport's maximum reply size. answer doesn't retain req or out, and
// allocates only for requests with a TSIG.
func (w *worker) answer(req []byte, from addr, udp bool, out []byte) []byte {
	a := w.answers
	served, action := a.parse(req, udp)
	q := &a.query.Query
	if action == wire.Drop {
		return nil
	}
	if action == wire.Reject && hasProxySignature(req) {
		w.rejectProxy(ProxyUnlisted, &from)
		return nil
	}
	if w.tap != nil {
		w.sampleForLog()
	}
	w.countQuestion(q)
	a.outcome = resolver.NotAllowed // overwritten if the query is resolved
	x := w.responseOptions(udp)
	var session *tsig.Session
	var err error
	if q.TSIG != 0 {
		session, err = a.keys.Load().Verify(req, time.Unix(0, w.now))
	}
	switch {
	case err != nil:
		w.refuseSignature(req, from, err)
	case action == wire.Reject:
		w.rejected()
	case w.exchanges && (isExchange(q) || w.replaced):
		w.deferExchange(req, from, session)
		return nil
	default:
		in := resolver.Request{
			TCP: !udp, Limit: x.Limit, Source: from.steered(), Draw: w.rng.Uint64(), Identity: a.identity,
			Now: uint32(w.now / 1e9), Zone: a.query.zone,
		}
		if session != nil {
			in.Signed = true
			in.Key = session.Key()
			in.Sees = session.Sees
		}
		w.resolved(a.resolver.Resolve(served, q, in, a.reply))
		w.zones.count(a.resolver.ZoneQueries)
		if a.resolver.LookupsLimited() {
			w.count(LookupsLimited)
		}
		if a.resolver.ProofsLimited() {
			w.count(ProofsLimited)
		}
		if a.resolver.TableMissing {
			w.count(TablesMissing)
		}
		if a.resolver.Steered() {
			w.sample(in.Draw)
		}
	}
	return w.encode(req, &from, udp, session, out)
}

// encode writes the reply, subject to the rate limit. session is nil for unsigned requests, and for
// BADKEY and BADSIG, which are answered without a signature (RFC 8945 5.3.2).
func (w *worker) encode(req []byte, from *addr, udp bool, session *tsig.Session, out []byte) []byte {
	a := w.answers
	q := &a.query.Query
	x := &a.response
	signature := 0
	if session != nil {
		signature = session.Size()
		x.Limit -= signature // RFC 8945 5.3: truncate the response if there is no room for the TSIG
	}
	validCookie := w.checkCookie(from)
	limiting := udp && w.policy.mode != config.RRLOff
	var account uint64
	if limiting {
		account = w.findAccount(from, validCookie)
	}
	res := a.encoder.Append(out, req, q, a.reply, x)
	if udp && len(res) >= headerLen && res[2]&flagTC != 0 {
		w.count(Oversized)
	}
	// Signed queries are rate limited too, because they can be replayed from a spoofed address.
	limited := limiting && w.limited(from, account, len(res)+signature, validCookie)
	if limited {
		a.reply.TC = true
		a.reply.HasEDE = false
		q.EDNS.NSID = false
		res = a.encoder.Append(out, req, q, a.reply, x)
	}
	if session != nil {
		if len(res) > x.Limit {
			return nil // unreachable: tsig.MaxName guarantees that the signature fits
		}
		var err error
		if res, err = session.Sign(res, time.Unix(0, w.now)); err != nil {
			return nil
		}
	}
	w.countReply(a.reply, res)
	if a.resolver.GivesReason {
		w.logResponse(from, udp, limited, res)
	}
	return res
}

// resolved updates the counters for a resolved query.
func (w *worker) resolved(outcome resolver.Outcome) {
	a := w.answers
	a.outcome = outcome
	a.resolved++
	if a.resolver.Located() {
		a.located++
	}
	w.count(firstOutcome + Counter(outcome))
}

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
		x.Limit = wire.UDPLimit(&a.query.Query, a.udpPayload)
		return x
	}
	x.Limit, x.Pad = maxMessage, w.pad
	// RFC 7828 3.1: in units of 100 ms.
	x.Keepalive = uint16(min(w.idle/(100*time.Millisecond), 0xffff))
	return x
}

// flagTC is TC in the third octet of the header (RFC 1035 4.1.1).
const flagTC = 1 << 1

// countQuestion updates the query type and EDNS counters.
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
	return wire.AppendRecord(nil, wire.AppendText(nil, s[:min(len(s), 255)]))
}
