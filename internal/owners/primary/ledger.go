package primary

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// ledger records which versions this server has sent, and which serials its listed secondaries have shown. Other
// software compares only serials, so nothing else can tell our version from another history's.
type ledger struct {
	mu    sync.Mutex
	zones map[string]*zoneLedger
	// late holds when each secondary last left a query unanswered, or was listed as away by the saved ledger.
	late map[netip.AddrPort]time.Time
	// missedChanged signals that encodeMissed may have another result.
	missedChanged due.Signal
}

func newLedger() *ledger {
	return &ledger{zones: map[string]*zoneLedger{}, late: map[netip.AddrPort]time.Time{}, missedChanged: due.NewSignal()}
}

// edit calls f with a zone's entry. f must not block.
func (l *ledger) edit(apex []byte, f func(*zoneLedger)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.zones[string(apex)] == nil {
		l.zones[string(apex)] = &zoneLedger{}
	}
	x := l.zones[string(apex)]
	before := x.countUnjudged()
	f(x)
	if x.countUnjudged() != before {
		l.missedChanged.Wake()
	}
}

func (l *ledger) noteLate(peer netip.AddrPort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.late[peer].IsZero() {
		l.missedChanged.Wake()
	}
	l.late[peer] = time.Now()
}

func (l *ledger) isLateSince(peer netip.AddrPort, since time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.late[peer].After(since)
}

// copies returns what the secondaries have shown of a zone.
func (l *ledger) copies(apex []byte) (list []seenCopy) {
	l.edit(apex, func(x *zoneLedger) { list = slices.Clone(x.seen) })
	return list
}

// selectEntries returns the wanted entries of one list of each zone, by apex.
func selectEntries[T any](l *ledger, list func(*zoneLedger) []T, wanted func(T) bool) map[string][]T {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string][]T{}
	for apex, x := range l.zones {
		for _, entry := range list(x) {
			if wanted(entry) {
				all[apex] = append(all[apex], entry)
			}
		}
	}
	return all
}

// abandoned returns the deliveries that are Abandoned, by apex.
func (l *ledger) abandoned() map[string][]delivery {
	return selectEntries(l, func(x *zoneLedger) []delivery { return x.sent }, func(d delivery) bool { return d.Abandoned })
}

// unproven returns the unproven copies, by apex.
func (l *ledger) unproven() map[string][]seenCopy {
	return selectEntries(l, func(x *zoneLedger) []seenCopy { return x.seen }, func(c seenCopy) bool { return c.unproven })
}

type zoneLedger struct {
	beginning
	// relayed holds the serials that have left this server, and so may have reached any secondary.
	relayed serialRange
	updated bool // an update has arrived
	seen    []seenCopy
	sent    []delivery // the most recent last
}

// beginning is the state of a zone before this process made versions of it.
type beginning struct {
	known bool
	// base is the last serial from before. Any secondary may have got it, or an older one, from this history.
	base optionalSerial
	// See copyFacts.
	newZone, moved, inherited bool
	// added is when a new zone got its first version.
	added time.Time
	// takenOver is when an inherited zone got its first version here. Earlier absences concerned the former primary.
	takenOver time.Time
}

// seenCopy is what a listed secondary has last shown.
type seenCopy struct {
	peer   netip.AddrPort
	serial optionalSerial
	origin origin
	ahead  bool
	// followed is copyFacts.followed.
	followed bool
	// pending is true until the verdict about the serial has been carried out.
	pending bool
	// unproven is true from the verdict warnUnproven until the serial is passed, or the operator accepts the copy.
	unproven bool
	// unpolled is true if the Watcher may not know the serial.
	unpolled bool
	// wasEmpty is true if the secondary has answered that it has no copy.
	wasEmpty bool
	// awaited is true if the zone was new in an earlier run, which never heard this secondary.
	awaited bool
	// predatesStore is true if it is awaited, and the zone may have been new only because the store had lost it.
	predatesStore bool
	missed        *missedRun // or nil
}

// missedRun is the first of the earlier runs that never heard a secondary.
type missedRun struct {
	Base     uint32 `json:"base"` // see beginning
	Restored bool   `json:"restored"`
}

// serialRange includes both ends. The zero value is empty.
type serialRange struct {
	First uint32 `json:"first"`
	Count uint32 `json:"count"`
}

func (r serialRange) contains(serial uint32) bool { return serial-r.First < r.Count }

func (r serialRange) last() uint32 { return r.First + r.Count - 1 }

func (r serialRange) extendedTo(serial uint32) serialRange {
	if r.Count == 0 {
		return serialRange{serial, 1}
	}
	if wire.NewerSerial(r.First, serial) { // transfers can overtake each other
		return serialRange{serial, r.Count + r.First - serial}
	}
	return serialRange{r.First, max(r.Count, serial-r.First+1)}
}

// delivery is a whole zone that was sent to an address, and the transfers that built on it.
type delivery struct {
	To      netip.Addr  `json:"to"`
	Serials serialRange `json:"serials"`
	// Term and Digest are those of the last version.
	Term   uint64      `json:"term"`
	Digest zone.Digest `json:"digest"`
	// Shared is true if the secondary's other sources have this history too, so that its later serials are ours.
	Shared bool `json:"shared"`
	// Abandoned is true if this server has since replaced the last version by another primary's, which is not newer.
	Abandoned bool `json:"abandoned,omitempty"`
}

// maxDeliveries limits the addresses of one zone, since transfer.allow may admit whole networks.
const maxDeliveries = 256

