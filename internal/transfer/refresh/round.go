package refresh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"geodns/internal/limit"
	"geodns/internal/transfer/fetch"
	"geodns/internal/wire"
	"geodns/internal/zone"
)

// begin starts a refresh round by adding the zone to its first primary's queue.
func (r *Refresher) begin(e *entry, now time.Time) {
	rd := &round{plan: slices.Clone(e.primaries), full: e.request.full || e.fullPending || e.state.Held && e.key != e.configuredKey(), urgent: e.urgent()}
	e.fullPending = rd.full
	e.cancelPoll()
	// Query the sender of the NOTIFY first (RFC 1996 3.11), unless another primary has a newer
	// version. The rest follow in configured order.
	first := e.request.first
	if e.behind() {
		first = e.ahead[0].of
	}
	if i := slices.IndexFunc(rd.plan, func(p fetch.Primary) bool { return p.Addr == first }); i > 0 {
		p := rd.plan[i]
		rd.plan = slices.Insert(slices.Delete(rd.plan, i, i+1), 0, p)
	}
	e.request, e.round, e.began = request{}, rd, now
	r.setLossDeadline(e, now.Add(pulseWait))
	r.advance(e, now)
}

// advance queues the zone at the round's next primary, or ends the round.
func (r *Refresher) advance(e *entry, now time.Time) {
	rd := e.round
	for rd.next < len(rd.plan) {
		p := r.peer(rd.plan[rd.next].Addr)
		if !p.shouldSkip(now) {
			r.enqueue(e, p, now)
			return
		}
		rd.skip(rd.plan[rd.next])
		rd.next++
	}
	if rd.ok || len(rd.skipped) == 0 {
		r.finishRound(e, now)
		return
	}
	// All remaining primaries are dead. Wait for the one whose backoff ends first, but no longer
	// than the retry interval.
	rd.plan = []fetch.Primary{slices.MinFunc(rd.skipped, func(a, b fetch.Primary) int {
		return r.peer(a.Addr).until.Compare(r.peer(b.Addr).until)
	})}
	rd.next = 0
	p := r.peer(rd.plan[0].Addr)
	if !slices.ContainsFunc(rd.errs, func(f failure) bool { return f.of == p.addr }) {
		rd.setError(p.addr, fmt.Errorf("waiting to retry %s, which did not respond to queries for other zones; check that it is running and not blocked by a firewall", p.addr))
	}
	e.state.LastError = rd.errorText()
	e.parked = p
	r.planRetry(e, now)
	if e.request.set && !e.satisfies(&e.request) {
		rd.waitDeadline = now // the request needs a new round
	}
	rd.waitDeadline = cmp.Or(rd.waitDeadline, e.due) // another failed attempt must not extend the wait
	e.due = rd.waitDeadline
	r.enqueue(e, p, now)
}

func (r *Refresher) enqueue(e *entry, p *primary, now time.Time) {
	e.at = waiting
	if e.round.urgent {
		p.urgent.push(e)
	} else {
		p.routine.push(e)
	}
	r.list(p, now)
	r.agenda.Set(&e.Item, e.next())
}

// list adds a primary to the ready queue if it has waiting zones and can accept another attempt.
func (r *Refresher) list(p *primary, now time.Time) {
	if p.waiting() == 0 || p.listed {
		return
	}
	if p.free(now, r.o.PerPrimary) {
		p.listed = true
		r.ready = append(r.ready, p)
		return
	}
	if p.inBackoff(now) {
		r.agenda.Set(&p.Item, p.until)
	}
}

// SetMaxConcurrent changes the limit on concurrent attempts.
func (r *Refresher) SetMaxConcurrent(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.o.MaxConcurrent, r.o.PerPrimary = n, max(1, n/4)
	r.loop.Wake()
}

// dispatch starts attempts in round-robin order of primaries, up to the concurrency limit.
func (r *Refresher) dispatch(ctx context.Context, jobs *sync.WaitGroup, now time.Time) {
	for r.running < r.o.MaxConcurrent && len(r.ready) > 0 {
		p := r.ready[0]
		r.ready = slices.Delete(r.ready, 0, 1)
		p.listed = false
		if !p.free(now, r.o.PerPrimary) {
			r.list(p, now)
			continue
		}
		e := p.take()
		if e == nil {
			continue
		}
		p.running++
		r.running++
		if r.running == r.o.MaxConcurrent || p.running == r.o.PerPrimary {
			r.o.Reached.Add(limit.TransfersIn)
		}
		e.at, e.parked = asking, nil
		e.cancelPoll()
		e.state.LastTry = now
		r.agenda.Set(&e.Item, e.next())
		if e.fails == 0 && e.round.next == 0 && p.fails == 0 { // queueing time does not count towards the loss deadline
			r.extendLossDeadline(e, now.Add(pulseWait))
		}
		a := attempt{r: r, e: e, peer: p, primary: e.round.plan[e.round.next], full: e.round.full, wasDead: p.dead()}
		a.ctx, e.cancel = context.WithCancel(ctx)
		jobs.Go(a.run)
		r.list(p, now)
	}
}

