package converge

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

// Watcher tracks the replication state of secondaries. It is safe for concurrent use.
type Watcher struct {
	o    Options
	loop due.Loop

	reloading sync.Mutex // keeps an earlier ReloadPeers from finishing last

	mu     sync.Mutex
	zones  map[wire.Domain]*zoneState
	peers  map[netip.AddrPort]*peerState
	agenda due.Queue    // timers for polls and peer backoffs
	turn   []*peerState // round-robin queue of peers that are ready for their next query
	ring   []*pair      // all pairs, in sweep order
	cursor int
	sweep  time.Time // when the next routine poll is due
	fresh  time.Time // time of the last initial poll that plan scheduled
	tokens bucket
	active int // queries in flight
	// running is set by Run. Versions published earlier count as present at startup.
	running bool
}

// New returns a Watcher without zones. It sends no queries until Run is called.
func New(o Options) *Watcher {
	o = o.withDefaults()
	return &Watcher{
		o: o, loop: due.NewLoop(), tokens: bucket{interval: time.Second / time.Duration(o.Rate)},
		zones: map[wire.Domain]*zoneState{}, peers: map[netip.AddrPort]*peerState{},
	}
}

// Published records that a new version of a zone is being served and its peers were notified. The
// Watcher polls each peer until it serves that version. apex is in lower-case wire form. Published
// does not block. Before Run it acts like Served, since versions loaded at startup are not new.
func (w *Watcher) Published(apex wire.Domain, serial uint32) { w.serves(apex, serial, true) }

// Served records a version that is being served but is not new, such as at startup. Peers are
// polled at the normal sweep rate.
func (w *Watcher) Served(apex wire.Domain, serial uint32) { w.serves(apex, serial, false) }

func (w *Watcher) serves(apex wire.Domain, serial uint32, fresh bool) {
	peers := w.o.Peers.Watched(apex)
	isCopy := w.o.IsCopy(apex)
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	fresh = fresh && w.running
	z := w.zones[apex]
	if z == nil {
		z = &zoneState{apex: apex}
		w.zones[apex] = z
	}
	news := len(z.versions) == 0 || z.serial() != serial
	if news {
		z.append(serial, now)
	}
	w.setPeers(z, peers, isCopy)
	if news {
		for _, p := range z.pairs {
			w.change(p, func() { p.published(fresh, now) })
			if (fresh && !p.behindSince.IsZero()) || p.uncompared {
				w.pollSoon(p, now)
			}
		}
	}
	z.prune()
	w.plan(z, now)
	w.loop.Wake()
}

// pollSoon schedules an early poll for a new version.
func (w *Watcher) pollSoon(p *pair, now time.Time) {
	first := p.pause == 0
	if first {
		p.pause = firstPause
	}
	p.pause = min(p.pause, pauseAfterPublish)
	if p.queued || p.running {
		return
	}
	at := now.Add(p.pause)
	if !p.Scheduled() || first || at.Before(p.At) {
		w.agenda.Set(&p.Item, at)
	}
}

// Addresses returns the peers that are watched for any zone, sorted.
func (w *Watcher) Addresses() []netip.AddrPort {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.SortedFunc(maps.Keys(w.peers), netip.AddrPort.Compare)
}

// Forget drops a zone that is no longer served.
func (w *Watcher) Forget(apex wire.Domain) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if z := w.zones[apex]; z != nil {
		for _, p := range z.pairs {
			w.remove(p)
		}
		delete(w.zones, apex)
	}
}

// ReloadPeers reloads every zone's peers from Options.Peers.
func (w *Watcher) ReloadPeers() {
	w.reloading.Lock()
	defer w.reloading.Unlock()
	w.mu.Lock()
	all := slices.Collect(maps.Values(w.zones))
	w.mu.Unlock()
	for _, z := range all {
		peers := w.o.Peers.Watched(z.apex)
		isCopy := w.o.IsCopy(z.apex)
		w.mu.Lock()
		if w.zones[z.apex] == z {
			w.setPeers(z, peers, isCopy)
			w.plan(z, time.Now())
		}
		w.mu.Unlock()
	}
	w.loop.Wake()
}

