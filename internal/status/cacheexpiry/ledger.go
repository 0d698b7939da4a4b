// Package cacheexpiry owns the record of what resolvers may have cached: where the answers point, what
// has left them, and when the last answer with it expires, here and on the secondaries.
//
// Invariant: it only watches the Snapshots that are served, and never affects an answer. An expiry may be
// too late, but not too early.
//
// Only what has left the answers is kept. For each Snapshot, the names that have changed are examined in it
// and in the one before. The current offers come from a scan of all zones, on demand.
package cacheexpiry

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

const (
	// maxQueue limits the Snapshots that wait for Update. Beyond it, the record has a gap.
	maxQueue = 4096
	// maxPast limits the withdrawn offers, beyond which those of addresses that no policy uses are ignored.
	maxPast = 5 * maxPlain
	// publishDelay is the time allowed for a command to become a version of its zones.
	publishDelay = 3 * time.Second
	// keepExpired is how long expired offers are remembered, unless there are more than maxPlain.
	keepExpired = 24 * time.Hour
)

// Key identifies one way in which clients are sent to an address, or to the host of a steered CNAME.
type Key struct {
	Addr  netip.Addr `json:"Addr,omitzero"`
	Site  string     `json:"Site,omitempty"`
	Host  string     `json:"Host,omitempty"`
	Zone  string     `json:"Zone"`
	Name  string     `json:"Name"`
	Type  wire.Type  `json:"Type"`
	Plain bool       `json:"Plain,omitempty"` // no policy steers the name
	// Spare is set if the address is not drained, but down or on standby. A name server with other probe
	// results may hand it out.
	Spare bool `json:"Spare,omitempty"`
}

// Offer is a Key that is, or was, in the answers.
type Offer struct {
	Key
	TTL uint32 `json:"TTL"`
	// Until is the time that the TTL counts down to, or zero.
	Until time.Time `json:"Until,omitzero"`
	// Checked is set if the address passes the name's health checks.
	Checked bool `json:"-"`
	// Left is when it left this server's answers, or its TTL was lowered. Expires is when no resolver
	// has it cached any more. Both are zero for a current offer.
	Left    time.Time `json:"Left,omitzero"`
	Expires time.Time `json:"Expires,omitzero"`
	// Open is set while a secondary may still make the offer, and Late names one that is known to lag.
	Open bool           `json:"Open,omitempty"`
	Late netip.AddrPort `json:"-"`
	// ExpiresIfOff is set while only silent secondaries lag. It is what Expires would be if they answered no client.
	ExpiresIfOff time.Time `json:"-"`
	// Inherited is set if Expires comes from an earlier offer with a longer TTL, and no secondary was late to withdraw either.
	Inherited bool `json:"-"`
}

// terms holds the fields of a current Offer other than its Key, in a sixth of the memory.
type terms struct {
	Until   time.Time
	TTL     uint32
	Checked bool
}

func (o *Offer) terms() terms { return terms{o.Until, o.TTL, o.Checked} }

func (t terms) offer(k Key) Offer {
	return Offer{Key: k, TTL: t.TTL, Until: t.Until, Checked: t.Checked}
}

// expiry returns when an answer given at a time expires.
func (o *Offer) expiry(at time.Time) time.Time {
	end := at.Add(time.Duration(o.TTL) * time.Second)
	if !o.Until.IsZero() && o.Until.Before(end) {
		return due.Later(at, o.Until)
	}
	return end
}

// Prolonged reports whether a secondary could make a withdrawn offer for longer than a change normally takes to reach it.
func (o *Offer) Prolonged() bool { return !o.Inherited && o.Expires.After(o.timelyExpiry()) }

// timelyExpiry returns when a withdrawn offer expires if the secondaries follow in the normal time.
func (o *Offer) timelyExpiry() time.Time { return o.expiry(o.Left.Add(publishDelay)) }

// Ledger tracks offers. It is safe for concurrent use.
type Ledger struct {
	reached func(zone string, t time.Time) (time.Time, netip.AddrPort)
	started chan struct{} // see Started

	served due.Signal
	queued sync.Mutex // guards the next two fields, and is never held for long
	queue  []served
	newest snapshot.Snapshot

	mu       sync.Mutex
	earlier  []byte             // the argument of New, until the first Snapshot
	snapshot *snapshot.Snapshot // the last Snapshot that Update has seen
	since    time.Time
	begun    time.Time // when this process served its first Snapshot
	changes  changes
	// was and is are reused for each name. scanned is the last scan of all zones, or nil.
	was, is, scanned *scan
	// steered counts the uses of each address by policies, and rules counts the policies.
	steered map[netip.Addr]int
	rules   int

	past map[Key]Offer
	open map[Key]bool // the keys of past whose offers are Open
	// kept is the length of past after the last call of forget, which was at forgot.
	kept   int
	forgot time.Time
	gaps   snapshot.Summaries[[]Gap]

	// unsaved is set if Save has something new, and added lists the offers that the file lacks. room is how
	// many may still be added to the file, and is negative before the first Save.
	unsaved bool
	added   []Offer
	room    int
}