// attempt is a refresh of one zone from one primary.
type attempt struct {
	r       *Refresher
	e       *entry
	ctx     context.Context
	peer    *primary
	primary fetch.Primary
	full    bool
	wasDead bool // the primary was marked dead when the attempt started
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
	if e.gone || a.ctx.Err() != nil && fetch.CauseOf(err) == fetch.Cancelled {
		e.at = idle
		return
	}
	rd := e.round
	if ok {
		rd.ok, rd.full = true, false
	}
	rd.setError(a.primary.Addr, err)
	// Query a dead primary again, also if it recovered during the attempt. Any other has no backoff,
	// so the round would query it in a tight loop.
	if retry := fetch.CauseOf(err) == fetch.Unreachable && (a.wasDead || a.peer.dead()); retry && hasPrimary(e.primaries, a.primary.Addr) {
		rd.skip(a.primary)
	} else {
		rd.unskip(a.primary.Addr)
	}
	if err != nil {
		r.o.Log.Debug("cannot refresh zone from this primary", "event", "refresh-attempt-failed", "zone", wire.NameString(e.apex), "primary", a.primary.Addr, "error", err)
	}
	rd.next++
	if done {
		rd.next = len(rd.plan)
		rd.skipped = nil
	}
	r.advance(e, now)
}

func (r *Refresher) updateLiveness(p *primary, e *entry, err error, now time.Time) {
	var f *fetch.Error
	cause := fetch.Denied // any result other than a fetch.Error counts as a response
	if errors.As(err, &f) {
		cause = f.Cause
	}
	switch cause {
	case fetch.Cancelled, fetch.Stalled, fetch.Local:
		// These errors do not show whether the primary is alive.
	case fetch.Unreachable:
		if p.recordNoResponse(e, now) {
			r.o.Log.Warn("primary is not responding: its zones will wait or use other primaries", "event", "primary-unreachable", "primary", p.addr, "error", err)
			r.redistribute(p, now)
			r.pollOrphans(now)
		}
	default:
		if p.answered(now) {
			r.o.Log.Info("primary is responding again", "event", "primary-recovered", "primary", p.addr)
			r.retryOrphans(p, now)
		}
	}
}

// redistribute moves the zones queued at a newly dead primary to their other primaries.
func (r *Refresher) redistribute(p *primary, now time.Time) {
	var all []*entry
	for _, q := range []*queue{&p.urgent, &p.routine} {
		for e := q.pop(); e != nil; e = q.pop() {
			all = append(all, e)
		}
	}
	for _, e := range all {
		r.advance(e, now)
	}
}

