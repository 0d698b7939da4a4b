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
	// Published is set if the name is an alias.Follower, and its zone has the address. A server that does not steer the name hands it out.
	Published bool `json:"Published,omitempty"`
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
	// Last is the record behind a withdrawn offer that stays cached longest. It is nil after a restart.
	Last *Record `json:"-"`
}

// Record identifies a record set that was in the answers, and the TTL that it had.
type Record struct {
	Name string // "" for an unsteered name beyond maxPlainNames
	Type wire.Type
	TTL  uint32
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
	// A secondary that keeps a replaced version beyond its countdown gives the full TTL again.
	outlasted := !o.Left.IsZero() && o.Left.Before(o.Until) && !at.Before(o.Until)
	if !o.Until.IsZero() && o.Until.Before(end) && !outlasted {
		return due.Later(at, o.Until)
	}
	return end
}

// Prolonged reports whether a secondary could make a withdrawn offer for longer than a change normally takes to reach it.
func (o *Offer) Prolonged() bool { return !o.Inherited && o.Expires.After(o.timelyExpiry()) }

// timelyExpiry returns when a withdrawn offer expires if the secondaries follow in the normal time.
func (o *Offer) timelyExpiry() time.Time { return o.expiry(o.Left.Add(publishDelay)) }

// Tracker tracks offers. It is safe for concurrent use.
type Tracker struct {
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
	// current is the number of offers in the last such scan. It spares lists and maps of that size from growing step by step.
	current int
	// steered counts the uses of each address by policies, and rules counts the policies.
	steered map[netip.Addr]int
	rules   int

	past map[Key]Offer
	open map[Key]bool // the keys of past whose offers are Open
	seen uint64       // see CountSeen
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

// New returns a Tracker that continues from the result of Save. Without a valid one, it assumes that
// the first Snapshot was served before, with all nodes up. reached is like converge.Watcher.Reached.
func New(data []byte, reached func(zone string, t time.Time) (time.Time, netip.AddrPort)) *Tracker {
	return &Tracker{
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
func (tr *Tracker) Serve(snap *snapshot.Snapshot) {
	tr.queued.Lock()
	defer tr.queued.Unlock()
	if snap.Zones == tr.newest.Zones && snap.Verdicts == tr.newest.Verdicts {
		return
	}
	next := served{snap, time.Now(), len(tr.queue) == maxQueue}
	tr.queue, tr.newest = append(tr.queue[:min(len(tr.queue), maxQueue-1)], next), *snap
	tr.served.Wake()
}

// Watch examines each Snapshot as it is served, until ctx is done. Without it, Snapshots stay in memory until
// the next Update or Flush.
func (tr *Tracker) Watch(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-tr.served:
			tr.examine()
		}
	}
}

// Update examines the Snapshots that were served since the last call, and follows the secondaries. It
// returns the number of changed names that it examined.
func (tr *Tracker) Update() (work int) {
	work = tr.examine()
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.follow(time.Now())
	return work
}

// examine is the part of Update that depends only on what has changed.
func (tr *Tracker) examine() (work int) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.queued.Lock()
	queue := tr.queue
	tr.queue = nil
	tr.queued.Unlock()
	for _, w := range queue {
		if tr.snapshot == nil {
			tr.begin(w)
		} else {
			work += tr.advance(w)
		}
		tr.snapshot = w.Snapshot
	}
	return work
}