type served struct {
	*snapshot.Snapshot
	at  time.Time
	gap bool // Snapshots before it were dropped
}

// New returns a Ledger that continues from the result of Save. Without a valid one, it assumes that
// the first Snapshot was served before, with all nodes up. reached is like converge.Watcher.Reached.
func New(data []byte, reached func(zone string, t time.Time) (time.Time, netip.AddrPort)) *Ledger {
	return &Ledger{
		reached: reached,
		started: make(chan struct{}),
		served:  due.NewSignal(),
		earlier: data,
		since:   time.Now(),
		changes: changes{zoneOf: map[*steer.Rule]wire.Domain{}},
		was:     newScan(),
		is:      newScan(),
		steered: map[netip.Addr]int{},
		past:    map[Key]Offer{},
		open:    map[Key]bool{},
		room:    -1,
	}
}

// Serve records that w is served from now on. It does not block.
func (l *Ledger) Serve(snap *snapshot.Snapshot) {
	l.queued.Lock()
	defer l.queued.Unlock()
	if snap.Zones == l.newest.Zones && snap.Verdicts == l.newest.Verdicts {
		return
	}
	next := served{snap, time.Now(), len(l.queue) == maxQueue}
	l.queue, l.newest = append(l.queue[:min(len(l.queue), maxQueue-1)], next), *snap
	l.served.Wake()
}

// Watch examines each Snapshot as it is served, until ctx is done. Without it, Snapshots stay in memory until
// the next Update or Flush.
func (l *Ledger) Watch(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.served:
			l.examine()
		}
	}
}

// Update examines the Snapshots that were served since the last call, and follows the secondaries. It
// returns the number of changed names that it examined.
func (l *Ledger) Update() (work int) {
	work = l.examine()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.follow(time.Now())
	return work
}

// examine is the part of Update that depends only on what has changed.
func (l *Ledger) examine() (work int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued.Lock()
	queue := l.queue
	l.queue = nil
	l.queued.Unlock()
	for _, w := range queue {
		if l.snapshot == nil {
			l.begin(w)
		} else {
			work += l.advance(w)
		}
		l.snapshot = w.Snapshot
	}
	return work
}

// begin compares the first Snapshot with what was served before the restart.
func (l *Ledger) begin(w served) {
	var s saved
	before := map[Key]terms{}
	all := offersOf(w.Snapshot, false)
	if json.Unmarshal(l.earlier, &s) != nil || s.Since.IsZero() {
		s = saved{Since: l.since}
		before = all.offers
		if all.rules > 0 { // otherwise health changes nothing, and a second scan would only raise the peak memory
			before = offersOf(w.Snapshot, true).offers
		}
	}
	for _, o := range s.Offers {
		if o.Left.IsZero() {
			before[currentKey(o.Key, all.offers)] = o.terms()
			continue
		}
		l.keep(o)
	}
	l.earlier = nil
	l.begun = w.at
	l.since = s.Since
	l.scanned = all
	l.unsaved = true
	l.steered = maps.Clone(all.steered)
	l.rules = all.rules
	l.compare(before, all.offers, w.at)
	for z := range w.Zones.Each {
		apex := z.Domain()
		steer.EachChanged(nil, z.Steering, func(r *steer.Rule) { l.changes.follow(r, nil, z.Steering, apex) })
	}
}

// advance records what differs between the last Snapshot and w, and returns the number of names examined.
func (l *Ledger) advance(w served) int {
	names := l.changes.between(l.snapshot, w.Snapshot, len(l.steered) > 0)
	for n := range names {
		l.was.scanName(l.snapshot, n)
		l.is.scanName(w.Snapshot, n)
		l.recount()
		l.compare(l.was.offers, l.is.offers, w.at)
		for key, t := range l.is.offers {
			if old, ok := l.was.offers[key]; !ok || old != t {
				l.note(t.offer(key))
				l.inheritTerms(t.offer(key), w.at)
			}
		}
	}
	eachShadowed(l.snapshot, w.Snapshot, func(n name) {
		l.was.scanName(l.snapshot, n)
		l.compare(l.was.offers, nil, w.at)
	})
	if w.gap { // anything may have been answered
		l.since = w.at
		for key, t := range offersOf(w.Snapshot, true).offers {
			key.Spare = false
			l.withdraw(t.offer(key), w.at)
		}
		l.room = -1
	}
	l.scanned, l.unsaved = nil, true
	return len(names)
}

// inheritTerms allows for a node that recovers while a secondary has an older version. That secondary makes the new
// offer on the terms of the spare one that it still has, which may last longer.
func (l *Ledger) inheritTerms(made Offer, at time.Time) {
	key := made.Key
	key.Spare = true
	if earlier := l.past[key]; earlier.Open && earlier.expiry(at).After(made.expiry(at)) {
		l.withdraw(earlier.terms().offer(made.Key), at)
	}
}

