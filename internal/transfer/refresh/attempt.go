package refresh

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"geodns/internal/base/lasting"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
)

// attempt is a refresh of one zone from one primary.
type attempt struct {
	r       *Refresher
	e       *entry
	ctx     context.Context
	peer    *primary
	primary fetch.Primary
	wasDead bool // the primary was marked dead when the attempt started
	prompt  bool // the primary has announced a version, so the SOA query is skipped
	// installing is true if the attempt released its concurrency slot before installing the zone.
	installing bool
}

// freeSlot releases the attempt's concurrency slot and updates the primary's liveness from err. The
// caller holds r.mu.
func (a *attempt) freeSlot(err error, now time.Time) {
	r := a.r
	r.running--
	a.peer.running--
	r.updateLiveness(a.peer, a.e, err, now)
	r.list(a.peer, now)
	r.forget(a.peer)
}

func (a *attempt) run() {
	ok, done, err := a.try()
	r, e := a.r, a.e
	r.mu.Lock()
	defer r.loop.Wake()
	defer r.mu.Unlock()
	now := time.Now()
	e.cancel()
	e.cancel = nil
	if a.installing {
		r.installing--
	} else {
		a.freeSlot(err, now)
	}
	if e.gone || (a.ctx.Err() != nil && fetch.CauseOf(err) == fetch.Cancelled) {
		e.at = idle
		return
	}
	rd := e.round
	silent := fetch.CauseOf(err) == fetch.Unreachable
	if rd.trial && silent {
		r.rest(e, now)
		return
	}
	if ok {
		rd.ok = true
		rd.passed++
	}
	rd.trial = false
	if silent && (a.wasDead || a.peer.dead()) {
		rd.missed = append(rd.missed, a.primary.Addr)
	}
	if err != nil {
		rd.errs = append(rd.errs, failure{a.primary.Addr, err})
		r.o.Log.Debug("cannot refresh zone from this primary", "event", "refresh-attempt-failed",
			"zone", e.apex.String(), "primary", a.primary.Addr, "error", err)
	}
	rd.next++
	if done {
		rd.next = len(rd.plan)
	}
	r.advance(e, now)
}

// try refreshes the zone from the primary. ok is true if the copy is now fresh; done is true if the
// other primaries can be skipped.
func (a *attempt) try() (ok, done bool, err error) {
	// A panic in one zone's callback must not stop the other zones.
	defer func() {
		if p := recover(); p != nil {
			ok, done = false, false
			err = fmt.Errorf("internal error: %v; please report it and include the log", p)
			a.r.o.Log.Error("panic while refreshing a zone", "event", "refresh-panicked",
				"zone", a.e.apex.String(), "panic", p, "stack", string(debug.Stack()))
		}
	}()
	have := a.base()
	var seen *fetch.SOAResult
	if have != nil && !a.prompt {
		s, err := a.serial(have)
		if err != nil {
			return false, false, err
		}
		a.recordSerial(s.Serial)
		seen = &s
		if !wire.NewerSerial(s.Serial, have.Serial()) {
			return a.compare(have, seen)
		}
	}
	got, err := a.r.o.Copies.Fetch(a.ctx, a.primary, a.e.apex, have, func() { a.r.noteProgress(a.e) })
	if err != nil {
		return false, false, err
	}
	defer got.Done()
	a.recordSerial(got.Serial)
	if got.UpToDate {
		return a.compare(have, &fetch.SOAResult{Serial: got.Serial})
	}
	return a.install(got, seen)
}

// base returns the copy to base a transfer on, or nil for a full transfer.
func (a *attempt) base() *zone.Zone {
	a.r.mu.Lock()
	full := a.e.fullPending || a.e.expired
	a.r.mu.Unlock()
	if full {
		return nil
	}
	return a.r.o.Copies.Have(a.e.apex)
}

// serial queries the SOA. For monitored zones it uses a short timeout and queries the other
// primaries in parallel, in case this one is dead.
func (a *attempt) serial(have *zone.Zone) (fetch.SOAResult, error) {
	a.r.mu.Lock()
	monitored, all := a.r.isMonitored(a.e), a.e.primaries
	a.r.mu.Unlock()
	if !monitored {
		return a.r.o.Copies.Serial(a.ctx, a.primary, a.e.apex)
	}
	var others sync.WaitGroup
	defer others.Wait()
	ctx, cancel := context.WithTimeout(a.ctx, pulseWait)
	defer cancel()
	for _, p := range all {
		if p.Addr != a.primary.Addr {
			others.Go(func() { a.checkOther(ctx, p, have) })
		}
	}
	seen, err := a.r.o.Copies.Serial(ctx, a.primary, a.e.apex)
	if err != nil && ctx.Err() != nil && a.ctx.Err() == nil {
		err = &fetch.Error{
			Cause: fetch.Unreachable, From: a.primary.Addr, Apex: a.e.apex, Request: "SOA",
			Problem: fmt.Sprintf("no response within %v", pulseWait),
			Remedy:  "check that the primary is running and not blocked by a firewall",
		}
	}
	return seen, err
}

