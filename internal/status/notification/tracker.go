package notification

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/internal/config"
	"geodns/internal/control"
)

const (
	// linger is the extra time that a consequence gets to end after its cause.
	linger = time.Minute
	// An incident that returns within flapWindow must be over for twice as long as before, up to flapWindow.
	flapWindow = time.Hour
	maxFlaps   = 12
	// keep is how long an incident is remembered after its end, or after all servers that saw it have left the fleet.
	keep = 24 * time.Hour

	firstRetry, lastRetry = 5 * time.Second, 5 * time.Minute
	maxDoublings          = 10
)

type entry struct {
	claim
	incident control.Incident
	extent   extent
	worse    time.Time // since when it exceeds what the last message said, or zero
	witness  bool      // this server has seen it since its last end
	hidden   bool      // another incident keeps this server from judging or ending it
	seenNow  bool      // some server sees it
	since    time.Time // when it appeared here
	first    time.Time // when the message about its start was sent, or zero if that is unknown
	root     time.Time // since when it deserves a message, or zero
	// seen and explained are when any server last claimed that.
	seen, explained, retry time.Time

	urgency urgency
	overdue bool // see relateUrgencies

	downtime    downtime
	wasDownLong bool // see noteDowntimes

	parts    parts
	changeAt time.Time // when a message about its parts is due, or zero
	sending  change    // what the message in flight says
	// inherited is what had failed when this server last saw a cause for it, or nil.
	inherited map[string]bool

	adopted   time.Time // when Last arrived here
	reminder  reminder  // the one that is due at remindAt
	remindAt  time.Time
	reminding reminder // the one in flight
	falls     uint     // how often its level has fallen since its start
	renewal   record   // what this server last renewed at Alertmanager
	mostTries int      // among the other servers
}

// view is all that a decision depends on.
type view struct {
	now       time.Time
	wait      time.Duration
	incidents []control.Incident
	peers     map[string]map[string]claim // of the servers that are heard, by incident and server
	alone     bool                        // there are other servers, but none is heard
	silent    []string                    // the members of fleet.servers that are not heard
	lowest    severity                    // of the receiver
	alerts    bool                        // the receiver keeps alerts
}

// tracker decides what this server sends to one receiver. It does no I/O and reads no clock.
type tracker struct {
	self    string
	entries map[string]*entry // by the incident's ID
	alone   time.Time         // when that was last so
	busy    bool
	// pause is the time before which the receiver has asked for no further message, and pausedURL is where it did.
	pause     time.Time
	pausedURL config.Secret
	renewed   time.Time       // see nextRenewals
	standsIn  map[string]bool // see findStandIns
}

func (t *tracker) entry(id string, now time.Time) *entry {
	if t.entries[id] == nil {
		t.entries[id] = &entry{seen: now, parts: parts{}}
	}
	return t.entries[id]
}

// next returns the message to send now, if any. There is no other until done is called.
func (t *tracker) next(v view) (id string, r record, ok bool) {
	t.findStandIns(v)
	t.noteDowntimes(v)
	v.incidents = t.keepUnsent(t.restoreLevels(t.dropHearsay(v.incidents)))
	t.observe(v)
	if v.alone {
		t.alone = v.now
	}
	if t.mustWait(v, v.wait) {
		return "", r, false
	}
	for _, id := range slices.Sorted(maps.Keys(t.entries)) {
		if e := t.entries[id]; e.due(v) && t.hasTurn(e, v.peers[id]) {
			t.busy, e.Sending = true, true
			if e.continues() && !e.hasNews(v) {
				e.reminding = e.reminder
				return id, e.recordReminder(v.now), true
			}
			r = e.successor(t.self, v.now)
			t.describe(id, &r, v.incidents)
			return id, r, true
		}
	}
	return "", r, false
}

// mustWait gives a server that was cut off the time catchUp to learn what the others have sent.
func (t *tracker) mustWait(v view, catchUp time.Duration) bool {
	catchingUp := !v.alone && v.now.Sub(t.alone) < catchUp
	return t.busy || catchingUp || v.now.Before(t.pause)
}