// setPeers updates a zone's pairs, preserving the state of existing ones.
func (w *Watcher) setPeers(z *zoneState, peers []Peer, isCopy bool) {
	if z.isCopy != isCopy {
		w.setPeers(z, nil, z.isCopy) // they followed another primary
		z.isCopy = isCopy
	}
	old := z.pairs
	z.pairs = make([]*pair, 0, len(peers))
	for _, named := range peers {
		addr := netip.AddrPortFrom(named.Addr.Addr().Unmap(), named.Addr.Port())
		at := func(p *pair) bool { return p.peer.addr == addr }
		if slices.ContainsFunc(z.pairs, at) {
			continue
		}
		i := slices.IndexFunc(old, at)
		if i < 0 {
			z.pairs = append(z.pairs, w.add(z, addr, named.Key))
			continue
		}
		old[i].key = named.Key
		z.pairs = append(z.pairs, old[i])
		old = slices.Delete(old, i, i+1)
	}
	for _, p := range old {
		w.remove(p)
	}
}

func (w *Watcher) add(z *zoneState, addr netip.AddrPort, key string) *pair {
	peer := w.peers[addr]
	if peer == nil {
		peer = &peerState{addr: addr}
		peer.Value = peer
		w.peers[addr] = peer
	}
	p := &pair{zone: z, peer: peer, key: key, ringAt: len(w.ring)}
	p.Value = p
	w.ring = append(w.ring, p)
	peer.pairs++
	peer.needsPoll++
	return p
}

// plan schedules the initial poll for each of the zone's new peers, paced by SweepRate.
func (w *Watcher) plan(z *zoneState, now time.Time) {
	for _, p := range z.pairs {
		if p.known || p.reason != "" || p.pollPending() {
			continue
		}
		w.fresh = due.Later(w.fresh, now).Add(time.Second / time.Duration(w.o.SweepRate))
		w.agenda.Set(&p.Item, w.fresh)
	}
}

// remove stops monitoring a zone on a peer. A query in flight is left to finish.
func (w *Watcher) remove(p *pair) {
	p.gone = true
	w.agenda.Set(&p.Item, time.Time{})
	last := len(w.ring) - 1
	w.ring[p.ringAt] = w.ring[last]
	w.ring[p.ringAt].ringAt = p.ringAt
	w.ring[last] = nil
	w.ring = w.ring[:last]
	p.peer.pairs--
	if p.needsPoll() {
		p.peer.needsPoll--
	}
	w.forget(p.peer)
}

// forget drops a peer if it has no zones and no queries in flight.
func (w *Watcher) forget(p *peerState) {
	if p.pairs == 0 && p.running == 0 && w.peers[p.addr] == p {
		w.agenda.Set(&p.Item, time.Time{})
		delete(w.peers, p.addr)
	}
}

// change calls do to modify p, and updates the peer's count of pairs that need polling.
func (w *Watcher) change(p *pair, do func()) {
	was := p.needsPoll()
	do()
	switch is := p.needsPoll(); {
	case is && !was:
		p.peer.needsPoll++
	case was && !is:
		p.peer.needsPoll--
	}
}

// Run polls until ctx is done, then waits for queries in flight. Call it once, after the initial
// zones have been added.
func (w *Watcher) Run(ctx context.Context) {
	w.mu.Lock()
	w.running = true
	w.mu.Unlock()
	w.ReloadPeers() // a peer's address may be in a zone that was loaded later
	var jobs sync.WaitGroup
	defer jobs.Wait()
	w.loop.Run(ctx, func() time.Duration { return w.step(ctx, &jobs) })
}

// step runs the work that is due and returns how long to sleep.
func (w *Watcher) step(ctx context.Context, jobs *sync.WaitGroup) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for it := w.agenda.Take(now); it != nil; it = w.agenda.Take(now) {
		switch of := it.Value.(type) {
		case *peerState:
			w.list(of, now)
		case *pair:
			w.enqueue(of, now)
		}
	}
	sleep := w.advanceSweep(now)
	if limited := w.dispatch(ctx, jobs, now); limited > 0 {
		sleep = min(sleep, limited)
	}
	return max(min(sleep, w.agenda.Wait(now)), w.commonBackoff(now))
}

