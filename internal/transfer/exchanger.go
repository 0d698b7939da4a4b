//go:build linux

package transfer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/change/publish"
	"geodns/internal/change/update"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/server"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer/send"
)

// Rules holds the permissions of other servers and keys. settings.Current implements it.
type Rules interface {
	// Access returns the immutable rules for an apex in lower-case wire form. They are never nil.
	Access(apex wire.Domain) *Zone
	// Reaches reports whether a peer may transfer a zone. served is the restriction of the version in service.
	Reaches(apex []byte, served *snapshot.Access, from netip.Addr, key string) bool
	// Knows is like Reaches, but also admits the clients that may query, update or notify the zone.
	Knows(apex []byte, served *snapshot.Access, from netip.Addr, key string) bool
	// UpdateRate returns the limit on each key's updates per second.
	UpdateRate() int
	// IsMemberKey reports whether a key is that of the servers in fleet.servers.
	IsMemberKey(key string) bool
	// Withholds reports whether a key gets no transfers at the moment.
	Withholds(key string) bool
	// AwaitRole blocks for a few seconds at most, while the primary of fleet.servers is changing.
	AwaitRole()
}

// Zones changes the served zones. primary.Primary implements it.
type Zones interface {
	// AwaitCatalog reports whether this server knows which of a catalog's zones are private. It may wait a few seconds.
	AwaitCatalog(z *zone.Zone, key string) bool
	// WasPrivate reports whether a zone was private when it last had a version here.
	WasPrivate(apex wire.Domain) bool
	// ConfinesCatalog reports whether a catalog may list zones that a key does not get, because they are private.
	ConfinesCatalog(key string) bool
	// BeforeTransfer blocks until the zone's published versions have been written to the store. It
	// is not called for a peer that is up to date. has is the peer's serial, or nil for AXFR. The result
	// is true if the peer's copy is known to come from this history.
	BeforeTransfer(z *zone.Zone, peer netip.Addr, key string, has *uint32) (ours bool)
	// MayTransfer follows BeforeTransfer. It returns an error if z could replace the only copy of dynamic records.
	MayTransfer(z *zone.Zone, has *uint32) error
	// WasSentWhole reports whether an address has had a transfer of z or an earlier version, and has no known foreign copy with a serial.
	WasSentWhole(z *zone.Zone, peer netip.Addr, serial uint32) bool
	// Update applies a request to a zone and calls done with the result, possibly asynchronously.
	Update(apex wire.Domain, req *update.Request, key string, grants update.Grants, done func(wire.Rcode, error))
}

// Keys guards the copies of signed zones. keymgr.KeyKeeper implements it.
type Keys interface {
	// MayTransfer returns an error if the served version could replace a copy that has other keys.
	MayTransfer(apex wire.Domain, peer netip.Addr, key string, hasCopy bool) error
}

// Options configures an Exchanger.
type Options struct {
	// Conditions has the served zones and the failover decisions.
	Conditions *conditions.SnapshotKeeper
	Rules      Rules
	Zones      Zones
	Keys       Keys // may be nil
	Members    Members
	Relay      Relay // may be nil
	// CatchUp waits until a secondary zone is as new as its primary's. It is needed with Relay.
	CatchUp func(ctx context.Context, apex wire.Domain) error
	// Replays detects duplicate and replayed updates.
	Replays *update.Replays
	// Sender serves outgoing zone transfers.
	Sender *send.Sender
	// Notified is called when a zone's primary sends NOTIFY. serial is nil if the message had none.
	Notified func(apex wire.Domain, from netip.Addr, serial *uint32) bool
	Log      *slog.Logger
	// MaxTransfers limits concurrent transfers over TCP.
	MaxTransfers int
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
}

// Exchanger handles zone transfer, NOTIFY and UPDATE requests. It implements server.Exchanges.
type Exchanger struct {
	o       Options
	counts  [kinds]atomic.Uint64
	lines   sync.Map // log rate limiters: maps source to *limiter
	updates sync.Map // update rate limiters: maps key name to *limiter
	sending *slots
}

// Kind classifies the outcome of a transfer, NOTIFY or UPDATE request.
type Kind int

