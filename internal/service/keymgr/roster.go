package keymgr

import (
	"iter"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

// After a change, the pause between a zone's checks doubles from firstPause to maxPause, or to
// restPause if the zone is secure or only waits for caches.
const firstPause, maxPause, restPause = time.Second, 10 * time.Minute, time.Hour

// pausePerZone lengthens the first pauses of routine checks, so that many new zones together cause about 20
// repeated checks a second. The waits that these checks start take over an hour.
const pausePerZone = 50 * time.Millisecond

// longestPerZone lengthens maxPause, so that 10,000 zones that await their DS cause under three queries a second.
const longestPerZone = restPause / 10_000

// roster holds the entries, and decides when each is checked next. It is not safe for concurrent use.
type roster struct {
	byName map[wire.Domain]*entry
	below  map[wire.Domain][]*entry // by each ancestor's name, for the DS records of a parent
	// unconfirmed holds the zones that were unconfirmed after their last check.
	unconfirmed map[*entry]bool
	queue       due.Queue
	loop        due.Loop
	// changes counts the events that outdate a summary.
	changes atomic.Uint64
}

// entry returns a zone's entry, which it creates if necessary.
func (r *roster) entry(name wire.Domain) *entry {
	e := r.byName[name]
	if e == nil {
		e = &entry{apex: name, state: state{Zone: name.String()}, inquiring: make(chan struct{}, 1)}
		e.item.Value = e
		r.byName[name] = e
		for above := range ancestors(name) {
			r.below[above] = append(r.below[above], e)
		}
	}
	return e
}

func ancestors(name wire.Domain) iter.Seq[wire.Domain] {
	return func(yield func(wire.Domain) bool) {
		for above := name.Parent(); above != ""; above = above.Parent() {
			if !yield(above) {
				return
			}
		}
	}
}

func (r *roster) checkSoon(e *entry) {
	e.pause = 0
	e.gate.justAsked = false
	r.changes.Add(1)
	r.queue.Set(&e.item, time.Now())
	r.loop.Wake()
}

// awaitsCheck reports whether checkSoon has been called, and that check has not been taken from the queue.
func (e *entry) awaitsCheck() bool { return e.item.Scheduled() && e.pause == 0 }

func (r *roster) refreshParents(name wire.Domain) {
	for above := range ancestors(name) {
		if p := r.byName[above]; p != nil {
			p.value = nil
			r.checkSoon(p)
		}
	}
}

// unconfirmed reports whether the next answer could show that the zone is served with wrong keys.
func (e *entry) unconfirmed() bool {
	return e.state.Doubt != "" || (e.gate.seen != nil && !e.gate.seen.answered())
}

// routine reports whether a zone's next check can wait: nothing is known to be wrong, and its keys are not being changed.
func (e *entry) routine() bool {
	p := e.state.Phase
	steady := p == control.KeysPublishing || p == control.KeysAwaitingDS || p == control.KeysSecure
	failing := e.refusal != nil || e.unsaved != nil
	return steady && !failing && len(e.gate.withheld()) == 0
}

// atRest reports whether a zone is secure, and nothing is known to be wrong with it.
func (e *entry) atRest() bool {
	signing := e.refusal == nil && e.value != nil
	return signing && e.state.Phase == control.KeysSecure && e.seen.servers.is != no
}

// leastPause returns the pause with which a zone's checks begin to back off.
func (r *roster) leastPause(e *entry) time.Duration {
	if !e.routine() {
		return firstPause
	}
	zones := len(r.byName)
	if e.unconfirmed() {
		// A few such zones are asked about again soon. Without a resolver, all zones may be unconfirmed.
		zones = len(r.unconfirmed)
	}
	return max(firstPause, time.Duration(zones)*pausePerZone)
}

// longestPause returns the pause at which a zone's checks stop backing off, unless it is at rest.
func (r *roster) longestPause(e *entry) time.Duration {
	if !e.routine() {
		return maxPause
	}
	return max(maxPause, time.Duration(len(r.byName))*longestPerZone)
}

// schedule sets the time of a zone's next check, after one has ended. local is false for a secondary zone.
func (r *roster) schedule(e *entry, local bool) {
	s := &e.state
	if e.unconfirmed() {
		r.unconfirmed[e] = true
	} else {
		delete(r.unconfirmed, e)
	}
	if e.awaitsCheck() {
		return
	}
	if len(s.with(key.signs)) == 0 && e.refusal == nil {
		return // there is nothing to check
	}
	e.pause = min(max(r.leastPause(e), 2*e.pause), restPause)
	pause := min(e.pause, r.longestPause(e))
	if left := s.wait() - s.Waited; s.Waiting && left > 0 {
		pause = min(e.pause, left)
	} else if e.atRest() || !local {
		pause = restPause
	}
	if e.unconfirmed() {
		pause = min(pause, maxPause)
	}
	now := time.Now()
	endsWait := s.Waiting && pause == s.wait()-s.Waited
	if pause > firstPause && !endsWait {
		pause = due.OnBeat(now, pause) // many zones share one wake-up
	}
	r.queue.Set(&e.item, now.Add(pause))
	r.loop.Wake()
}