// describe notes what the message in flight says about the parts, according to the incidents that it is made from.
func (t *tracker) describe(id string, r *record, all []control.Incident) change {
	e := t.entries[id]
	failed := failuresOf(all)
	e.parts.followRenames(id, failed)
	e.sending = e.parts.compare(id, failed, !e.root.IsZero())
	e.sending.refilled = onlyRefills(id, e.sending, all)
	r.Failed = ""
	if r.Open {
		r.Failed = sketchOf(e.sending.failed)
	}
	return e.sending
}

// claims returns what this server shares. While the receiver wants a pause, they make the others wait too.
func (t *tracker) claims(now time.Time) map[string]claim {
	all := map[string]claim{}
	for id, e := range t.entries {
		c := e.claim
		c.Sending = c.Sending || now.Before(t.pause)
		all[id] = c
	}
	return all
}

// observe updates the entries from this server's incidents and the others' claims.
func (t *tracker) observe(v view) {
	own := map[string]control.Incident{}
	for _, x := range slices.Backward(v.incidents) {
		if e := t.entries[x.Continues]; e != nil && e.Last.Open { // a drain does not repair a lost site
			own[x.Continues], x.Cause = control.Incident{ID: x.Continues}, x.Continues
		}
		// Names that are dead for different reasons share an ID. One with a cause must not hide one without.
		if other, shared := own[x.ID]; !shared || x.Cause == "" || other.Cause != "" {
			own[x.ID] = x
		}
		if e := t.entry(x.ID, v.now); !e.Sees {
			e.since = v.now
		}
	}
	for id, claims := range v.peers {
		for _, c := range claims {
			if !c.Last.expired(v.now) {
				t.entry(id, v.now).adopt(c.Last)
			}
		}
	}
	failed := failuresOf(v.incidents)
	for id, e := range t.entries {
		e.parts.followRenames(id, failed)
		e.incident, e.Sees = own[id]
		e.hidden = !e.Sees && e.Last.Open && control.IsHidden(id, e.parts.reported(), v.incidents)
		e.Sees = e.Sees || e.hidden // so that no other server ends it
		e.Level = levelOf(&e.incident, v.incidents)
		e.extent = extentOf(id, v.incidents)
		e.Explains = t.vouchesFor(e.incident.Cause, v)
	}
	t.relateUrgencies(v)
	for id, e := range t.entries {
		e.updateSight(v.peers[id], v)
		e.updateParts(id, failed, v)
		e.updateReminder(v.peers[id], v)
		e.updateWill(t.self, v.peers[id], v)
		if e.Last.expired(v.now) && v.now.Sub(e.seen) > linger && !e.Sending {
			delete(t.entries, id)
		}
	}
}

// vouchesFor reports whether the other servers should keep quiet about the consequences of a cause. They must
// not if it stays unreported, or if it is only this server's own trouble.
func (t *tracker) vouchesFor(cause string, v view) bool {
	e := t.entries[cause]
	if e == nil || t.isOwnTrouble(cause) {
		return false
	}
	return e.isOpenFor(v) || v.now.Sub(e.since) < v.wait+linger
}

func (t *tracker) isOwnTrouble(id string) bool { return strings.HasSuffix(id, ":"+t.self) }

// isOpenFor reports whether the receiver has heard of the incident, and not of its end.
func (e *entry) isOpenFor(v view) bool { return e.Last.Open && v.admits(e.Last.Level) }

func (e *entry) adopt(r record) {
	if r.compare(e.Last) <= 0 {
		return
	}
	if e.Last.Open && severityOf(r.Level) < severityOf(e.Last.Level) {
		e.falls++
	}
	e.Last = r
	e.adopted = time.Time{}
	e.reminder = noReminder
	if !r.Open {
		e.falls = 0
		e.first = time.Time{}
	} else if !r.Worsened {
		e.first = time.UnixMilli(r.At)
	}
	e.witness = e.witness && r.Open
	e.worse = time.Time{}
	e.resetTries()
	for _, p := range e.parts {
		p.differs = time.Time{} // each message waits again, so that the servers can agree on its sender
		p.reported = p.reported && r.Open
		p.withheld = p.withheld && r.Open
		p.outdated = false
		p.renamed = false
	}
}