// Values of Kind.
const (
	SentWhole Kind = iota
	SentChanges
	SentCurrent
	TransferRefused
	TransferBroken
	NotifyAccepted
	NotifyRefused
	UpdateDone
	UpdateRefused // unauthorised, malformed or failed a prerequisite
	UpdateFailed  // could not be stored or relayed
	UpdateRelayed
	kinds
)

// String returns the kind's metric label.
func (k Kind) String() string {
	return [...]string{
		"axfr", "ixfr", "current", "transfer-refused", "transfer-broken",
		"notify", "notify-refused", "update", "update-refused", "update-failed", "update-relayed",
	}[k]
}

// Count returns the number of exchanges of kind k.
func (e *Exchanger) Count(k Kind) uint64 { return e.counts[k].Load() }

// Kinds is the number of Kind values.
const Kinds = int(kinds)

// New returns an Exchanger.
func New(o Options) *Exchanger { return &Exchanger{o: o, sending: newSlots(o.MaxTransfers, o.Reached)} }

// Answer implements server.Exchanges.
func (e *Exchanger) Answer(x *server.Exchange) {
	apex := wire.Domain(x.Query.Name.Bytes())
	switch x.Query.Opcode {
	case wire.OpcodeNotify:
		e.notify(x, apex)
	case wire.OpcodeUpdate:
		if e.confirm(x) {
			return
		}
		if x.Session != nil {
			e.o.Rules.AwaitRole()
		}
		e.update(x, apex)
	default:
		if !e.sendToMember(x, []byte(apex)) && !e.sendDecisions(x, apex) {
			e.transfer(x, apex)
		}
	}
}

// signer returns the name of the key that signed x, or "".
func signer(x *server.Exchange) string {
	if x.Session == nil {
		return ""
	}
	return x.Session.Key()
}

func (e *Exchanger) count(k Kind) { e.counts[k].Add(1) }

// reply responds with rcode. Send errors, such as a disconnected client, are logged only at debug
// level.
func (e *Exchanger) reply(x *server.Exchange, rcode wire.Rcode) {
	if err := x.Reply(rcode); err != nil {
		e.o.Log.Debug("cannot send response", "event", "response-failed", "peer", x.From.String(), "error", err)
	}
}

// served returns the zone with exactly this apex, or nil.
func (e *Exchanger) served(apex wire.Domain) *snapshot.Served {
	return e.o.Conditions.Snapshot().Zones.Named(apex)
}

