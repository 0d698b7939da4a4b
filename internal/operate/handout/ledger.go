// Package handout owns the record of what resolvers may have cached: where the answers point, what
// has left them, and when the last answer with it expires, here and on the secondaries.
//
// Invariant: it only watches the Worlds that are served, and never affects an answer. An expiry may be
// too late, but not too early. The exception is a World that a large, busy server replaces before it
// has been scanned.
package handout

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/steer/world"
)

const (
	// queueRecords limits the work that may queue up, as Worlds times records. maxQueue limits the Worlds.
	queueRecords = 200_000
	maxQueue     = 64
	// publishDelay is the time allowed for a command to become a version of its zones.
	publishDelay = 3 * time.Second
	// keepExpired is how long expired offers are remembered, unless there are more than maxPlain.
	keepExpired = 24 * time.Hour
)

// Key identifies one way in which clients are sent to an address, or to the host of a steered CNAME.
type Key struct {
	Addr       netip.Addr `json:",omitzero"`
	Site       string     `json:",omitempty"`
	Host       string     `json:",omitempty"`
	Zone, Name string
	Type       wire.Type
	Plain      bool `json:",omitempty"` // no policy steers the name
	// Spare is set if the address is not drained, but down or on standby. A name server with other probe
	// results may hand it out.
	Spare bool `json:",omitempty"`
}

// Offer is a Key that is, or was, in the answers.
type Offer struct {
	Key
	TTL uint32
	// Until is the time that the TTL counts down to, or zero.
	Until time.Time `json:",omitzero"`
	// Checked is set if the address passes the name's health checks.
	Checked bool `json:"-"`
	// Left is when it left this server's answers, or its TTL was lowered. Expires is when no resolver
	// has it cached any more. Both are zero for a current offer.
	Left, Expires time.Time `json:",omitzero"`
	// Open is set while a secondary may still make the offer, and Late names one that is known to lag.
	Open bool           `json:",omitempty"`
	Late netip.AddrPort `json:"-"`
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
		return later(at, o.Until)
	}
	return end
}

// Ledger tracks offers. It is safe for concurrent use.
type Ledger struct {
	reached func(zone string, t time.Time) (time.Time, netip.AddrPort)

	queued  sync.Mutex // guards the next three fields, and is never held for long
	queue   []served
	newest  world.World
	records int

	mu      sync.Mutex
	since   time.Time
	current map[Key]terms
	past    map[Key]Offer
	steered map[netip.Addr]bool
	unsaved bool
}

type served struct {
	*world.World
	at time.Time
}

// saved is what survives a restart.
type saved struct {
	Since  time.Time
	Offers []Offer
}

// New returns a Ledger that continues from the result of Save. Without a valid one, it assumes that
// the first World was served before, with all nodes up. reached is like converge.Watcher.Reached.
func New(data []byte, reached func(zone string, t time.Time) (time.Time, netip.AddrPort)) *Ledger {
	l := &Ledger{reached: reached, since: time.Now(), past: map[Key]Offer{}}
	var s saved
	if json.Unmarshal(data, &s) != nil || s.Since.IsZero() {
		return l
	}
	l.since, l.current = s.Since, map[Key]terms{}
	for _, o := range s.Offers {
		if o.Left.IsZero() {
			l.current[o.Key] = o.terms()
		} else {
			o.Left = time.Now() // secondaries are compared with the versions found at the start
			l.past[o.Key] = o
		}
	}
	return l
}

// Serve records that w is served from now on. It does not block.
func (l *Ledger) Serve(w *world.World) {
	l.queued.Lock()
	defer l.queued.Unlock()
	if w.Zones == l.newest.Zones && w.Verdicts == l.newest.Verdicts {
		return
	}
	room := min(maxQueue-1, queueRecords/(l.records+1))
	l.queue, l.newest = append(l.queue[:min(len(l.queue), room)], served{w, time.Now()}), *w
}

// Update scans the Worlds that were served since the last call, and follows the secondaries. It
// returns the number of records that it examined.
func (l *Ledger) Update() (work int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued.Lock()
	queue := l.queue
	l.queue = nil
	l.queued.Unlock()
	for _, w := range queue {
		if l.current == nil {
			l.current = offersOf(w.World, true).offers
		}
		next := offersOf(w.World, false)
		for key, o := range l.current {
			if n, ok := next.offers[key]; !ok || n.TTL < o.TTL || !n.Until.Equal(o.Until) {
				l.withdraw(o.offer(key), w.at)
			}
		}
		l.unsaved = l.unsaved || !maps.Equal(l.current, next.offers) || l.steered == nil
		l.current, l.steered, work = next.offers, next.steered, work+next.records
		l.queued.Lock()
		l.records = next.records
		l.queued.Unlock()
	}
	l.follow(time.Now())
	return work
}

// withdraw records that an offer was last made at a time.
func (l *Ledger) withdraw(o Offer, at time.Time) {
	old := l.past[o.Key]
	o.Left, o.Expires, o.Open = at, later(old.Expires, o.expiry(at)), true
	if old.Open && old.expiry(at).After(o.expiry(at)) {
		o.TTL, o.Until = max(o.TTL, old.TTL), time.Time{} // a secondary may still make the earlier offer
	}
	l.past[o.Key], l.unsaved = o, true
}

// follow extends the offers that secondaries may still make, and forgets old ones.
func (l *Ledger) follow(now time.Time) {
	for key, o := range l.past {
		switch {
		case o.Open:
			published := o.Left.Add(publishDelay)
			at, late := l.reached(o.Zone, published)
			if late.IsValid() {
				at = now
			}
			o.Expires, o.Late, o.Open = later(o.Expires, o.expiry(at)), late, late.IsValid() || now.Before(published)
			l.past[key], l.unsaved = o, l.unsaved || !o.Open
		case o.Expires.Add(keepExpired).Before(now), len(l.past) > maxPlain && o.Expires.Before(now):
			delete(l.past, key)
		}
	}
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
	defer l.mu.Unlock()
	return slices.Collect(l.all), l.since
}

// all yields the current offers, and then the past ones.
func (l *Ledger) all(yield func(Offer) bool) {
	for key, t := range l.current {
		if !yield(t.offer(key)) {
			return
		}
	}
	maps.Values(l.past)(yield)
}

// Save returns the state for New. It returns nil if that has not changed since the last call, or if
// nothing has been steered.
func (l *Ledger) Save() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.unsaved {
		return nil
	}
	l.unsaved = false
	s := saved{Since: l.since}
	for o := range l.all {
		if !o.Plain || l.steered[o.Addr] {
			s.Offers = append(s.Offers, o)
		}
	}
	if len(s.Offers) == 0 {
		return nil
	}
	data, _ := json.Marshal(s) // these types always encode
	return data
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
