package notify

import (
	"cmp"
	"container/list"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
	"unique"

	"geodns/internal/base/due"
	"geodns/internal/base/egress"
	"geodns/internal/base/lasting"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
)

// Peer is a server to notify. If it has a key, its response must be signed with the same key.
type Peer = config.Target

// Settings says how peers are contacted. settings.Current implements it.
type Settings interface {
	Keys() *tsig.Keyring
	// SourceFor returns the local address for notifying a peer, since peers may filter on it. If it
	// is zero, the system chooses.
	SourceFor(to netip.Addr) netip.Addr
	// GuardFor returns the filter that a peer's address must pass, or nil.
	GuardFor(to netip.AddrPort) *egress.Guard
	// Secondary reports whether a zone is a copy. Other zones are watched on their peers, so NOTAUTH
	// for their first NOTIFY, which can overtake the catalog, is not logged.
	Secondary(apex wire.Domain) bool
}

// Options configures a Notifier.
type Options struct {
	Settings Settings
	// Log, if not nil, records when a peer's failures begin and end, with at most one warning a minute.
	Log *slog.Logger

	listen func(network string, source netip.AddrPort) (Conn, error) // replaced in tests
}

const (
	// NOTIFYs are sent in bursts with a pause between them, which limits the rate to about 12,000
	// per second. The timer slack can lower that to 7,000.
	burst = 64
	pause = 5 * time.Millisecond
	// minInterval is the minimum interval between NOTIFYs for one zone and peer. Changes within it are
	// coalesced.
	minInterval = 100 * time.Millisecond
	// warnInterval is the minimum interval between warnings about a peer.
	warnInterval = time.Minute
)

// backoff returns the timeout for an attempt. RFC 1996 3.6 leaves the timing to the implementation,
// but suggests 60 s and 5 attempts.
func backoff(attempt int) time.Duration { return time.Second << (attempt - 1) }

// attempts is the maximum number of transmissions; their timeouts total 31 s.
const attempts = 5

// Notifier sends NOTIFYs. It is safe for concurrent use.
type Notifier struct {
	o    Options
	loop due.Loop

	mu       sync.Mutex
	zones    map[wire.Domain]*zoneState
	queue    due.Queue // pending targets
	rest     time.Time // earliest start of the next burst
	unpaused int       // messages since the last pause
	asked    map[question]*target
	windows  map[netip.AddrPort]*window // only for peers with a slot in use
	warned   map[netip.AddrPort]*warning
	failures []failure

	// There is one socket and reader per source address. Only Run's goroutine opens and closes them.
	conns   map[netip.Addr]Conn
	readers sync.WaitGroup
}

// zoneState is a version of a zone whose peers are notified.
type zoneState struct {
	apex        wire.Domain
	soa         string // soa is the RDATA
	ttl, serial uint32
	targets     []*target
}

// target is the NOTIFY state of one zone on one peer. It is compact, since there may be millions.
type target struct {
	due.Item // timer for the next attempt
	zone     *zoneState
	peer     unique.Handle[Peer]
	waiting  *list.Element // element in window.waiting, or nil if not queued
	flight   *flight       // nil unless a response is awaited

	// See Status.
	since, sent, ackedAt stamp
	err                  string
	acked                uint32
	attempts             uint8

	hasSlot bool
	first   bool // this is the first version announced to the peer, and the zone is watched
}

func (t *target) addr() netip.AddrPort { return t.peer.Value().Addr }

// flight is a NOTIFY that has been sent.
type flight struct {
	id       uint16
	exchange *tsig.Exchange // nil if unsigned
	signed   time.Time
}

// stamp is a time in Unix nanoseconds, or 0 for never.
type stamp int64

func (s stamp) time() time.Time {
	if s == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(s))
}

// restart schedules a first attempt, at least minInterval after the previous NOTIFY.
func (n *Notifier) restart(t *target, now time.Time) {
	t.since = stamp(now.UnixNano())
	t.attempts = 0
	t.err = ""
	elapsed := max(0, time.Duration(t.since-t.sent)) // the clock may have been set back
	n.queue.Set(&t.Item, now.Add(max(0, minInterval-elapsed)))
}

// question is the key that matches a response to its NOTIFY: the peer's address and the message ID
// (RFC 1996 3.6).
type question struct {
	addr netip.AddrPort
	id   uint16
}

// New returns a Notifier. It sends nothing until Run is called.
func New(o Options) *Notifier {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.listen == nil {
		o.listen = listen
	}
	return &Notifier{
		o: o, loop: due.NewLoop(), zones: map[wire.Domain]*zoneState{}, asked: map[question]*target{},
		warned: map[netip.AddrPort]*warning{}, windows: map[netip.AddrPort]*window{}, conns: map[netip.Addr]Conn{},
	}
}

// Notify queues a NOTIFY with the given SOA for each peer. It replaces the zone's pending NOTIFYs
// and forgets peers that are no longer listed. It does not block.
func (n *Notifier) Notify(apex wire.Domain, soa wire.RR, peers []Peer) {
	now := time.Now()
	z := &zoneState{apex: apex, soa: string(soa.Data), ttl: soa.TTL}
	z.serial, _ = wire.SOASerial(soa.Data)
	watched := !n.o.Settings.Secondary(apex)
	n.mu.Lock()
	defer n.mu.Unlock()
	old := map[Peer]*target{}
	if was := n.zones[apex]; was != nil {
		for _, t := range was.targets {
			old[t.peer.Value()] = t
		}
	}
	for _, p := range peers {
		p.Addr = netip.AddrPortFrom(p.Addr.Addr().Unmap(), p.Addr.Port())
		t := old[p]
		switch {
		case t == nil:
			t = &target{peer: unique.Make(p), first: watched}
			t.Value = t
		case t.zone == z:
			continue // duplicate peer
		default:
			n.release(t)
			t.first = false
		}
		t.zone = z
		old[p] = t
		z.targets = append(z.targets, t)
		n.restart(t, now)
	}
	for _, t := range old {
		if t.zone != z {
			n.drop(t)
		}
	}
	n.zones[z.apex] = z
	n.loop.Wake()
}