// commonBackoff returns the time until the first backoff ends if all peers are in backoff, and 0
// otherwise.
func (w *Watcher) commonBackoff(now time.Time) time.Duration {
	wait := maxBackoff
	for _, p := range w.peers {
		if !p.inBackoff() {
			return 0
		}
		if p.running == 0 { // a query in flight wakes the loop when it finishes
			wait = min(wait, p.until.Sub(now))
		}
	}
	return wait
}

// every returns the interval between routine polls.
func (w *Watcher) every() time.Duration {
	return max(time.Second/time.Duration(w.o.SweepRate), w.o.Period/time.Duration(max(1, len(w.ring))))
}

// advanceSweep queues the pairs that are due in the sweep and returns the time until the next one. It
// skips pairs that are already scheduled and peers with a backlog. An unresponsive peer always has
// a backlog, unless the queried zone was removed.
func (w *Watcher) advanceSweep(now time.Time) time.Duration {
	if len(w.ring) == 0 {
		w.sweep = time.Time{}
		return due.MaxWait
	}
	every := w.every()
	if w.sweep.IsZero() || w.sweep.After(now.Add(every+spotCheck)) {
		w.sweep = now.Add(every)
	}
	if w.sweep.Before(now.Add(-time.Second)) {
		w.sweep = now.Add(-time.Second) // avoid a burst after the process was suspended
	}
	// Pairs that need no poll are passed early, so that they cause no wake-up.
	for {
		next := (w.cursor + 1) % len(w.ring)
		p := w.ring[next]
		vouched := p.vouched(w.sweep)
		if !vouched && w.sweep.After(now) {
			break
		}
		w.cursor = next
		w.sweep = w.sweep.Add(every)
		if !vouched && !p.pollPending() && p.peer.ready.Len() == 0 {
			w.enqueue(p, now)
		}
	}
	return w.sweep.Sub(now)
}

// enqueue queues a zone to be polled as soon as its peer can accept another query.
func (w *Watcher) enqueue(p *pair, now time.Time) {
	p.queued, p.At = true, now
	p.peer.ready.PushBack(p)
	w.list(p.peer, now)
}

// list adds a peer to the round-robin queue if it has polls due and can accept another query.
func (w *Watcher) list(p *peerState, now time.Time) {
	if !p.listed && p.ready.Len() > 0 && p.free(now, w.share()) {
		p.listed = true
		w.turn = append(w.turn, p)
	}
}

// share returns the concurrency limit per peer, chosen so that every peer still gets workers if all
// the others hang.
func (w *Watcher) share() int {
	return min(maxPerPeer, max(1, maxInFlight/max(1, len(w.peers))))
}

// dispatch starts queries while workers are available. It returns the delay imposed by the rate
// limit, or 0.
func (w *Watcher) dispatch(ctx context.Context, jobs *sync.WaitGroup, now time.Time) time.Duration {
	for w.active < maxInFlight && len(w.turn) > 0 {
		if wait := w.tokens.wait(now); wait > 0 {
			return wait
		}
		peer := w.turn[0]
		w.turn = w.turn[1:]
		peer.listed = false
		if !peer.free(now, w.share()) {
			continue // requeued after a response or when the backoff ends
		}
		p := peer.take()
		if p == nil {
			continue
		}
		w.tokens.take(now)
		w.active++
		peer.running++
		p.running = true
		w.list(peer, now)
		target := Peer{Addr: peer.addr, Key: p.key}
		jobs.Go(func() { w.ask(ctx, p, target) })
	}
	return 0
}

// ask queries a peer for a zone's serial.
func (w *Watcher) ask(ctx context.Context, p *pair, target Peer) {
	limit, cancel := context.WithTimeout(ctx, queryTimeout)
	seen, err := w.o.Peers.Poll(limit, target, p.zone.apex)
	cancel()
	unneeded := lacksZone(err) && w.o.IsUnasked(p.zone.apex, target.Addr)
	w.mu.Lock()
	now := time.Now()
	p.running, p.polled = false, now
	p.unneeded = unneeded
	p.peer.running--
	w.active--
	var news []func()
	if ctx.Err() == nil {
		news = w.outcome(p, seen, err, now)
	}
	w.forget(p.peer)
	w.mu.Unlock()
	for _, callback := range news {
		callback()
	}
	w.loop.Wake()
}

