package refresh

import (
	"cmp"
	"container/list"
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/decision"
	"geodns/internal/due"
	"geodns/internal/transfer/fetch"
	"geodns/internal/wire"
)

type schedState uint8

const (
	idle    schedState = iota // not due yet
	waiting                   // in a primary's queue
	asking                    // an attempt is in flight
)

// entry is the state of a zone. Refresher.mu guards all fields except serving.
type entry struct {
	due.Item  // timer for the zone's next event; see entry.next
	apex      []byte
	primaries []fetch.Primary

	// serving is held during Install or Expire and the related bookkeeping. Lock it before
	// Refresher.mu, or use TryLock.
	serving sync.Mutex

	at      schedState
	in      *queue // queue that the zone is waiting in, or nil
	element *list.Element
	due     time.Time
	round   *round
	began   time.Time // start of the last round
	// parked is the unresponsive primary that the zone is waiting for. The wait ends at e.due at
	// the latest.
	parked  *primary
	request request // pending early refresh; runs at e.due or after the current round
	cancel  context.CancelFunc
	gone    bool // removed by SetZones

	times       times
	expires     time.Time // zero if there is no copy
	expired     bool
	fullPending bool           // a requested full transfer is outstanding
	supplier    netip.AddrPort // primary that supplied the copy
	key         string         // see Timers.Key
	state       State          // Serial, Held and the fields used only for reporting
	ahead       []seenSerial
	fails       int // consecutive failed rounds
	// unsure is positive while a refresh that was pending before a restart may have missed a
	// version. The store does not record which primary has it, so all must respond. It counts down
	// with each round that reaches only some, because a primary may be gone permanently.
	unsure int

	link        decision.Link
	lastContact time.Time // when a primary last returned a usable response
	lost        time.Time // when the primaries will count as lost unless one responds, or zero
	waiters     int       // callers waiting in CheckPrimaries

	// poll is when the zone's next liveness poll is due to be queued, or zero.
	poll        time.Time
	pollQueue   *pollQueue // poll queue that the zone is waiting in, or nil
	pollElement *list.Element
}

// configuredKey returns the key now configured for the primary that supplied the copy, or for the first
// primary if that one was removed. A change of key forces a full transfer, because the "strip"
// setting can give different keys different records for the same serial.
func (e *entry) configuredKey() string {
	if len(e.primaries) == 0 {
		return e.key
	}
	return keyOf(&e.primaries[max(0, slices.IndexFunc(e.primaries, func(p fetch.Primary) bool { return p.Addr == e.supplier }))])
}

// keyOf returns a primary's key in the format of Timers.Key.
func keyOf(p *fetch.Primary) string { return cmp.Or(p.Key, "-") }

// seenSerial records that a primary has a version newer than the local copy. The serial comes from
// the last SOA query or a later NOTIFY.
type seenSerial struct {
	of     netip.AddrPort
	serial uint32
}

func (e *entry) recordSerial(of netip.AddrPort, serial uint32) {
	e.ahead = slices.DeleteFunc(e.ahead, func(s seenSerial) bool { return s.of == of })
	e.ahead = append(e.ahead, seenSerial{of, serial})
	e.compare()
}

// compare drops the entries of e.ahead that are not newer than the local copy, and moves the newest
// to the front.
func (e *entry) compare() {
	e.ahead = slices.DeleteFunc(e.ahead, func(s seenSerial) bool {
		return e.state.Held && !wire.NewerSerial(s.serial, e.state.Serial)
	})
	for i := range e.ahead {
		if wire.NewerSerial(e.ahead[i].serial, e.ahead[0].serial) {
			e.ahead[0], e.ahead[i] = e.ahead[i], e.ahead[0]
		}
	}
}

// behind reports whether any primary has a newer version.
func (e *entry) behind() bool { return len(e.ahead) > 0 }

// mayBeBehind reports whether a primary has a newer version, or may have had one before a restart.
func (e *entry) mayBeBehind() bool { return e.behind() || e.unsure > 0 }

// request describes a refresh ahead of schedule, such as one triggered by NOTIFY.
type request struct {
	set   bool
	full  bool           // force an AXFR
	first netip.AddrPort // primary to query first; zero keeps the configured order
	// serial is the serial from the NOTIFY, if known.
	serial uint32
	known  bool
}

func (w request) merge(v request) request {
	if !w.set {
		return v
	}
	v.full = v.full || w.full
	if !v.first.IsValid() {
		v.first = w.first
	}
	// Keep the newer serial. If either serial is unknown, the merged one is unknown too.
	if v.known = v.known && w.known; v.known && wire.NewerSerial(w.serial, v.serial) {
		v.serial = w.serial
	}
	return v
}

// round is one pass over a zone's primaries.
type round struct {
	plan   []fetch.Primary
	next   int // index in plan
	full   bool
	urgent bool
	// skipped lists the primaries that were not queried because they are marked dead.
	skipped      []fetch.Primary
	waitDeadline time.Time // when to stop waiting for them; zero until the round first waits
	ok           bool      // a primary confirmed or replaced the copy
	errs         []failure
}

// failure is a primary's latest error in a round.
type failure struct {
	of  netip.AddrPort
	err error
}

func hasPrimary(list []fetch.Primary, addr netip.AddrPort) bool {
	return slices.ContainsFunc(list, func(p fetch.Primary) bool { return p.Addr == addr })
}

// skip adds a dead primary to those that the round waits for.
func (rd *round) skip(p fetch.Primary) {
	if !hasPrimary(rd.skipped, p.Addr) {
		rd.skipped = append(rd.skipped, p)
	}
}

// unskip stops the round from waiting for a primary.
func (rd *round) unskip(addr netip.AddrPort) {
	rd.skipped = slices.DeleteFunc(rd.skipped, func(p fetch.Primary) bool { return p.Addr == addr })
}

// setError replaces a primary's earlier error. A nil err means that it responded after all.
func (rd *round) setError(of netip.AddrPort, err error) {
	rd.errs = slices.DeleteFunc(rd.errs, func(f failure) bool { return f.of == of })
	if err != nil {
		rd.errs = append(rd.errs, failure{of, err})
	}
}

// errorText formats the errors as one line.
func (rd *round) errorText() string {
	texts := make([]string, len(rd.errs))
	for i, f := range rd.errs {
		texts[i] = f.err.Error()
	}
	return strings.Join(texts, " | ")
}

// next returns the time of the zone's next event: refresh, poll, expiry or loss of its primary.
func (e *entry) next() time.Time {
	var at time.Time
	if e.gone {
		return at
	}
	if e.at == idle || e.parked != nil {
		at = e.due
	}
	if !e.expires.IsZero() && !e.expired && (at.IsZero() || e.expires.Before(at)) {
		at = e.expires
	}
	for _, t := range [...]time.Time{e.lost, e.poll} {
		if !t.IsZero() && (at.IsZero() || t.Before(at)) {
			at = t
		}
	}
	return at
}

// satisfies reports whether the requested refresh is unnecessary because the local copy already has
// that serial or a newer one.
func (e *entry) satisfies(w *request) bool {
	return w.known && !w.full && e.state.Held && !wire.NewerSerial(w.serial, e.state.Serial)
}

// cancelRound cancels a round that is still waiting in a queue.
func (e *entry) cancelRound() {
	e.leave()
	e.at, e.parked, e.round = idle, nil, nil
}

// urgent reports whether the zone has priority over routine refreshes.
func (e *entry) urgent() bool { return e.request.set || !e.state.Held }
