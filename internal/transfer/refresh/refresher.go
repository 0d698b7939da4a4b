package refresh

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/failoversync"
	"geodns/internal/transfer/fetch"
)

// Refresher keeps secondary zones up to date. It is safe for concurrent use.
type Refresher struct {
	o    Options
	loop due.Loop

	setting sync.Mutex // serialises calls to SetZones

	mu           sync.Mutex
	zones        map[wire.Domain]*entry
	peers        map[netip.AddrPort]*primary
	agenda       due.Queue  // timers for zones, poll queues and primary backoffs
	ready        []*primary // round-robin queue of primaries with spare capacity and waiting zones
	running      int
	installing   int           // zones being installed that no longer count towards MaxConcurrent
	changedLinks []wire.Domain // zones to pass to the next Options.OnLinkChange call
}

// New returns a Refresher with no zones. It is idle until Run is called.
func New(o Options) *Refresher {
	o.MaxConcurrent, o.Log = cmp.Or(o.MaxConcurrent, DefaultMaxConcurrent), cmp.Or(o.Log, slog.Default())
	o.Random = cmp.Or(o.Random, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	return &Refresher{o: o, loop: due.NewLoop(), zones: map[wire.Domain]*entry{}, peers: map[netip.AddrPort]*primary{}}
}

// SetZones replaces the set of zones. Existing zones keep their state and get the new primaries.
// Before returning, SetZones calls Expire for new zones that expired while the server was stopped.
// No callback runs for a removed zone after it returns.
func (r *Refresher) SetZones(zones []Zone) { r.setZones(zones, true) }

// AddZones is like SetZones, but keeps the zones that are not listed.
func (r *Refresher) AddZones(zones []Zone) { r.setZones(zones, false) }

func (r *Refresher) setZones(zones []Zone, removeOthers bool) {
	r.setting.Lock()
	defer r.setting.Unlock()
	fresh := r.newEntries(zones)
	r.mu.Lock()
	now := time.Now()
	named := make(map[wire.Domain]bool, len(zones))
	var expired, removed []*entry
	for i := range zones {
		apex := zones[i].Apex
		named[apex] = true
		if e := r.zones[apex]; e != nil {
			r.setPrimaries(e, zones[i].Primaries, now)
			continue
		}
		e := fresh[apex]
		r.zones[apex] = e
		r.count(e.primaries, 1)
		if e.state.Held && !now.Before(e.expires) {
			e.expire()
			expired = append(expired, e)
		}
		e.due = now.Add(time.Duration(i - len(zones))) // preserve the order, because adjacent zones share database pages
		if !e.urgent() {
			e.due = now.Add(time.Duration(r.o.Random.Int64N(int64(spread)*int64(len(fresh)) + 1)))
		}
		r.schedule(e)
	}
	if removeOthers {
		for apex, e := range r.zones {
			if !named[apex] {
				r.remove(e, now)
				removed = append(removed, e)
			}
		}
	}
	r.mu.Unlock()
	for _, e := range removed {
		e.waitForCallbacks() // otherwise a zone installed concurrently would never be removed
	}
	for _, e := range expired {
		r.endExpired(e)
	}
	r.loop.Wake()
}

// newEntries creates entries for new zones and restores their stored state.
func (r *Refresher) newEntries(zones []Zone) map[wire.Domain]*entry {
	r.mu.Lock()
	fresh := map[wire.Domain]*entry{}
	for i := range zones {
		if apex := zones[i].Apex; r.zones[apex] == nil && fresh[apex] == nil {
			e := &entry{apex: apex, primaries: slices.Clone(zones[i].Primaries), link: failoversync.Connecting}
			e.Value = e
			e.state.Apex = e.apex
			fresh[apex] = e
		}
	}
	r.mu.Unlock()
	now := time.Now()
	for _, e := range fresh {
		r.restore(e, now)
	}
	return fresh
}

// restore initialises a new entry from its copy and stored timers.
func (r *Refresher) restore(e *entry, now time.Time) {
	z := r.o.Copies.Have(e.apex)
	if z == nil {
		return
	}
	e.times = timesOf(z)
	e.uncompared = true
	e.state.Held, e.state.Serial = true, z.Serial()
	e.expires, e.key = now.Add(e.times.expire), e.configuredKey()
	if r.o.Timers == nil {
		return
	}
	t, ok := r.o.Timers.Load(e.apex)
	if !ok {
		return
	}
	// A wrong clock must not extend the copy's lifetime.
	e.expires = earlier(t.Expire, e.expires)
	e.state.LastOK = t.Refreshed
	if addr, err := netip.ParseAddrPort(t.Primary); err == nil {
		e.state.Primary, e.supplier = addr, addr
	}
	e.key = cmp.Or(t.Key, e.configuredKey())
	e.fullPending = t.NeedsAXFR
	if t.Refresh.Equal(t.Refreshed) {
		e.wanted, e.unsure = check, true
	}
}

// setPrimaries updates the primaries of an existing zone.
func (r *Refresher) setPrimaries(e *entry, primaries []fetch.Primary, now time.Time) {
	same := slices.EqualFunc(e.primaries, primaries, func(a, b fetch.Primary) bool {
		return a.Addr == b.Addr && a.Key == b.Key && a.Source == b.Source && (a.TLS == nil) == (b.TLS == nil)
	})
	if !same {
		r.await(e, nil, now)
		// Finish the current attempt, but skip the remaining old primaries.
		if e.at == asking {
			e.round.plan = e.round.plan[:e.round.next+1]
		}
		r.requestRefresh(e, check, now)
	}
	r.count(primaries, 1)
	r.count(e.primaries, -1)
	e.primaries = slices.Clone(primaries)
	e.ahead = slices.DeleteFunc(e.ahead, func(s seenSerial) bool { return indexOf(primaries, s.of) < 0 })
	e.compare()
}

// count adds n to each primary's zone count.
func (r *Refresher) count(primaries []fetch.Primary, n int) {
	for i := range primaries {
		p := r.peer(primaries[i].Addr)
		p.zones += n
		r.forget(p)
	}
}

// peer returns the primary for addr, creating it if needed.
func (r *Refresher) peer(addr netip.AddrPort) *primary {
	p := r.peers[addr]
	if p == nil {
		p = &primary{addr: addr}
		p.Value = p
		r.peers[addr] = p
	}
	return p
}

// forget drops a primary if it has no zones and no attempts in flight.
func (r *Refresher) forget(p *primary) {
	if p.zones > 0 || p.running > 0 {
		return
	}
	r.agenda.Set(&p.Item, time.Time{})
	delete(r.peers, p.addr)
}

func (r *Refresher) remove(e *entry, now time.Time) {
	e.gone = true
	e.releaseReaders()
	e.cancelPoll()
	e.in.remove(e)
	r.await(e, nil, now)
	if e.cancel != nil {
		e.cancel()
	}
	r.agenda.Set(&e.Item, time.Time{})
	delete(r.zones, e.apex)
	r.count(e.primaries, -1)
}

// waitForCallbacks waits for a running Install or Expire to finish.
func (e *entry) waitForCallbacks() {
	e.serving.Lock()
	defer e.serving.Unlock()
}

// Notified schedules a refresh after a NOTIFY (RFC 1996), starting with the sender. It skips the
// refresh if serial is that of the local copy. It reports whether the zone is
// known and from is one of its primaries. transfer.Exchanger has already chosen the response.
func (r *Refresher) Notified(apex wire.Domain, from netip.Addr, serial *uint32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.zones[apex]
	if e == nil {
		return false
	}
	i := slices.IndexFunc(e.primaries, func(p fetch.Primary) bool { return p.Addr.Addr().Unmap() == from.Unmap() })
	if i < 0 {
		return false
	}
	now := time.Now()
	p := r.peer(e.primaries[i].Addr)
	if p.notified(now) {
		r.o.Log.Info("primary may be back: NOTIFY received", "event", "primary-recovered", "primary", p.addr)
		r.revived(p, now)
	}
	if serial == nil || !e.state.Held || wire.NewerSerial(*serial, e.state.Serial) {
		w := check
		if serial != nil {
			w = announced
			e.recordSerial(p.addr, *serial, false)
		}
		e.first = p.addr
		e.unsure = e.unsure || serial == nil
		e.retries = 0
		r.requestRefresh(e, w, now)
		r.save(e) // the primary does not repeat a NOTIFY that was acknowledged
	} else if e.state.LastError != "" || e.state.Warning != "" || e.at == asking || *serial != e.state.Serial {
		// The primary may be back without a new version. A query in flight may have been sent before that.
		// A lower serial may be that of a restored primary, which the check then reports.
		e.first = p.addr
		r.requestRefresh(e, check, now)
	}
	r.loop.Wake()
	return true
}

// Retransfer refreshes a zone immediately. If full is set, it forces an AXFR regardless of the
// serial.
func (r *Refresher) Retransfer(apex wire.Domain, full bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.zones[apex]
	if e == nil {
		return fmt.Errorf("cannot retransfer %s: it is not a secondary zone; add it to the \"secondary\" section of geodns.yaml",
			apex.String())
	}
	w := check
	if full {
		w = transfer
	}
	r.requestRefresh(e, w, time.Now())
	r.save(e) // the request must survive a restart
	r.loop.Wake()
	return nil
}

// RetryFailed immediately retries the zones whose last round failed, in case the cause has been
// fixed.
func (r *Refresher) RetryFailed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for _, e := range r.zones {
		if e.state.LastError != "" {
			e.retries = 0
			r.requestRefresh(e, check, now)
		}
	}
	r.loop.Wake()
}