// outcome records the result of a query. It returns log calls and callbacks, which may be slow and
// must run without the lock.
func (w *Watcher) outcome(p *pair, seen fetch.SOAResult, err error, now time.Time) (news []func()) {
	kind, why := classify(err)
	if kind != answer && !p.zone.isCopy {
		p.peer.errors++
		p.peer.lastError, p.peer.lastAt = why, now
	}
	switch {
	case kind == silence:
		return w.unanswered(p, why, now)
	case kind == notSent && p.peer.inBackoff():
		// Schedule another attempt to detect recovery.
		p.peer.until = now.Add(firstBackoff)
		w.agenda.Set(&p.peer.Item, p.peer.until)
	case kind != notSent && p.peer.markUp(now):
		w.agenda.Set(&p.peer.Item, time.Time{})
		news = append(news, func() {
			w.o.Log.Info("secondary is responding again", "event", "secondary-recovered", "peer", p.peer.addr)
		})
	}
	w.list(p.peer, now)
	if p.gone {
		return news
	}
	if peer := p.peer; kind == missing && p.newlyOverdue(now) && (peer.warned.IsZero() || now.Sub(peer.warned) >= warnInterval) {
		peer.warned = now
		news = append(news, func() {
			w.o.Log.Warn("secondary is not serving the zone", "event", "secondary-zone-missing",
				"peer", peer.addr, "zone", p.zone.apex.String(), "error", why)
		})
	}
	progress, ahead := false, !p.ahead.IsZero()
	w.change(p, func() {
		switch kind {
		case answer:
			var took time.Duration
			if took, progress = p.recordSerial(seen, now); took > 0 {
				p.peer.recordDelay(took, now)
				p.peer.recordRecent(took, now)
			}
		case missing:
			p.lost(why, now)
		default:
			p.reason = why
		}
	})
	if p.differs.Equal(now) && !p.zone.isCopy {
		news = append(news, w.logDifference(p)...)
	}
	if ahead && p.ahead.IsZero() && w.o.OnNoLongerAhead != nil {
		news = append(news, w.o.OnNoLongerAhead)
	}
	w.reschedule(p, progress, now)
	return append(news, w.repeatNotify(p, err, now)...)
}

// unanswered puts an unresponsive peer into backoff and returns the failed poll to the front of its
// queue.
func (w *Watcher) unanswered(p *pair, why string, now time.Time) (news []func()) {
	peer := p.peer
	if peer.markDown(why, now) {
		news = append(news, func() {
			w.o.Log.Warn("secondary is not responding", "event", "secondary-unreachable", "peer", peer.addr, "error", why)
		})
	}
	if !p.gone {
		p.queued = true
		peer.ready.PushFront(p)
	}
	// Concurrent failures do not extend the backoff.
	w.agenda.Set(&peer.Item, peer.until)
	return news
}

// reschedule schedules the next poll of a zone on a peer. Zones that are in sync are polled only by
// the periodic sweep.
func (w *Watcher) reschedule(p *pair, progress bool, now time.Time) {
	if p.Scheduled() || p.queued {
		return
	}
	if !p.needsPoll() {
		p.pause = 0
		if progress && p.match == fetch.SerialOnly && w.o.Recheck > 0 {
			w.agenda.Set(&p.Item, now.Add(w.o.Recheck))
		}
		return
	}
	if progress || p.pause == 0 {
		p.pause = firstPause
	} else {
		p.pause = min(2*p.pause, p.maxInterval(now))
	}
	if !p.missing.IsZero() { // many new zones take a while to arrive
		p.pause = max(p.pause, time.Duration(p.peer.needsPoll)*time.Second/time.Duration(w.o.SweepRate))
	}
	w.agenda.Set(&p.Item, now.Add(p.pause))
}
