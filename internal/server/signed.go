package server

import (
	"time"

	"geodns/internal/resolver"
	"geodns/internal/tsig"
	"geodns/internal/wire"
)

// SetKeys replaces the TSIG keys for future queries; nil removes all keys. It may be called at any
// time.
func (s *Server) SetKeys(keys *tsig.Keyring) { s.keys.Store(keys) }

// answerSigned handles a request with a TSIG. verdict is the result of Parse. It may allocate, in
// proportion to the size of the request and response.
func (w *worker) answerSigned(req []byte, verdict wire.Verdict, from addr, udp bool, out []byte) []byte {
	a := w.answers
	now := time.Unix(0, w.now)
	session, err := a.keys.Load().Verify(req, now)
	switch {
	case err != nil:
		w.refuseSignature(req, from, err)
	case verdict == wire.Reject:
		w.rejected()
	case w.exchanges && isExchange(&a.query):
		w.deferExchange(req, from, session)
		return nil
	default:
		asked := resolver.Request{
			TCP: !udp, Source: from.steered(), Signed: true, Sees: session.Sees,
			Draw: w.rng.Uint64(), Identity: a.identity,
		}
		w.resolved(a.resolver.Resolve(a.live.Load(), &a.query, asked, a.reply))
	}
	x := w.responseOptions(udp)
	if session == nil {
		// RFC 8945 5.3.2: BADKEY and BADSIG are answered without a signature.
		res := a.encoder.Append(out, req, &a.query, a.reply, x)
		w.countReply(a.reply, res)
		return res
	}
	// RFC 8945 5.3: truncate the response if there is no room for the TSIG.
	x.Limit -= session.Size()
	res := a.encoder.Append(out, req, &a.query, a.reply, x)
	if len(res) > x.Limit {
		return nil // unreachable because of tsig.MaxName
	}
	if res, err = session.Sign(res, now); err != nil {
		return nil
	}
	w.countReply(a.reply, res)
	return res
}

// refuseSignature builds the reply to a request with a rejected signature.
func (w *worker) refuseSignature(req []byte, from addr, err error) {
	fault, _ := err.(tsig.Fault) // Verify only returns Faults
	r := w.answers.reply
	r.Reset()
	r.Rcode = fault.Rcode()
	switch fault {
	case tsig.Malformed:
		w.count(Rejected)
		return
	case tsig.BadKey, tsig.BadSig:
		r.TSIGError = fault.Code()
	}
	w.resolved(resolver.BadKey)
	if w.signatureRefused != nil {
		w.signatureRefused(from.addrPort(), tsig.ClaimedKey(req), fault)
	}
}