// transfer answers AXFR and IXFR.
func (e *Exchanger) transfer(x *server.Exchange, apex wire.Domain) {
	s, rules := e.servedTo(x, apex), e.o.Rules.Access(apex)
	allowed, strip := rules.Allows(x.From.Addr(), signer(x))
	switch {
	case x.Query.Type == wire.TypeAXFR && !x.TCP:
		e.deny(x, apex, wire.RcodeNotImp, "AXFR over UDP is not supported (RFC 5936 4.2)")
		return
	case x.NoALPN:
		e.deny(x, apex, wire.RcodeRefused,
			"a transfer over TLS requires the ALPN protocol \"dot\" (RFC 9103 7.1); set it in the client, or use TCP")
		return
	case s == nil:
		// RFC 5936 2.2.1: not authoritative. This reveals nothing that an ordinary query would not.
		e.deny(x, apex, wire.RcodeNotAuth, e.whyNotServed(x, apex))
		return
	case !allowed:
		e.deny(x, apex, wire.RcodeRefused, "the peer is not listed in transfer.allow")
		return
	case !e.reaches(x, apex, s):
		e.deny(x, apex, wire.RcodeRefused, confinedReason)
		return
	case e.o.Rules.Withholds(signer(x)):
		e.deny(x, apex, wire.RcodeServFail, "this primary has not compared its zones with another server's yet")
		return
	case s.Zone == nil:
		e.deny(x, apex, wire.RcodeServFail, "the zone is currently unavailable")
		return
	case rules.Catalog && !e.o.Zones.AwaitCatalog(s.Zone, signer(x)):
		e.deny(x, apex, wire.RcodeServFail, "this server lacks a zone of the catalog, or its query-allow is in doubt; see geodns status")
		return
	}
	req := &send.Request{Message: x.Msg, Query: x.Query, Zone: s.Zone, Session: x.Session, UDP: !x.TCP, Strip: strip}
	req.Unasked = rules.SendsUnasked(x.From.Addr(), signer(x))
	req.Editable, req.Omit = rules.editable(s.Zone, signer(x)), e.foreignMembers(x, s.Zone, rules)
	if !x.TCP {
		req.MaxSize = wire.UDPLimit(x.Query, maxUDP)
	}
	var has *uint32
	if x.Query.Type == wire.TypeIXFR {
		has = &req.Serial
		var err error
		if req.Serial, err = send.ClientSerial(x.Msg, x.Query); err != nil {
			e.deny(x, apex, wire.RcodeFormErr, err.Error())
			return
		}
	}
	if x.TCP && (x.Query.Type == wire.TypeAXFR || req.Serial != s.Zone.Serial()) {
		if e.o.Keys != nil {
			if err := e.o.Keys.MayTransfer(apex, x.From.Addr().Unmap(), signer(x), x.Query.Type == wire.TypeIXFR); err != nil {
				e.deny(x, apex, wire.RcodeServFail, err.Error())
				return
			}
		}
		// A client that has had the zone, and then names an older serial without its SOA, only reads the history.
		readsHistory := req.HasOnlySerial() && e.o.Zones.WasSentWhole(s.Zone, x.From.Addr().Unmap(), req.Serial)
		req.Foreign = !e.o.Zones.BeforeTransfer(s.Zone, x.From.Addr().Unmap(), signer(x), has) && !readsHistory
		if err := e.o.Zones.MayTransfer(s.Zone, has); err != nil {
			e.deny(x, apex, wire.RcodeServFail, err.Error())
			return
		}
		if !e.sending.take(x.From.Addr()) {
			e.deny(x, apex, wire.RcodeServFail, "too many outgoing transfers; look for a slow secondary, or raise limits.transfers-out")
			return
		}
		defer e.sending.release(x.From.Addr())
	}
	e.send(x, apex, req)
}

// withinRate counts an update against its key's rate limit. Duplicates must not be counted, or an
// eavesdropper could use up the limit.
func (e *Exchanger) withinRate(x *server.Exchange) bool {
	_, ok := limiterFor(&e.updates, signer(x)).pass(time.Now(), time.Second, e.o.Rules.UpdateRate())
	if !ok {
		e.o.Reached.Add(limit.UpdateRate)
		e.log(slog.LevelWarn, UpdateFailed, x, "update failed: the key exceeded its rate limit",
			"update-rate-limited", "peer", x.From.String(), "key", signer(x),
			"remedy", "batch changes into one message, or raise limits.updates-per-second")
	}
	return ok
}

// maxUDP is the maximum size of a UDP response, in octets.
const maxUDP = 1232

func (e *Exchanger) deny(x *server.Exchange, apex wire.Domain, rcode wire.Rcode, why string) {
	e.refused(TransferRefused, x, "transfer refused", "transfer-refused", apex, why)
	e.reply(x, rcode)
}

func (e *Exchanger) send(x *server.Exchange, apex wire.Domain, req *send.Request) {
	out, err := e.o.Sender.Serve(req, x.Send)
	attrs := []any{
		"zone", apex.String(), "peer", x.From.String(), "key", signer(x), "kind", string(out.Kind),
		"serial", out.To, "records", out.Records, "messages", out.Messages, "octets", out.Octets,
	}
	if out.Why != "" {
		attrs = append(attrs, "whole", out.Why)
	}
	if err != nil {
		e.count(TransferBroken)
		e.log(slog.LevelWarn, TransferBroken, x, "transfer failed", "transfer-failed", append(attrs, "error", err)...)
		if !x.Sent() {
			e.reply(x, wire.RcodeServFail)
		}
		return
	}
	kind := SentChanges
	switch out.Kind {
	case send.Whole:
		kind = SentWhole
	case send.Changes:
	default:
		e.count(SentCurrent)
		e.o.Log.With("event", "transfer-skipped").Debug("sent only the SOA", attrs...)
		return
	}
	e.count(kind)
	e.o.Log.With("event", "transfer-sent").Info("zone transferred to secondary", attrs...)
}