// begin compares the first Snapshot with what was served before the restart.
func (tr *Tracker) begin(w served) {
	all := offersOf(w.Snapshot, false, 0)
	expected := min(len(all.offers), len(tr.earlier)) // the file mostly lists the same offers
	s := saved{Offers: make([]Offer, 0, expected)}
	before := make(map[Key]terms, expected)
	if json.Unmarshal(tr.earlier, &s) != nil || s.Since.IsZero() {
		s = saved{Since: tr.since}
		before = all.offers
		if all.rules > 0 { // otherwise health changes nothing, and a second scan would only raise the peak memory
			before = offersOf(w.Snapshot, true, len(all.offers)).offers
		}
	}
	for _, o := range s.Offers {
		if o.Left.IsZero() {
			before[currentKey(o.Key, all.offers)] = o.terms()
			continue
		}
		tr.keep(o)
	}
	tr.earlier = nil
	tr.begun = w.at
	tr.since = s.Since
	tr.scanned = all
	tr.current = len(all.offers)
	tr.unsaved = true
	tr.steered = maps.Clone(all.steered)
	tr.rules = all.rules
	tr.compare(before, all.offers, w.at)
	for z := range w.Zones.Each {
		apex := z.Domain()
		steer.EachChanged(nil, z.Steering, func(r *steer.Rule) { tr.changes.follow(r, nil, z.Steering, apex) })
	}
}

// advance records what differs between the last Snapshot and w, and returns the number of names examined.
func (tr *Tracker) advance(w served) int {
	names := tr.changes.between(tr.snapshot, w.Snapshot, len(tr.steered) > 0)
	for n := range names {
		tr.was.scanName(tr.snapshot, n)
		tr.is.scanName(w.Snapshot, n)
		tr.recount()
		tr.compare(tr.was.offers, tr.is.offers, w.at)
		for key, t := range tr.is.offers {
			if old, ok := tr.was.offers[key]; !ok || old != t {
				tr.note(t.offer(key))
				tr.inheritTerms(t.offer(key), w.at)
			}
		}
	}
	eachShadowed(tr.snapshot, w.Snapshot, func(n name) {
		tr.was.scanName(tr.snapshot, n)
		tr.compare(tr.was.offers, nil, w.at)
	})
	if w.gap { // anything may have been answered
		tr.since = w.at
		for key, t := range offersOf(w.Snapshot, true, tr.current).offers {
			key.Spare = false
			tr.withdraw(t.offer(key), w.at)
		}
		tr.room = -1
	}
	tr.scanned, tr.unsaved = nil, true
	return len(names)
}

// inheritTerms allows for a node that recovers while a secondary has an older version. That secondary makes the new
// offer on the terms of the spare one that it still has, which may last longer.
func (tr *Tracker) inheritTerms(made Offer, at time.Time) {
	key := made.Key
	key.Spare = true
	if earlier := tr.past[key]; earlier.Open && earlier.expiry(at).After(made.expiry(at)) {
		tr.withdraw(earlier.terms().offer(made.Key), at)
	}
}

// recount replaces the share of l.was in the counts with that of l.is.
func (tr *Tracker) recount() {
	tr.rules += tr.is.rules - tr.was.rules
	for a, n := range tr.is.steered {
		tr.steered[a] += n
	}
	for a, n := range tr.was.steered {
		if tr.steered[a] -= n; tr.steered[a] == 0 {
			delete(tr.steered, a)
		}
	}
}

// compare withdraws the offers that have gone, or may now be cached for less long.
func (tr *Tracker) compare(was, is map[Key]terms, at time.Time) {
	for key, o := range was {
		if n, ok := is[key]; !ok || n.TTL < o.TTL || !n.Until.Equal(o.Until) {
			tr.withdraw(o.offer(key), at)
		}
	}
}

// withdraw records that an offer was last made at a time.
func (tr *Tracker) withdraw(o Offer, at time.Time) {
	record := Record{o.Name, o.Type, o.TTL}
	if o.Plain {
		o.Name, o.Type = "", 0 // there may be millions of names, so only that of the last expiry is kept
	}
	old, known := tr.past[o.Key]
	if !known && len(tr.past) >= maxPast && !tr.worthSaving(&o) {
		return
	}
	o.Last = old.Last
	// Of the records that leave together, one with a name is more useful.
	if end := o.expiry(at); end.After(old.Expires) || (end.Equal(old.Expires) && record.Name != "") {
		o.Last = new(record)
	}
	o.Expires = due.Later(old.Expires, o.expiry(at))
	o.Inherited = old.Expires.After(o.expiry(at)) && !old.Prolonged()
	o.Left = at
	o.Open = true
	if old.Open && old.expiry(at).After(o.expiry(at)) {
		o.TTL, o.Until = max(o.TTL, old.TTL), time.Time{} // a secondary may still make the earlier offer
	}
	tr.keep(o)
	tr.note(o)
}