// recordTransfer notes that z goes to an address, and reports whether changes may build on the serial that it has.
// That also holds if the transfer fails, because the secondary then asks with its old serial again.
func (x *zoneLedger) recordTransfer(z *zone.Zone, to netip.Addr, has *uint32, shared bool) (ours bool) {
	next := delivery{To: to, Term: lineage.Of(z).Term, Digest: z.Digest(), Shared: shared}
	if i := slices.IndexFunc(x.sent, func(d delivery) bool { return d.To == to }); i >= 0 {
		if last := x.sent[i]; last.Term == next.Term && !last.Abandoned {
			ours = has != nil && last.explains(*has) && !x.hasForeign(to, *has)
			if ours || has == nil {
				next.Serials = last.Serials
			}
		}
		x.sent = slices.Delete(x.sent, i, i+1)
	}
	if x.hasForeign(to, z.Serial()) {
		return false // this may be dig on the secondary's machine
	}
	next.Serials = next.Serials.extendedTo(z.Serial())
	x.sent = append(x.sent[max(0, len(x.sent)+1-maxDeliveries):], next)
	return ours
}

func (d delivery) explains(serial uint32) bool {
	return d.Serials.contains(serial) || (d.Shared && wire.NewerSerial(serial, d.Serials.First))
}

// conflictsWith reports whether the secondary has another version than z, and would not transfer z.
func (d delivery) conflictsWith(z *zone.Zone) bool {
	return !wire.NewerSerial(z.Serial(), d.Serials.last()) && z.Digest() != d.Digest
}

func (x *zoneLedger) hasForeign(at netip.Addr, serial uint32) bool {
	return slices.ContainsFunc(x.seen, func(c seenCopy) bool {
		return c.peer.Addr() == at && c.origin == foreign && c.serial.n == serial
	})
}

// recordCopy notes that this server has got z from another primary, which now looks after the secondaries.
func (x *zoneLedger) recordCopy(z *zone.Zone, inherited bool) {
	sent := slices.DeleteFunc(x.sent, func(d delivery) bool { return d.Abandoned && !d.conflictsWith(z) })
	for i := range sent {
		sent[i].Abandoned = sent[i].conflictsWith(z)
	}
	*x = zoneLedger{beginning: beginning{known: true, base: optionalSerial{z.Serial(), true}, inherited: inherited}, sent: sent}
}

// copyAt returns a secondary's entry, and adds it if necessary.
func (x *zoneLedger) copyAt(peer netip.AddrPort) *seenCopy {
	i := slices.IndexFunc(x.seen, func(c seenCopy) bool { return c.peer == peer })
	if i < 0 {
		i = len(x.seen)
		x.seen = append(x.seen, seenCopy{peer: peer})
	}
	return &x.seen[i]
}

// wasAwayEarlier reports whether an earlier run made versions without hearing the secondary.
func (c seenCopy) wasAwayEarlier() bool { return c.missed != nil || c.awaited }

// needsJudging reports whether the next run must still find out where the copy came from.
func (c *seenCopy) needsJudging() bool { return c.isUnheard() || c.unproven }

func (c *seenCopy) isUnheard() bool { return !c.serial.ok && !c.wasEmpty }

func (x *zoneLedger) countUnjudged() (n int) {
	for i := range x.seen {
		if x.seen[i].needsJudging() {
			n++
		}
	}
	return n
}

// isMadeHere reports whether a serial, if it is ours, was given out by this process.
func (b beginning) isMadeHere(serial uint32) bool {
	return b.known && (!b.base.ok || wire.NewerSerial(serial, b.base.n))
}

// recordSerial notes a secondary's serial while this server has the serial ours. from is the result of findStranger.
func (x *zoneLedger) recordSerial(s sighting, ours uint32, from stranger) seenCopy {
	c := x.copyAt(s.peer)
	if c.serial == (optionalSerial{s.serial, true}) && !s.sameRecords {
		return *c
	}
	c.ahead = wire.NewerSerial(s.serial, ours)
	missedRebuild := from.hasMissedRebuild(x.beginning)
	switch {
	case c.ahead:
		c.origin = foreign
	case s.sameRecords && !missedRebuild, c.serial.ok:
		c.origin = explained // a secondary that has moved to one of our serials has followed
	case s.sameRecords:
		c.origin = min(doubtful, x.findOrigin(c, s.serial))
	default:
		c.origin = x.findOrigin(c, s.serial)
	}
	// Only the run that began on the rebuilt store looks at each copy before it sends a version.
	if missedRebuild && (from.earlier || x.inherited) && c.isUnheard() {
		c.origin = max(c.origin, doubtful)
	}
	c.serial = optionalSerial{s.serial, true}
	c.followed = c.followed || !c.ahead
	c.pending = c.origin != explained
	c.unproven = false
	c.unpolled = s.source != byPoll
	return *c
}

// findOrigin judges the first serial that a secondary shows.
func (x *zoneLedger) findOrigin(c *seenCopy, serial uint32) origin {
	delivered := slices.ContainsFunc(x.sent, func(d delivery) bool {
		return d.To == c.peer.Addr() && d.Serials.contains(serial)
	})
	sinceMissedRun := c.missed != nil && wire.NewerSerial(serial, c.missed.Base)
	sinceZoneWasNew := c.awaited && !c.wasEmpty
	madeHere := x.isMadeHere(serial) || sinceMissedRun || sinceZoneWasNew
	relayed := x.relayed.contains(serial)
	switch {
	case delivered, relayed && c.wasEmpty:
		return explained
	case madeHere && !relayed:
		return foreign
	case madeHere, x.inherited: // only the former primary knew what it had sent
		return doubtful
	}
	return explained
}