// notify handles a NOTIFY (RFC 1996).
func (e *Exchanger) notify(x *server.Exchange, apex wire.Domain) {
	rules := e.o.Rules.Access(apex)
	if len(rules.Primaries) == 0 || !e.o.Rules.Knows([]byte(apex), e.served(apex).Restriction(), x.From.Addr(), signer(x)) {
		e.count(NotifyRefused)
		e.reply(x, wire.RcodeNotAuth)
		return
	}
	if x.Query.Type != wire.TypeSOA || x.Query.Class != wire.ClassIN {
		e.count(NotifyRefused)
		e.reply(x, wire.RcodeNotImp) // RFC 1996 3.6 allows other types, but they are not used in practice
		return
	}
	from := x.From.Addr().Unmap()
	if e.o.Rules.IsMemberKey(signer(x)) && e.o.Rules.IsMemberKey(rules.PrimaryKeys[0]) {
		from = rules.Primaries[0] // behind NAT, a member sends from another address than the listed one
	}
	if !rules.mayNotify(from) {
		e.refused(NotifyRefused, x, "NOTIFY refused", "notify-refused", apex, "the sender is not one of the zone's primaries")
		e.reply(x, wire.RcodeRefused)
		return
	}
	e.count(NotifyAccepted)
	e.o.Notified(apex, from, notifySerial(x))
	e.reply(x, wire.RcodeNoError)
}

// notifySerial returns the serial in a NOTIFY (RFC 1996 3.7), or nil.
func notifySerial(x *server.Exchange) *uint32 {
	serial, ok := x.Query.SOASerial(x.Msg)
	if !ok || binary.BigEndian.Uint16(x.Msg[6:]) == 0 {
		return nil
	}
	return &serial
}

// ErrUnconfirmed means that the result of an update might not outlast a takeover.
var ErrUnconfirmed = errors.New("not confirmed")

var errDuplicate = errors.New("duplicate update ignored; resending the original response")

var errBeforeTakeover = errors.New("possible replay: the update was signed before this server became the primary; " +
	"check the clocks on both sides, then resend the update with a new signature")

// update handles a dynamic update (RFC 2136).
func (e *Exchanger) update(x *server.Exchange, apex wire.Domain) {
	s, rules := e.servedTo(x, apex), e.o.Rules.Access(apex)
	grants := rules.Updates[signer(x)]
	var req *update.Request
	var err error
	if x.Session != nil { // unsigned updates are refused without parsing
		req, err = update.Parse(x.Msg)
	}
	switch decisions := reportedDecisions(req); {
	case s == nil:
		e.refuseAndRemember(x, apex, wire.RcodeNotAuth, errors.New(e.whyNotServed(x, apex)))
	case len(decisions) > 0:
		e.handleReport(x, apex, rules, decisions)
	case x.Session != nil && e.o.Relay != nil && e.o.Relay.Relays(apex):
		e.relay(x, apex)
	case len(rules.Primaries) > 0:
		e.refuseAndRemember(x, apex, wire.RcodeRefused, errors.New("this server is a secondary for the zone; send updates to the primary"))
	case x.Session == nil:
		e.refuseAndRemember(x, apex, wire.RcodeRefused,
			errors.New("the update is not signed; sign it with a key from the zone's \"updates\" setting"))
	case len(grants) == 0:
		e.refuseAndRemember(x, apex, wire.RcodeRefused, errors.New("the key is not listed in the zone's \"updates\" setting"))
	case s.Zone == nil:
		e.refuseAndRemember(x, apex, wire.RcodeServFail, errors.New("the zone is currently unavailable"))
	case err != nil:
		e.refuseAndRemember(x, apex, update.RcodeOf(err), err)
	default:
		e.apply(x, apex, s.Zone, req, grants)
	}
}

