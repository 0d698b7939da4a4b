package notification

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/internal/server/control"
)

const (
	// linger is the extra time that a consequence gets to end after its cause.
	linger = time.Minute
	// An incident that returns within flapWindow must be over for twice as long as before, up to flapWindow.
	flapWindow = time.Hour
	maxFlaps   = 12
	// keep is how long an incident is remembered after its end, or after all servers that saw it were lost.
	keep = 24 * time.Hour

	firstRetry, lastRetry = 5 * time.Second, 5 * time.Minute
	maxTries              = 20
)

// record is the last message that a receiver got about an incident. Other releases read its JSON.
type record struct {
	// At is in Unix milliseconds, but always after that of the previous record. The newest record wins.
	At       int64         `json:"at"`
	By       string        `json:"by"`
	Open     bool          `json:"open"`
	Flaps    uint          `json:"flaps"`
	Kind     string        `json:"kind"`
	Level    control.Level `json:"level"`
	Headline string        `json:"headline"`
	Extent   extent        `json:"extent"`
	// Worsened is set if the incident was open before this message.
	Worsened bool `json:"worsened"`
}

// extent measures an outage. It only grows in the records of an open incident, which bounds their number.
type extent struct {
	Critical int `json:"critical"` // subjects of the critical incidents, among the cause and its consequences
	Subjects int `json:"subjects"` // of the cause
}

func extentOf(id string, all []control.Incident) (n extent) {
	for _, x := range all {
		if x.ID == id {
			n.Subjects += len(x.Subjects)
		}
		if x.Level == control.LevelCritical && (x.ID == id || x.Cause == id) {
			n.Critical += max(1, len(x.Subjects))
		}
	}
	return n
}

func (n extent) union(o extent) extent {
	return extent{max(n.Critical, o.Critical), max(n.Subjects, o.Subjects)}
}

// claim is what a server shares about one incident and one receiver. Other releases read its JSON.
type claim struct {
	Last record `json:"last"`
	// Sees is set if its status has the incident, and Explains if that is as a consequence.
	Sees     bool `json:"sees"`
	Explains bool `json:"explains"`
	// Willing is set if it would send the next message. Tries counts its failures to do so.
	Willing bool `json:"willing"`
	Tries   int  `json:"tries"`
	Sending bool `json:"sending"`
}

type entry struct {
	claim
	incident control.Incident
	extent   extent
	worse    time.Time // since when it exceeds what the last message said, or zero
	witness  bool      // this server has seen it since its last end
	since    time.Time // when it appeared here
	root     time.Time // since when it deserves a message, or zero
	// seen and explained are when any server last claimed that.
	seen, explained, retry time.Time
}

// view is all that a decision depends on.
type view struct {
	now       time.Time
	wait      time.Duration
	incidents []control.Incident
	peers     map[string]map[string]claim // of the servers that are heard, by incident and server
	alone     bool                        // there are other servers, but none is heard
}

// tracker decides what this server sends to one receiver. It does no I/O and reads no clock.
type tracker struct {
	self    string
	entries map[string]*entry // by the incident's ID
	alone   time.Time         // when that was last so
	busy    bool
}

func (t *tracker) entry(id string, now time.Time) *entry {
	if t.entries[id] == nil {
		t.entries[id] = &entry{seen: now}
	}
	return t.entries[id]
}

// next returns the message to send now, if any. There is no other until done is called.
func (t *tracker) next(v view) (id string, r record, ok bool) {
	t.observe(v)
	if v.alone {
		t.alone = v.now
	}
	// A server that was cut off first learns what the others have sent.
	if t.busy || !v.alone && v.now.Sub(t.alone) < v.wait {
		return "", r, false
	}
	for _, id := range slices.Sorted(maps.Keys(t.entries)) {
		if e := t.entries[id]; e.due(v) && t.hasTurn(e, v.peers[id]) {
			t.busy, e.Sending = true, true
			return id, e.successor(t.self, v.now), true
		}
	}
	return "", r, false
}

