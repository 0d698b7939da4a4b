package refresh

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lasting"
	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/failoversync"
	"geodns/internal/transfer/fetch"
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
	apex      wire.Domain
	primaries []fetch.Primary

	// serving is held during Install or Expire and the related bookkeeping. Lock it before
	// Refresher.mu, or use TryLock.
	serving sync.Mutex

	at     schedState
	in     *queue    // the queue that the zone is waiting in
	due    time.Time // start of the next round
	round  *round
	began  time.Time // start of the last round
	wanted request
	first  netip.AddrPort // sender of the NOTIFY that the next round serves, if any
	cancel context.CancelFunc
	gone   bool // removed by SetZones

	readers []reader
	prompt  bool // see AwaitSerial

	times       times
	expires     time.Time // zero if there is no copy
	expired     bool
	fullPending bool           // a requested full transfer is outstanding
	supplier    netip.AddrPort // primary that supplied the copy
	key         string         // see Timers.Key
	state       State          // Serial, Held and the fields used only for reporting
	ahead       []seenSerial
	// uncompared is true for a stored copy, which may come from a backup, until a primary has answered with its serial.
	uncompared bool
	// unsure is set while a primary may have announced a version whose serial is unknown, because
	// the NOTIFY had none or came before a restart. It ends when all primaries respond in one round,
	// or after unsureRetries, because one may be gone permanently.
	unsure bool
	// retries counts the rounds since the zone was last settled or notified, and failed is set if the
	// last one failed. Both ignore rounds that skipped every primary.
	retries int
	failed  bool
	// failure follows the rounds in which every primary fails, and degradation those in which only some do.
	failure, degradation lasting.Fault

	link        failoversync.Link
	lastContact time.Time // when a primary last returned a usable response
	lost        time.Time // when the primaries will count as lost unless one responds, or zero
	waiters     int       // callers waiting in CheckPrimaries

	// poll is when the zone's next liveness poll is due to be queued, or zero.
	poll      time.Time
	pollQueue *queue // poll queue that the zone is waiting in, or nil
}

// configuredKey returns the key now configured for the primary that supplied the copy, or for the first
// primary if that one was removed. A change of key forces a full transfer, because the "strip"
// setting can give different keys different records for the same serial.
func (e *entry) configuredKey() string {
	if len(e.primaries) == 0 {
		return e.key
	}
	return keyOf(&e.primaries[max(0, indexOf(e.primaries, e.supplier))])
}

// keyOf returns a primary's key in the format of Timers.Key.
func keyOf(p *fetch.Primary) string { return cmp.Or(p.Key, "-") }

// seenSerial records that a primary has a version newer than the local copy. The serial comes from
// the last SOA query or a later NOTIFY.
type seenSerial struct {
	of     netip.AddrPort
	serial uint32
}

// recordSerial records a primary's serial. It lowers an earlier one only if exact is set, because
// NOTIFYs and responses can overtake each other.
func (e *entry) recordSerial(of netip.AddrPort, serial uint32, exact bool) {
	switch i := slices.IndexFunc(e.ahead, func(s seenSerial) bool { return s.of == of }); {
	case i < 0:
		e.ahead = append(e.ahead, seenSerial{of, serial})
	case exact || wire.NewerSerial(serial, e.ahead[i].serial):
		e.ahead[i].serial = serial
	}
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

// mayBeBehind reports whether a primary has a newer version, or may have one.
func (e *entry) mayBeBehind() bool { return e.behind() || e.unsure }

// request is the reason for a round ahead of schedule. Each one includes those before it.
type request uint8

const (
	nothing   request = iota
	announced         // the version in e.ahead
	check             // a refresh
	transfer          // an AXFR
)

// pending reports whether a request still needs a round.
func (e *entry) pending() bool { return e.wanted > announced || (e.wanted == announced && e.behind()) }

// round is one pass over a zone's primaries.
type round struct {
	plan   []fetch.Primary
	next   int // index in plan
	urgent bool
	// trial is set while the round only tests the dead primary at the start of plan.
	trial  bool
	missed []netip.AddrPort // dead primaries that were skipped or did not respond
	ok     bool             // a primary confirmed or replaced the copy
	passed int              // the number of primaries that did
	errs   []failure
}

// failure is a primary's error in a round.
type failure struct {
	of  netip.AddrPort
	err error
}

// errorText formats the errors as one line. It includes the skipped primaries if the round failed.
func (rd *round) errorText() string {
	texts := lists.Map(rd.errs, func(f failure) string { return f.err.Error() })
	for _, addr := range rd.missed {
		if !rd.ok && !slices.ContainsFunc(rd.errs, func(f failure) bool { return f.of == addr }) {
			texts = append(texts, "waiting to retry "+addr.String()+
				", which did not respond to queries for other zones; check that it is running and not blocked by a firewall")
		}
	}
	return strings.Join(texts, " | ")
}

// faultKind combines the kinds of the primaries' failures, in an order that does not depend on the plan.
func (rd *round) faultKind() lasting.Kind {
	kinds := map[netip.AddrPort]lasting.Kind{}
	for _, addr := range rd.missed {
		kinds[addr] = lasting.NoResponse
	}
	for _, f := range rd.errs {
		kinds[f.of] = lasting.KindOf(f.err)
	}
	return lasting.Kind(fmt.Sprint(kinds)) // fmt sorts the keys
}

func indexOf(list []fetch.Primary, addr netip.AddrPort) int {
	return slices.IndexFunc(list, func(p fetch.Primary) bool { return p.Addr == addr })
}

// next returns the time of the zone's next event: refresh, poll, expiry or loss of its primary.
func (e *entry) next() time.Time {
	var at time.Time
	if e.gone {
		return at
	}
	if e.at == idle {
		at = e.due
	}
	if !e.expired {
		at = due.First(at, e.expires)
	}
	return due.First(at, e.lost, e.poll)
}

// urgent reports whether the zone has priority over routine refreshes.
func (e *entry) urgent() bool { return e.wanted != nothing || !e.state.Held }