// keep stores a withdrawn offer.
func (tr *Tracker) keep(o Offer) {
	if tr.past[o.Key] = o; o.Open {
		tr.open[o.Key] = true
	} else {
		delete(tr.open, o.Key)
	}
}

// note queues an offer for the file.
func (tr *Tracker) note(o Offer) {
	if !tr.worthSaving(&o) {
		return
	}
	if tr.unsaved = true; len(tr.added) < tr.room {
		tr.added = append(tr.added, o)
	} else {
		tr.room = -1
	}
}

// follow extends the offers that secondaries may still make, and forgets old ones.
func (tr *Tracker) follow(now time.Time) {
	type question struct {
		zone      string
		published time.Time
	}
	type reply struct {
		at   time.Time
		late netip.AddrPort
	}
	replies := map[question]reply{} // one change withdraws many offers of a zone
	for key := range tr.open {
		o := tr.past[key]
		// Secondaries are compared with the versions found at the start, and no earlier ones.
		published := due.Later(o.Left, tr.begun).Add(publishDelay)
		r, known := replies[question{o.Zone, published}]
		if !known {
			r.at, r.late = tr.reached(o.Zone, published)
			replies[question{o.Zone, published}] = r
		}
		at, late := r.at, r.late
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
		if tr.keep(o); !o.Open {
			tr.note(o)
		}
	}
	if len(tr.past) > tr.kept+tr.kept/8 || now.Sub(tr.forgot) >= time.Minute {
		tr.forget(now)
	}
}

// forget drops old offers, except the evidence for Losses.
func (tr *Tracker) forget(now time.Time) {
	gaps := sync.OnceValue(tr.currentGaps)
	maps.DeleteFunc(tr.past, func(_ Key, o Offer) bool {
		longExpired := o.Expires.Add(keepExpired).Before(now)
		crowded := len(tr.past) > maxPlain
		old := longExpired || (crowded && o.Expires.Before(now))
		return !o.Open && old && !gaps()[o.gap()]
	})
	tr.kept, tr.forgot = len(tr.past), now
}

// Seen records that another name server has just made an offer.
func (tr *Tracker) Seen(o Offer) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.withdraw(o, time.Now())
	tr.seen++
}

// CountSeen returns the number of calls of Seen. Only those and new Snapshots add offers.
func (tr *Tracker) CountSeen() uint64 {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.seen
}

// Offers returns the current and past offers, and the time from which they are known.
func (tr *Tracker) Offers() (list []Offer, since time.Time) {
	tr.Update()
	tr.mu.Lock()
	snap := tr.snapshot
	list = slices.AppendSeq(make([]Offer, 0, len(tr.past)+tr.current), maps.Values(tr.past))
	since = tr.since
	tr.mu.Unlock()
	for key, t := range tr.scanOf(snap).offers {
		list = append(list, t.offer(key))
	}
	return list, since
}

// scanOf scans all zones of a Snapshot, which may be nil, without holding up Update.
func (tr *Tracker) scanOf(snap *snapshot.Snapshot) *scan {
	tr.mu.Lock()
	all, expected := tr.scanned, tr.current
	tr.mu.Unlock()
	if snap == nil {
		return newScan()
	} else if all == nil || all.snapshot != snap {
		all = offersOf(snap, false, expected)
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.current = len(all.offers)
	if snap == tr.snapshot {
		tr.scanned = all
	}
	return all
}
