package refresh

import (
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/steer/failoversync"
)

// A primary counts as reachable if it returned a correctly signed serial within LostAfter and that
// version is present locally or could be transferred. A primary that responds but refuses
// transfers, has a wrong clock or serves old data therefore counts as lost, just as if it were
// down.

// Link returns the state of the link to a zone's primaries: reachable, lost or still connecting. It
// also schedules an early query; later queries depend on Copies.Monitored.
func (r *Refresher) Link(apex wire.Domain) failoversync.Link {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.zones[apex]
	if e == nil {
		return failoversync.Connecting
	}
	if soon := time.Now().Add(pulse); e.at == idle && e.state.Held && e.due.After(soon) {
		e.planPoll(soon)
		if e.began.IsZero() {
			e.due = soon // the first query bypasses the poll queue
		}
		r.schedule(e)
		r.loop.Wake()
	}
	return e.link
}

// CheckPrimaries queries a zone's primaries immediately and reports whether any returned a usable response.
func (r *Refresher) CheckPrimaries(apex wire.Domain) (heard bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.zones[apex]
	if e == nil {
		return false
	}
	begin := time.Now()
	e.waiters++
	r.requestRefresh(e, check, begin)
	r.loop.Wake()
	undecided := func() bool {
		if !e.lastContact.Before(begin) {
			return false // a primary has responded
		}
		return e.at != idle || e.began.Before(begin) || r.awaited(e) != nil
	}
	for undecided() && time.Since(begin) < pulseWait {
		r.mu.Unlock()
		time.Sleep(askEvery)
		r.mu.Lock()
	}
	e.waiters--
	r.setLink(e, !e.lastContact.Before(begin))
	return e.link == failoversync.Connected
}

// isMonitored reports whether the zone's primaries need liveness monitoring.
func (r *Refresher) isMonitored(e *entry) bool {
	return e.waiters > 0 || (e.state.Held && r.o.Copies.Monitored(e.apex))
}

// setLink marks the zone's primaries as reachable or lost, and clears the loss deadline.
func (r *Refresher) setLink(e *entry, heard bool) {
	e.lost = time.Time{}
	link := failoversync.Lost
	if heard {
		link, e.lastContact = failoversync.Connected, time.Now()
	}
	if e.link != link {
		if r.isMonitored(e) {
			r.pollAlike(e)
			r.changedLinks = append(r.changedLinks, e.apex)
			r.loop.Wake()
		}
		e.link = link
	}
	r.schedule(e)
}

// setLossDeadline sets the time after which the zone's primaries count as lost, which is no earlier
// than until. An existing deadline is left unchanged.
func (r *Refresher) setLossDeadline(e *entry, until time.Time) {
	if e.link != failoversync.Lost && e.lost.IsZero() {
		e.lost = until
		r.extendLossDeadline(e, e.lastContact.Add(LostAfter))
	}
}

// extendLossDeadline postpones a pending deadline. It never sets a new one.
func (r *Refresher) extendLossDeadline(e *entry, until time.Time) {
	if !e.lost.IsZero() && until.After(e.lost) {
		e.lost = until
	}
	r.schedule(e)
}

// markLost marks the zone's primaries as lost, unless the zone is only waiting in a responsive
// primary's queue.
func (r *Refresher) markLost(e *entry, now time.Time) {
	if r.queued(e, now) {
		wait := pulse
		if !e.state.Held {
			// Nothing follows the link of a zone without a copy, and a new secondary has all its zones queued.
			wait = max(pulse, 3*now.Sub(e.began))
		}
		r.extendLossDeadline(e, now.Add(wait))
		return
	}
	r.setLink(e, false)
	if r.isMonitored(e) {
		r.o.Log.Warn("primary lost: no longer following its failover decisions; 'geodns failback' can now be run on this server",
			"event", "primary-lost", "zone", e.apex.String(), "error", e.state.LastError)
	}
}

// queued reports whether the zone is merely queued behind other zones at a responsive primary.
func (r *Refresher) queued(e *entry, now time.Time) bool {
	return e.at == waiting && now.Sub(r.peer(e.round.plan[e.round.next].Addr).alive) < pulseWait
}

// noteProgress records that a newer version exists or is being transferred. This postpones the loss
// deadline, unless the last attempt failed.
func (r *Refresher) noteProgress(e *entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.link != failoversync.Lost && !e.failed {
		e.lost = time.Time{}
		r.setLossDeadline(e, time.Now().Add(LostAfter)) // the transfer may still stall
		if e.link == failoversync.Connected {
			e.lastContact = time.Now()
		}
	}
}