// apply carries out an update from a key that has grants.
func (e *Exchanger) apply(x *server.Exchange, apex wire.Domain, z *zone.Zone, req *update.Request, grants update.Grants) {
	if err := e.checkZoneReferences(x, req); err != nil {
		e.refuseAndRemember(x, apex, wire.RcodeRefused, err)
		return
	}
	if err := e.refuseMisplaced(x, z, req); err != nil {
		e.refuseAndRemember(x, apex, wire.RcodeNotZone, err)
		return
	}
	type result struct {
		rcode wire.Rcode
		err   error
	}
	r := result{err: errDuplicate}
	rcode, ok := e.once(x, func() wire.Rcode {
		if !e.withinRate(x) {
			return wire.RcodeServFail
		}
		if _, signed := x.Session.Request(); e.o.Members != nil && e.o.Members.MayHaveApplied(apex, signed) {
			r.err = errBeforeTakeover
			return wire.RcodeServFail // as for other updates in flight, the client should sign it again
		}
		done := make(chan result, 1)
		e.o.Zones.Update(apex, req, signer(x), grants, func(rcode wire.Rcode, err error) { done <- result{rcode, err} })
		r = <-done
		return r.rcode
	})
	// Respond from this goroutine, because the client may read slowly. Over TCP, the next message
	// waits for the response.
	switch {
	case !ok:
		e.refuseUpdate(x, apex, wire.RcodeNotAuth,
			errors.New("possible replay: the update was signed before this server started or is too old; "+
				"check the clocks on both sides, then resend the update with a new signature"))
	case r.err == nil:
		e.count(UpdateDone)
		e.logMisplaced(x, z, req)
		e.reply(x, rcode)
	case errors.Is(r.err, errBeforeTakeover):
		e.refuseUpdate(x, apex, rcode, r.err)
	case errors.Is(r.err, ErrUnconfirmed):
		e.log(slog.LevelWarn, UpdateFailed, x, "update failed with SERVFAIL, but may still be served", "update-unconfirmed",
			"zone", apex.String(), "peer", x.From.String(), "error", r.err, "remedy", "see geodns status, then resend the update")
		fallthrough
	case rcode == wire.RcodeServFail:
		e.count(UpdateFailed)
		e.reply(x, rcode)
	default:
		e.refuseUpdate(x, apex, rcode, r.err)
	}
}

// checkZoneReferences refuses policies that refer to a zone whose steering records the key may not read.
// Otherwise refusals and answers would leak those records. It passes the same rule on for aliases.
func (e *Exchanger) checkZoneReferences(x *server.Exchange, req *update.Request) error {
	session := x.Session
	req.MayBorrow = func(apex wire.Domain) bool {
		_, sees := session.Sees([]byte(apex))
		return sees || e.o.Rules.Access(apex).Shared
	}
	for _, apex := range req.With() {
		if !req.MayBorrow(apex) {
			return fmt.Errorf("the update uses sites, nodes or checks from another zone (with=%s), but its key has no permission to read "+
				"them; to let all zones use them, set \"shared: true\" for that zone in geodns.yaml", apex.String())
		}
	}
	return nil
}

// once is update.Replays.Once for a signed request.
func (e *Exchanger) once(x *server.Exchange, do func() wire.Rcode) (wire.Rcode, bool) {
	mac, signed := x.Session.Request()
	return e.o.Replays.Once(signer(x), mac, signed, time.Now(), do)
}

// refuseAndRemember refuses an update so that it cannot be replayed once the cause has gone.
func (e *Exchanger) refuseAndRemember(x *server.Exchange, apex wire.Domain, rcode wire.Rcode, err error) {
	if x.Session != nil {
		e.once(x, func() wire.Rcode { return rcode })
	}
	e.refuseUpdate(x, apex, rcode, err)
}

func (e *Exchanger) refuseUpdate(x *server.Exchange, apex wire.Domain, rcode wire.Rcode, err error) {
	e.refused(UpdateRefused, x, "update refused", "update-refused", apex, err)
	if risk, ok := errors.AsType[*publish.RiskError](err); ok {
		x.Reason = "this update " + risk.Summary + "; see geodns status" // the key may not be allowed to read more
	}
	e.reply(x, rcode)
}