func (r *Refresher) requestRefresh(e *entry, w request, now time.Time) {
	e.wanted = max(e.wanted, w)
	if e.at == asking {
		return // rest will pick up the request
	}
	// Restart a queued round so that it reflects the new request.
	e.in.remove(e)
	e.at = idle
	e.round = nil
	e.due = now
	if e.wanted != transfer && len(e.readers) == 0 {
		e.due = due.Later(now, e.began.Add(notifyGap))
	}
	r.schedule(e)
}

// schedule sets the zone's timer after a change to any time that entry.next reads.
func (r *Refresher) schedule(e *entry) { r.agenda.Set(&e.Item, e.next()) }

// FailingFor returns how long all rounds of a zone have failed, or zero.
func (r *Refresher) FailingFor(apex wire.Domain) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.zones[apex]; e != nil && e.state.LastError != "" {
		return time.Since(e.state.FailingSince)
	}
	return 0
}

// Status returns the states that want selects, sorted by name. want may edit them, and runs under the lock.
func (r *Refresher) Status(want func(*State) bool) (list []State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var s State
	for _, e := range r.zones {
		s = e.state
		s.Expires, s.Expired = e.expires, e.expired
		s.Lost = e.link == failoversync.Lost && s.LastError != "" && r.isMonitored(e)
		if s.Behind = s.Held && e.behind(); s.Behind {
			s.SeenSerial = e.ahead[0].serial
		}
		settled := s.LastError == "" && !e.mayBeBehind()
		if e.at == idle || (settled && e.round.trial) {
			s.Next = e.due
			if p := r.awaited(e); p != nil && !settled {
				s.Next = earlier(e.due, p.until)
			}
		}
		if want(&s) {
			s.Apex = e.apex
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b State) int { return a.Apex.Compare(b.Apex) })
	return list
}