// observe updates the entries from this server's incidents and the others' claims.
func (t *tracker) observe(v view) {
	own := map[string]control.Incident{}
	for _, x := range slices.Backward(v.incidents) {
		if e := t.entries[x.Continues]; e != nil && e.Last.Open { // a drain does not repair a lost site
			own[x.Continues], x.Cause = control.Incident{ID: x.Continues}, x.Continues
		}
		own[x.ID] = x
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
	for id, e := range t.entries {
		e.incident, e.Sees = own[id]
		e.extent = extentOf(id, v.incidents)
		e.Explains = t.vouchesFor(e.incident.Cause, v)
		e.update(v.now, t.self, v.peers[id])
		if e.Last.expired(v.now) && v.now.Sub(e.seen) > linger && !e.Sending {
			delete(t.entries, id)
		}
	}
}

// vouchesFor reports whether the other servers should keep quiet about the consequences of a cause. They must
// not if it stays unreported, or if it is only this server's own trouble.
func (t *tracker) vouchesFor(cause string, v view) bool {
	e := t.entries[cause]
	return e != nil && !strings.HasSuffix(cause, ":"+t.self) && (e.Last.Open || v.now.Sub(e.since) < v.wait+linger)
}

func (r record) expired(now time.Time) bool { return !r.Open && now.Sub(time.UnixMilli(r.At)) > keep }

func (e *entry) adopt(r record) {
	if cmp.Or(cmp.Compare(r.At, e.Last.At), cmp.Compare(r.By, e.Last.By)) > 0 {
		e.Last, e.Tries, e.retry, e.witness = r, 0, time.Time{}, e.witness && r.Open
		e.worse = time.Time{}
	}
}

func (e *entry) update(now time.Time, self string, peers map[string]claim) {
	seen, explained := e.Sees, e.incident.Cause != ""
	for _, c := range peers {
		seen, explained = seen || c.Sees, explained || c.Explains
	}
	if seen {
		e.seen, e.witness = now, e.witness || e.Sees
	} else if !e.Last.Open {
		e.Tries, e.retry, e.witness = 0, time.Time{}, false
	}
	switch {
	case explained:
		e.root, e.explained = time.Time{}, now
	case !deservesMessage(&e.incident):
		e.root, e.explained = time.Time{}, time.Time{}
	case e.root.IsZero():
		e.root = now
	}
	worse := e.Last.Open && !e.root.IsZero() && e.extent.union(e.Last.Extent) != e.Last.Extent
	if worse && e.worse.IsZero() {
		e.worse = now
	} else if !worse && !e.worse.IsZero() { // the end gets its own tries
		e.worse, e.Tries, e.retry = time.Time{}, 0, time.Time{}
	}
	e.Willing = !e.root.IsZero() && e.Tries < maxTries && (worse || !e.Last.Open)
	if e.Last.Open && !seen { // a server that never saw a full disk cannot tell that there is room again
		e.Willing = e.witness || e.Last.By == self || now.Sub(e.seen) > keep
	}
}

func deservesMessage(x *control.Incident) bool {
	return x.Level == control.LevelCritical || x.Level == control.LevelWarning || x.Kind == "nodes-down"
}

// uncover makes a root of each critical consequence whose cause gets no message, such as a primary in a drained site.
func uncover(all []control.Incident) []control.Incident {
	for i, x := range all {
		reported := func(cause control.Incident) bool { return cause.ID == x.Cause && deservesMessage(&cause) }
		if x.Level == control.LevelCritical && !slices.ContainsFunc(all, reported) {
			all[i].Cause = ""
		}
	}
	return all
}

func (e *entry) due(v view) bool {
	switch {
	case !e.Willing || v.now.Before(e.retry):
		return false
	case !e.worse.IsZero():
		return v.now.Sub(e.worse) >= v.wait
	case e.Last.Open:
		return v.now.Sub(e.seen) >= min(v.wait<<min(e.Last.Flaps, maxFlaps), flapWindow)
	}
	return v.now.Sub(e.root) >= v.wait && v.now.Sub(e.explained) >= v.wait+linger
}

// hasTurn reports whether this is the willing server with the fewest failures, and the first by name among those.
func (t *tracker) hasTurn(e *entry, peers map[string]claim) bool {
	for name, c := range peers {
		if c.Last != e.Last { // it has yet to hear of the last message
			c.Tries = 0
		}
		if c.Sending || c.Willing && cmp.Or(c.Tries-e.Tries, cmp.Compare(name, t.self)) < 0 {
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
		r.Flaps++
		if now.Sub(time.UnixMilli(r.At)) > flapWindow {
			r.Flaps = 0
		}
	}
	r.Worsened, r.Extent = !e.worse.IsZero(), r.Extent.union(e.extent)
	r.At, r.By, r.Open = max(now.UnixMilli(), r.At+1), self, !r.Open || r.Worsened
	return r
}

// done takes the outcome of the message that next returned.
func (t *tracker) done(now time.Time, id string, r record, delivered bool) {
	e := t.entries[id]
	t.busy, e.Sending = false, false
	e.retry = now.Add(min(firstRetry<<e.Tries, lastRetry))
	if e.Tries++; delivered || !r.Open && e.Tries >= maxTries {
		e.adopt(r)
	}
}
