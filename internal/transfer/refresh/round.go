package refresh

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/lasting"
	"geodns/internal/base/lists"
)

// begin starts a round that serves the pending request. It queries the sender of a NOTIFY first
// (RFC 1996 3.11), unless another primary has a newer version.
func (r *Refresher) begin(e *entry, now time.Time) {
	if e.behind() {
		e.first = e.ahead[0].of
	}
	e.round = e.newRound(e.first)
	keyChanged := e.state.Held && e.key != e.configuredKey()
	e.fullPending = e.fullPending || e.wanted == transfer || keyChanged
	e.wanted = nothing
	e.first = netip.AddrPort{}
	e.began = now
	e.cancelPoll()
	r.setLossDeadline(e, now.Add(pulseWait))
	r.advance(e, now)
}

// beginTrial lets the next idle zone that awaits a dead primary test it.
func (r *Refresher) beginTrial(p *primary, now time.Time) {
	for range p.awaiting.len() {
		e := p.awaiting.pop()
		p.awaiting.push(e)
		if e.at == idle && e.wanted == nothing {
			e.round = e.newRound(p.addr)
			e.round.trial = true
			r.advance(e, now)
			return
		}
	}
}

// newRound plans a round that starts with first. The rest follow in configured order.
func (e *entry) newRound(first netip.AddrPort) *round {
	plan := slices.Clone(e.primaries)
	if i := indexOf(plan, first); i > 0 {
		plan = slices.Insert(slices.Delete(plan, i, i+1), 0, e.primaries[i])
	}
	return &round{plan: plan, urgent: e.urgent()}
}

// advance queues the zone at the round's next primary, or ends the round.
func (r *Refresher) advance(e *entry, now time.Time) {
	for rd := e.round; rd.next < len(rd.plan); rd.next++ {
		p := r.peer(rd.plan[rd.next].Addr)
		if p.shouldSkip(now) {
			rd.missed = append(rd.missed, p.addr)
			continue
		}
		e.at, e.in = waiting, &p.routine
		if rd.urgent {
			e.in = &p.urgent
		}
		e.in.push(e)
		r.list(p, now)
		r.schedule(e)
		return
	}
	r.finish(e, now)
}

// finish ends a round and schedules the next.
func (r *Refresher) finish(e *entry, now time.Time) {
	rd := e.round
	tried := rd.ok || len(rd.errs) > 0
	allResponded := len(rd.errs)+len(rd.missed) == 0
	askedEnough := allResponded || e.retries >= unsureRetries
	if e.unsure && rd.ok && e.wanted == nothing && askedEnough {
		e.unsure = false
		r.save(e)
	}
	poll := pulseRetry
	e.due = now.Add(r.retryDelay(e, tried))
	if rd.ok {
		e.releaseReaders()
		poll = pulse
		e.due = earlier(e.due, now.Add(r.refreshDelay(e, now)))
	} else {
		r.setLossDeadline(e, now)
	}
	if tried {
		e.retries++
		e.failed = !rd.ok
	}
	if rd.ok && !e.mayBeBehind() {
		e.retries, e.due = 0, now.Add(r.refreshDelay(e, now))
	}
	r.await(e, rd.missed, now)
	if e.behind() {
		r.save(e) // after a restart, try again first
	}
	e.cancelPoll()
	if r.isMonitored(e) {
		e.planPoll(now.Add(r.jittered(poll)))
	}
	r.report(e, tried)
	r.rest(e, now)
}

// report records the errors of a round, and logs a failure that is new, or over.
func (r *Refresher) report(e *entry, tried bool) {
	text, s := e.round.errorText(), &e.state
	if e.round.ok {
		r.logSuccess(e, text)
		s.LastError, s.Warning = "", text
		s.Cause = nil
		return
	}
	text = cmp.Or(text, `the zone has no primaries; add them in the "secondary" section of geodns.yaml`)
	log := r.o.Log.Debug
	isUnexpected := func(f failure) bool { return !errors.Is(f.err, ErrMoving) }
	moving := tried && !slices.ContainsFunc(e.round.errs, isUnexpected)
	noneTried := !tried && len(e.primaries) > 0 // primary-unreachable has said why
	if !moving && !noneTried && e.failure.Update(e.round.faultKind()) == lasting.Began {
		log = r.o.Log.Warn
	}
	if s.LastError == "" {
		s.FailingSince = time.Now()
	}
	s.LastError, s.Warning = text, ""
	s.Cause = errors.Join(lists.Map(e.round.errs, func(f failure) error { return f.err })...)
	log("zone refresh failed", "event", "refresh-failed", "zone", e.apex.String(),
		"error", text, "next", e.due, "expires", e.expires)
}

// logSuccess logs what a successful round has changed. errorText has the errors of the primaries that failed.
func (r *Refresher) logSuccess(e *entry, errorText string) {
	if e.failure.Update(lasting.None) == lasting.Ended {
		r.o.Log.Info("zone refresh works again", "event", "refresh-recovered", "zone", e.apex.String())
	}
	// A round that has skipped some primaries does not show that they are back.
	switch rd := e.round; {
	case len(rd.errs) > 0 && e.degradation.Update(rd.faultKind()) == lasting.Began:
		r.o.Log.Warn("zone refreshed, but some of its primaries failed", "event", "refresh-degraded",
			"zone", e.apex.String(), "error", errorText)
	case rd.passed == len(rd.plan) && e.degradation.Update(lasting.None) == lasting.Ended:
		r.o.Log.Info("all primaries of the zone work again", "event", "refresh-recovered", "zone", e.apex.String())
	}
}

// rest makes a zone idle until its next round, or a trial.
func (r *Refresher) rest(e *entry, now time.Time) {
	e.at, e.round = idle, nil
	if e.pending() {
		r.requestRefresh(e, e.wanted, now)
	} else {
		e.wanted = nothing
	}
	for i := range e.primaries {
		r.list(r.peer(e.primaries[i].Addr), now)
	}
	r.schedule(e)
}

// await makes a zone await exactly the missed primaries. It is due if one has already revived.
func (r *Refresher) await(e *entry, missed []netip.AddrPort, now time.Time) {
	for i := range e.primaries {
		switch p := r.peer(e.primaries[i].Addr); {
		case !slices.Contains(missed, p.addr):
			p.awaiting.remove(e)
		case p.dead():
			p.awaiting.push(e)
		default:
			e.due = now
		}
	}
}

// awaited returns a primary that the zone awaits, or nil.
func (r *Refresher) awaited(e *entry) *primary {
	for i := range e.primaries {
		if p := r.peer(e.primaries[i].Addr); p.awaiting.has(e) {
			return p
		}
	}
	return nil
}