// recount replaces the share of l.was in the counts with that of l.is.
func (l *Ledger) recount() {
	l.rules += l.is.rules - l.was.rules
	for a, n := range l.is.steered {
		l.steered[a] += n
	}
	for a, n := range l.was.steered {
		if l.steered[a] -= n; l.steered[a] == 0 {
			delete(l.steered, a)
		}
	}
}

// compare withdraws the offers that have gone, or may now be cached for less long.
func (l *Ledger) compare(was, is map[Key]terms, at time.Time) {
	for key, o := range was {
		if n, ok := is[key]; !ok || n.TTL < o.TTL || !n.Until.Equal(o.Until) {
			l.withdraw(o.offer(key), at)
		}
	}
}

// withdraw records that an offer was last made at a time.
func (l *Ledger) withdraw(o Offer, at time.Time) {
	if o.Plain {
		o.Name, o.Type = "", 0 // only the expiry matters, and there may be millions of names
	}
	old, known := l.past[o.Key]
	if !known && len(l.past) >= maxPast && !l.worthSaving(&o) {
		return
	}
	o.Expires = due.Later(old.Expires, o.expiry(at))
	o.Inherited = old.Expires.After(o.expiry(at)) && !old.Prolonged()
	o.Left = at
	o.Open = true
	if old.Open && old.expiry(at).After(o.expiry(at)) {
		o.TTL, o.Until = max(o.TTL, old.TTL), time.Time{} // a secondary may still make the earlier offer
	}
	l.keep(o)
	l.note(o)
}

// keep stores a withdrawn offer.
func (l *Ledger) keep(o Offer) {
	if l.past[o.Key] = o; o.Open {
		l.open[o.Key] = true
	} else {
		delete(l.open, o.Key)
	}
}

// note queues an offer for the file.
func (l *Ledger) note(o Offer) {
	if !l.worthSaving(&o) {
		return
	}
	if l.unsaved = true; len(l.added) < l.room {
		l.added = append(l.added, o)
	} else {
		l.room = -1
	}
}

// follow extends the offers that secondaries may still make, and forgets old ones.
func (l *Ledger) follow(now time.Time) {
	for key := range l.open {
		o := l.past[key]
		// Secondaries are compared with the versions found at the start, and no earlier ones.
		published := due.Later(o.Left, l.begun).Add(publishDelay)
		at, late := l.reached(o.Zone, published)
		if !late.IsValid() || at.IsZero() {
			o.ExpiresIfOff = time.Time{}
		} else if o.ExpiresIfOff.Before(o.expiry(published)) {
			// It grows until the secondaries that respond have had their time to follow, and then stays.
			o.ExpiresIfOff = due.Later(o.Expires, o.expiry(now))
		}
		if late.IsValid() {
			at = now
		}
		o.Expires = due.Later(o.Expires, o.expiry(at))
		o.Inherited = o.Inherited && !o.expiry(at).After(o.timelyExpiry())
		o.Late = late
		o.Open = late.IsValid() || now.Before(published)
		if l.keep(o); !o.Open {
			l.note(o)
		}
	}
	if len(l.past) > l.kept+l.kept/8 || now.Sub(l.forgot) >= time.Minute {
		l.forget(now)
	}
}

// forget drops old offers, except the evidence for Losses.
func (l *Ledger) forget(now time.Time) {
	gaps := sync.OnceValue(l.currentGaps)
	maps.DeleteFunc(l.past, func(_ Key, o Offer) bool {
		longExpired := o.Expires.Add(keepExpired).Before(now)
		crowded := len(l.past) > maxPlain
		old := longExpired || (crowded && o.Expires.Before(now))
		return !o.Open && old && !gaps()[o.gap()]
	})
	l.kept, l.forgot = len(l.past), now
}

// Seen records that another name server has just made an offer.
func (l *Ledger) Seen(o Offer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.withdraw(o, time.Now())
}

// Offers returns the current and past offers, and the time from which they are known.
func (l *Ledger) Offers() (list []Offer, since time.Time) {
	l.Update()
	l.mu.Lock()
	snap := l.snapshot
	list = slices.Collect(maps.Values(l.past))
	since = l.since
	l.mu.Unlock()
	for key, t := range l.scanOf(snap).offers {
		list = append(list, t.offer(key))
	}
	return list, since
}

// scanOf scans all zones of a Snapshot, which may be nil, without holding up Update.
func (l *Ledger) scanOf(snap *snapshot.Snapshot) *scan {
	l.mu.Lock()
	all := l.scanned
	l.mu.Unlock()
	if snap == nil {
		return newScan()
	} else if all == nil || all.snapshot != snap {
		all = offersOf(snap, false)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if snap == l.snapshot {
		l.scanned = all
	}
	return all
}