// try refreshes the zone from the primary. ok is true if the copy is now fresh; done is true if the
// other primaries can be skipped.
func (a *attempt) try() (ok, done bool, err error) {
	// A panic in one zone's callback must not stop the other zones.
	defer func() {
		if p := recover(); p != nil {
			ok, done = false, false
			err = fmt.Errorf("internal error: %v; please report it and include the log", p)
			a.r.o.Log.Error("panic while refreshing a zone", "event", "refresh-panicked", "zone", wire.NameString(a.e.apex), "panic", p, "stack", string(debug.Stack()))
		}
	}()
	have := a.r.current(a.e, a.full)
	var seen *fetch.SOAResult
	if have != nil {
		s, err := a.serial(have)
		if err != nil {
			return false, false, err
		}
		a.recordSerial(s.Serial)
		if seen = &s; !wire.NewerSerial(s.Serial, have.Serial()) {
			return a.compare(have, seen)
		}
	}
	got, err := a.r.o.Fetch(a.ctx, a.primary, a.e.apex, have, func() { a.r.noteProgress(a.e) })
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

// serial queries the SOA. For monitored zones it uses a short timeout and queries the other
// primaries in parallel, in case this one is dead.
func (a *attempt) serial(have *zone.Zone) (fetch.SOAResult, error) {
	a.r.mu.Lock()
	monitored, all := a.r.isMonitored(a.e), a.e.primaries
	a.r.mu.Unlock()
	if !monitored {
		return a.r.o.Serial(a.ctx, a.primary, a.e.apex)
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
	seen, err := a.r.o.Serial(ctx, a.primary, a.e.apex)
	if err != nil && ctx.Err() != nil && a.ctx.Err() == nil {
		err = &fetch.Error{
			Cause: fetch.Unreachable, From: a.primary.Addr, Apex: a.e.apex, Request: "SOA",
			Problem: fmt.Sprintf("no response within %v", pulseWait), Remedy: "check that the primary is running and not blocked by a firewall",
		}
	}
	return seen, err
}

// checkOther checks whether another primary has the local version or a newer one.
func (a *attempt) checkOther(ctx context.Context, p fetch.Primary, have *zone.Zone) {
	seen, err := a.r.o.Serial(ctx, p, a.e.apex)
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
	a.e.recordSerial(a.primary.Addr, serial)
}

// compare handles a primary that has nothing newer. An equal serial confirms the copy, but the
// other primaries are still checked for a newer version.
func (a *attempt) compare(have *zone.Zone, seen *fetch.SOAResult) (ok, done bool, err error) {
	if seen.Serial != have.Serial() {
		return false, false, older(a.primary, a.e.apex, seen.Serial, have.Serial())
	}
	if !a.confirm(have, seen) {
		return a.try() // the copy expired in the meantime
	}
	return true, false, nil
}

// confirm marks the copy as fresh if it still exists.
func (a *attempt) confirm(have *zone.Zone, seen *fetch.SOAResult) (there bool) {
	a.e.serving.Lock()
	defer a.e.serving.Unlock()
	return a.r.markFresh(a, have, seen, "")
}

func older(p fetch.Primary, apex []byte, there, here uint32) error {
	return fmt.Errorf("primary %s has serial %d for zone %s, which is not newer than the local serial %d; keeping the local copy. If the primary has the correct data, raise its serial above %d, or force a transfer with 'geodns zone retransfer --full %s'",
		p.Addr, there, wire.NameString(apex), here, here, wire.NameString(apex))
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
	if err := r.o.Accept(e.apex, got); err != nil {
		return false, false, fmt.Errorf("%s of %s from %s (serial %d) was rejected: %w", got.Kind, wire.NameString(e.apex), a.primary.Addr, got.Serial, err)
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
	r.o.Install(e.apex, got)
	if seen != nil && seen.Serial != got.Serial {
		seen = nil // the SOA response was for a different version
	}
	r.markFresh(a, got.Zone, seen, got.Kind)
	attrs := []any{"zone", wire.NameString(e.apex), "serial", got.Serial, "primary", a.primary.Addr, "kind", got.Kind, "octets", got.Octets}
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
	times := r.o.timesOf(z)
	r.mu.Lock()
	defer r.mu.Unlock()
	e, now := a.e, time.Now()
	if e.gone || e.expired && kind == "" {
		return false
	}
	e.times = times
	e.expires = expiry(now, e.expires, &times, seen, kind == "")
	e.expired = false
	s := &e.state
	s.Held, s.Serial, s.Primary, s.LastOK = true, z.Serial(), a.primary.Addr, now
	e.compare()
	if kind != "" {
		s.Kind, e.supplier, e.key = kind, a.primary.Addr, keyOf(&a.primary)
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
		if e.request.set && !e.satisfies(&e.request) || e.mayBeBehind() {
			wait = 0
		}
		r.o.Timers.Save(e.apex, Timers{
			Serial: e.state.Serial, Refreshed: ok, Refresh: ok.Add(wait), Expire: e.expires,
			Primary: e.supplier.String(), Key: e.key, NeedsAXFR: e.fullPending || e.request.full,
		})
	}
}

// finishRound ends a round and schedules the next.
func (r *Refresher) finishRound(e *entry, now time.Time) {
	rd := e.round
	e.at, e.round, e.parked = idle, nil, nil
	if rd.ok {
		e.fails, e.state.LastError = 0, ""
		e.due = now.Add(jittered(e.times.refresh))
		// A copy obtained from another secondary may expire before the next refresh is due (RFC
		// 7314).
		rest := e.expires.Sub(now)
		e.due = earlier(e.due, now.Add(r.o.bounded(max(rest-e.times.retry, rest/2))))
		if e.unsure > 0 {
			if e.unsure--; len(rd.errs)+len(rd.skipped) == 0 {
				e.unsure = 0
			}
			r.save(e)
		}
		if routine := e.due; e.mayBeBehind() {
			r.planRetry(e, now)
			e.due = earlier(e.due, routine) // an SOA's retry interval may exceed its refresh interval
		}
		if r.isMonitored(e) {
			e.planPoll(now.Add(jittered(pulse)))
		}
		if text := rd.errorText(); text != e.state.Warning {
			e.state.Warning = text
			if text != "" {
				r.o.Log.Warn("zone refreshed, but some of its primaries failed", "event", "refresh-degraded", "zone", wire.NameString(e.apex), "error", text)
			}
		}
	} else {
		r.failed(e, rd, now)
	}
	if e.request.set && !e.satisfies(&e.request) {
		r.requestRefresh(e, e.request, now)
		return
	}
	e.request = request{}
	r.agenda.Set(&e.Item, e.next())
}

// failed logs an unsuccessful refresh round and schedules a retry.
func (r *Refresher) failed(e *entry, rd *round, now time.Time) {
	r.planRetry(e, now)
	if e.mayBeBehind() && e.fails < quickRetries {
		e.due = earlier(e.due, now.Add(jittered(r.o.bounded(firstRetry<<e.fails))))
	}
	if e.behind() {
		r.save(e) // after a restart, try again first
	}
	e.fails++
	r.setLossDeadline(e, now)
	text := rd.errorText()
	if len(rd.plan) == 0 {
		text = "the zone has no primaries; add them in the \"secondary\" section of geodns.yaml"
	}
	log := r.o.Log.Warn
	if text == e.state.LastError {
		log = r.o.Log.Debug // already logged
	}
	e.state.LastError, e.state.Warning = text, ""
	log("zone refresh failed", "event", "refresh-failed", "zone", wire.NameString(e.apex), "error", text, "next", e.due, "expires", e.expires)
}