func (e *entry) resetTries() {
	e.Tries = 0
	e.mostTries = 0
	e.retry = time.Time{}
}

// updateSight notes whether any server sees the incident, and whether it needs a message of its own.
func (e *entry) updateSight(peers map[string]claim, v view) {
	now := v.now
	seen, explained := e.Sees, e.incident.Cause != ""
	for _, c := range peers {
		seen, explained = seen || c.Sees, explained || c.Explains
	}
	e.seenNow = seen
	if seen {
		e.seen = now
		e.witness = e.witness || (e.Sees && !e.hidden && e.incident.ReportedBy == "")
	} else if !e.Last.Open {
		e.resetTries()
		e.witness = false
	}
	switch {
	case explained:
		e.root, e.explained = time.Time{}, now
	case !deservesMessage(&e.incident), !v.admits(e.Level):
		e.root, e.explained = time.Time{}, time.Time{}
	case e.incident.Downgraded && e.incident.Recovering && e.extent.Critical == 0:
		e.root = time.Time{} // the next deploy gets the whole wait again
	case e.root.IsZero():
		e.root = now
	}
}

// updateParts compares what has failed with the last message.
func (e *entry) updateParts(id string, f failures, v view) {
	isRoot := !e.root.IsZero()
	c := e.parts.compare(id, f, isRoot)
	if e.Last.Open && isRoot && !e.Last.Failed.valid() {
		// Release 1.1 stored it. It is taken to have named everything, unless the incident has grown since.
		e.Last.Failed = sketchOf(nil)
		if e.extent.union(e.Last.Extent) == e.Last.Extent {
			e.Last.Failed = sketchOf(c.failed)
		}
	}
	if e.Last.Open && len(c.added)+len(c.ended) > 0 {
		e.parts.learn(c, e.Last.Failed, v.now)
		c = e.parts.compare(id, f, isRoot)
	}

	e.Failing = checksum(f.byIncident[id])
	agreed := true
	for _, peer := range v.peers[id] {
		agreed = agreed && (peer.Failing == 0 || peer.Failing == e.Failing)
	}
	var recovered []string
	if deservesMessage(&e.incident) {
		recovered = c.ended
	}
	e.parts.trackRecoveries(recovered, agreed, v)
	differing := c.added
	if agreed {
		differing = slices.Concat(c.added, recovered)
	}
	e.parts.watch(differing, v.now)
	pending := !e.changeAt.IsZero()
	e.changeAt = e.parts.due(v.wait)
	if !v.admits(e.Last.Level) { // the receiver only wants to hear of a rise or the end
		e.changeAt = time.Time{}
	}
	if pending && e.changeAt.IsZero() { // the end gets its own tries
		e.resetTries()
	}

	switch {
	case e.incident.Cause != "":
		e.inherited = f.anywhere
	case !e.Sees:
		e.inherited = nil
	case e.inherited != nil && slices.ContainsFunc(c.added, func(name string) bool { return !e.inherited[name] }):
		e.explained = time.Time{} // a new failure is not the remainder of the cause, so it need not linger
	}
}

// updateWill decides whether this server offers to send the next message.
func (e *entry) updateWill(self string, peers map[string]claim, v view) {
	now := v.now
	worse := e.Last.Open && !e.root.IsZero() && e.hasRisen(v)
	if worse && e.worse.IsZero() {
		e.worse = now
	} else if !worse && !e.worse.IsZero() { // the end gets its own tries
		e.worse = time.Time{}
		e.resetTries()
	}
	// root keeps running meanwhile, so that a node that fails again is reported at once.
	onlyRecovers := e.incident.Recovering && e.extent.Critical == 0
	starts := !e.Last.Open && !e.root.IsZero() && !onlyRecovers
	// The others defer to a willing server, so it offers no sooner than wait ahead.
	changes := e.Last.Open && !e.changeAt.IsZero() && e.changeAt.Sub(now) <= v.wait
	offered := e.Willing
	e.Willing = starts || worse || changes || e.remindsBy(now.Add(v.wait))
	if e.Last.Open && !e.seenNow {
		e.Willing = e.mayEnd(self, peers, v)
		if e.Willing && !offered && !e.witness && e.Last.By != self {
			e.retry = now.Add(v.wait) // such servers offer at the same time, and must first hear each other
		}
	}
	for _, c := range peers {
		if c.Willing && c.Last.compare(e.Last) == 0 {
			e.mostTries = max(e.mostTries, c.Tries)
		}
	}
}