// Resend resends a zone's latest NOTIFY to a peer that missed or lost it, unless an attempt is
// imminent.
func (n *Notifier) Resend(apex wire.Domain, peer netip.AddrPort) {
	n.resendIf(apex, peer, func(t *target, now time.Time) bool { return !t.Scheduled() || t.At.After(now.Add(minInterval)) })
}

// RetryUnanswered resends a zone's latest NOTIFY to a peer if all attempts have timed out.
func (n *Notifier) RetryUnanswered(apex wire.Domain, peer netip.AddrPort) {
	n.resendIf(apex, peer, func(t *target, _ time.Time) bool { return t.attempts == attempts && !t.Scheduled() && t.err != "" })
}

func (n *Notifier) resendIf(apex wire.Domain, peer netip.AddrPort, needed func(*target, time.Time) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	z := n.zones[apex]
	if z == nil {
		return
	}
	now := time.Now()
	for _, t := range z.targets {
		if t.addr() == peer && needed(t, now) {
			n.release(t)
			n.restart(t, now)
			n.loop.Wake()
		}
	}
}

// Forget drops a zone and its pending NOTIFYs.
func (n *Notifier) Forget(apex wire.Domain) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if z := n.zones[apex]; z != nil {
		for _, t := range z.targets {
			n.drop(t)
		}
		delete(n.zones, apex)
	}
}

// Status returns the state of a zone's peers in the order they were listed. It is never nil.
func (n *Notifier) Status(apex wire.Domain) []control.NotifyStatus {
	n.mu.Lock()
	defer n.mu.Unlock()
	z, list := n.zones[apex], []control.NotifyStatus{}
	if z == nil {
		return list
	}
	for _, t := range z.targets {
		list = append(list, control.NotifyStatus{
			Server: t.addr().String(), Key: t.peer.Value().Key, Serial: z.serial,
			Since: t.since.time(), Attempts: int(t.attempts), Sent: t.sent.time(),
			Pending: t.Scheduled() || t.waiting != nil, Known: t.ackedAt != 0, Acknowledged: t.acked, At: t.ackedAt.time(), Error: t.err,
		})
	}
	return list
}

// Run sends NOTIFYs until ctx is done. Call it at most once.
func (n *Notifier) Run(ctx context.Context) {
	defer n.close()
	n.loop.Run(ctx, func() time.Duration {
		batch, wait := n.compose(time.Now())
		for i := range batch {
			n.post(&batch[i])
		}
		n.logFailures()
		return wait
	})
}

type outgoing struct {
	to  question
	msg []byte
}

// compose builds up to one burst of due messages and returns the time until more are due.
func (n *Notifier) compose(now time.Time) (batch []outgoing, wait time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	// Enforce the minimum interval between bursts, however often new versions arrive.
	if wait := n.rest.Sub(now); wait > 0 {
		return nil, wait
	}
	for n.unpaused < burst {
		it := n.queue.Take(now)
		if it == nil {
			return batch, n.queue.Wait(now)
		}
		if l, ok := n.step(it.Value.(*target), now); ok {
			batch = append(batch, l)
			n.unpaused++
		}
	}
	n.rest, n.unpaused = now.Add(pause), 0
	return batch, pause
}

// step builds the next NOTIFY for a target, or gives up after the last attempt.
func (n *Notifier) step(t *target, now time.Time) (outgoing, bool) {
	if t.attempts == attempts {
		n.fail(t, now, lasting.NoResponse, "no answer after "+fmt.Sprint(attempts)+" attempts", t.err)
		return outgoing{}, false
	}
	switch t.attempts {
	case 0:
		if !n.takeSlot(t) {
			return outgoing{}, false
		}
		if !n.assignID(t) {
			n.queue.Set(&t.Item, now.Add(time.Second))
			return outgoing{}, false
		}
		t.flight.signed = now
	case 1:
		n.windows[t.addr()].timeouts++
		n.leaveWindow(t)
	}
	// If the clock was stepped, the peer would refuse the old time. Round drops the monotonic reading.
	if now.Round(0).Sub(t.flight.signed).Abs() > time.Minute {
		t.flight.signed = now
	}
	msg, exchange, err := n.message(t)
	if err != nil {
		n.fail(t, now, lasting.KindOf(err), err.Error(), "")
		return outgoing{}, false
	}
	t.flight.exchange = exchange
	t.attempts++
	t.sent = stamp(now.UnixNano())
	n.queue.Set(&t.Item, now.Add(backoff(int(t.attempts))))
	return outgoing{to: question{t.addr(), t.flight.id}, msg: msg}, true
}

// assignID picks a random message ID that is not in use for the target's peer. It returns false if
// it cannot find one.
func (n *Notifier) assignID(t *target) bool {
	for range 64 {
		q := question{t.addr(), uint16(rand.Uint32())}
		if n.asked[q] == nil {
			t.flight = &flight{id: q.id}
			n.asked[q] = t
			return true
		}
	}
	return false
}

// release frees a target's slot and ID, so that late responses are ignored.
func (n *Notifier) release(t *target) {
	n.leaveWindow(t)
	if t.flight != nil {
		delete(n.asked, question{t.addr(), t.flight.id})
	}
	t.flight = nil
}

// drop cancels a target's pending NOTIFY.
func (n *Notifier) drop(t *target) {
	n.release(t)
	n.queue.Set(&t.Item, time.Time{})
}