// checkOther checks whether another primary has the local version or a newer one.
func (a *attempt) checkOther(ctx context.Context, p fetch.Primary, have *zone.Zone) {
	seen, err := a.r.o.Copies.Serial(ctx, p, a.e.apex)
	switch {
	case err != nil:
	case seen.Serial == have.Serial():
		a.r.mu.Lock()
		a.r.setLink(a.e, true)
		a.r.mu.Unlock()
	case wire.NewerSerial(seen.Serial, have.Serial()):
		select {
		case <-ctx.Done(): // p will be queried next
		case <-time.After(pulse):
			a.r.noteProgress(a.e)
		}
	}
}

func (a *attempt) recordSerial(serial uint32) {
	a.r.mu.Lock()
	defer a.r.mu.Unlock()
	a.e.uncompared = false
	a.e.recordSerial(a.primary.Addr, serial, a.e.wanted == nothing) // a NOTIFY may have overtaken the response
}

// compare handles a primary that has nothing newer. An equal serial confirms the copy, but the
// other primaries are still checked for a newer version.
func (a *attempt) compare(have *zone.Zone, seen *fetch.SOAResult) (ok, done bool, err error) {
	if seen.Serial != have.Serial() {
		err = fmt.Errorf("primary %s has serial %d for zone %s, which is not newer than the local serial %d; "+
			"keeping the local copy. If the primary has the correct data, raise its serial above %[4]d, "+
			"or force a transfer with 'geodns zone retransfer --full %[3]s'",
			a.primary.Addr, seen.Serial, a.e.apex.String(), have.Serial())
		return false, false, lasting.WithKind("older serial", err)
	}
	a.e.serving.Lock()
	there := a.r.markFresh(a, have, seen, "")
	a.e.serving.Unlock()
	if !there {
		return a.try() // the copy expired in the meantime
	}
	return true, false, nil
}

// install serves a new version. The round continues if another primary has an even newer one.
func (a *attempt) install(got *fetch.Result, seen *fetch.SOAResult) (ok, done bool, err error) {
	e, r := a.e, a.r
	e.serving.Lock()
	defer e.serving.Unlock()
	r.mu.Lock()
	gone := e.gone
	r.mu.Unlock()
	if gone {
		return false, true, nil
	}
	if err := r.o.Copies.Accept(e.apex, got); err != nil {
		err = fmt.Errorf("%s of %s from %s (serial %d) was rejected: %w", got.Kind, e.apex.String(), a.primary.Addr, got.Serial, err)
		return false, false, lasting.WithKind(lasting.Kind(fmt.Sprint("rejected ", got.Serial, " ", lasting.KindOf(err))), err)
	}
	// Mark the primary as reachable first, because Install depends on the link state.
	r.mu.Lock()
	r.setLink(e, true)
	// Let other transfers run while this zone is written to disk, so that many zones share one
	// fsync.
	if a.installing = r.installing < maxInstalling; a.installing {
		r.installing++
		a.freeSlot(nil, time.Now())
		r.loop.Wake()
	}
	r.mu.Unlock()
	r.o.Copies.Install(e.apex, got)
	if seen != nil && seen.Serial != got.Serial {
		seen = nil // the SOA response was for a different version
	}
	r.markFresh(a, got.Zone, seen, got.Kind)
	attrs := []any{"zone", e.apex.String(), "serial", got.Serial, "primary", a.primary.Addr, "kind", got.Kind, "octets", got.Octets}
	if got.Fallback != nil {
		attrs = append(attrs, "ixfr", got.Fallback.Error())
	}
	r.o.Log.With("event", "zone-transferred").Info("zone transferred", attrs...)
	r.mu.Lock()
	defer r.mu.Unlock()
	return true, !e.mayBeBehind(), nil
}

// markFresh records that a primary confirmed z or, if kind is set, supplied it. It returns false if the
// zone was removed or the copy expired before the confirmation. The caller holds e.serving.
func (r *Refresher) markFresh(a *attempt, z *zone.Zone, seen *fetch.SOAResult, kind string) (there bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, now := a.e, time.Now()
	confirmedTooLate := e.expired && kind == ""
	if e.gone || confirmedTooLate {
		return false
	}
	e.times = timesOf(z)
	e.expired = false
	e.expires = expiry(now, e.expires, &e.times, seen, kind == "")
	s := &e.state
	s.Held = true
	s.Serial = z.Serial()
	s.Primary = a.primary.Addr
	s.LastOK = now
	e.compare()
	if kind != "" {
		s.Kind = kind
		e.supplier = a.primary.Addr
		e.key = keyOf(&a.primary)
	}
	e.fullPending = false
	r.save(e)
	r.setLink(e, true)
	return true
}

// save persists the zone's timers if there is a copy. The caller holds r.mu.
func (r *Refresher) save(e *entry) {
	if r.o.Timers != nil && e.state.Held {
		ok, wait := e.state.LastOK, e.times.refresh
		if e.pending() || e.mayBeBehind() {
			wait = 0
		}
		r.o.Timers.Save(e.apex, Timers{
			Serial: e.state.Serial, Refreshed: ok, Refresh: ok.Add(wait), Expire: e.expires,
			Primary: e.supplier.String(), Key: e.key, NeedsAXFR: e.fullPending || e.wanted == transfer,
		})
	}
}