func deservesMessage(x *control.Incident) bool { return x.Level.IsAlarm() || x.NeedsPerson }

// uncover makes a root of each critical consequence whose cause gets no message, such as a primary in a drained site.
func uncover(all []control.Incident) []control.Incident {
	for i, x := range all {
		reported := func(cause control.Incident) bool {
			return cause.ID == x.Cause && deservesMessage(&cause) && cause.Continues == ""
		}
		if x.Level == control.LevelCritical && !slices.ContainsFunc(all, reported) {
			all[i].Cause = ""
		}
	}
	return all
}

// continues reports whether the next message is neither a start nor an end.
func (e *entry) continues() bool { return e.Last.Open && e.Sees }

// hasNews reports whether an open incident has differed from the last message for long enough.
func (e *entry) hasNews(v view) bool {
	worse := !e.worse.IsZero() && v.now.Sub(e.worse) >= v.wait
	return worse || (!e.changeAt.IsZero() && !v.now.Before(e.changeAt))
}

func (e *entry) due(v view) bool {
	switch {
	case !e.Willing || v.now.Before(e.retry):
		return false
	case e.continues():
		return e.hasNews(v) || e.remindsBy(v.now)
	case e.Last.Open:
		return v.now.Sub(e.seen) >= calmNeeded(v.wait, e.Last.Flaps)
	}
	return e.overdue || (v.now.Sub(e.root) >= v.wait && v.now.Sub(e.explained) >= v.wait+linger)
}

// hasTurn reports whether this is the willing server with the fewest failures, and the first by name among those.
func (t *tracker) hasTurn(e *entry, peers map[string]claim) bool {
	for name, c := range peers {
		if c.Last.compare(e.Last) != 0 { // it has yet to hear of the last message
			c.Tries = 0
		}
		goesFirst := cmp.Or(c.Tries-e.Tries, cmp.Compare(name, t.self)) < 0
		if c.Sending || (c.Willing && goesFirst) {
			return false
		}
	}
	return true
}

// successor returns the record of the next message. Unless it is an end, the sender adds what it says.
func (e *entry) successor(self string, now time.Time) record {
	r := e.Last
	if !r.Open {
		r.Extent = extent{}
		r.Level = ""
		r.Flaps++
		if now.Sub(time.UnixMilli(r.At)) > flapWindow {
			r.Flaps = 0
		}
	}
	if !e.root.IsZero() {
		r.Level = worseOf(r.Level, e.Level) // only a reminder lowers it
	}
	r.Worsened = e.continues()
	r.Extent = r.Extent.union(e.extent)
	r.At = max(now.UnixMilli(), r.At+1)
	r.By = cmp.Or(e.incident.ReportedBy, self)
	r.Open = !r.Open || r.Worsened
	return r
}

// done takes the outcome of the message that next returned.
func (t *tracker) done(now time.Time, id string, r record, delivered bool) {
	e := t.entries[id]
	t.busy, e.Sending = false, false
	e.retry = now.Add(min(firstRetry<<min(e.Tries, maxDoublings), lastRetry))
	// A server that joins in after days must not keep the turn until it has failed as often as the others.
	e.Tries = max(e.Tries+1, e.mostTries)
	if delivered {
		e.adopt(r)
	}
	if delivered && e.Last.Open && r.Open && e.reminding == noReminder {
		e.parts.reportOnly(e.sending.failed, now)
	}
	e.reminding = noReminder
}
