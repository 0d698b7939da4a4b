package notification

import (
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
)

// The cause of an incident can change while it lasts. For example, a lost site becomes the consequence of a dead name
// when the other site fails for a moment. This file keeps that from delaying a message, or leaving no alert open.

// urgency is the clock of a critical incident or a lost site. Unlike entry.root, it keeps running under a cause that
// the receiver has not heard of.
type urgency struct {
	since time.Time // since when it has been urgent, and no message has covered it, or zero
	// covered is when the message of a cause last stood for it. coveredBy is that cause, until it has its own message.
	covered   time.Time
	coveredBy string
}

func isUrgent(x *control.Incident) bool {
	return x.Level == control.LevelCritical || (x.Kind == control.KindSiteDown && x.Level.IsAlarm() && !x.Recovering)
}

// isUnreported reports whether a cause needs a message that the receiver has not got. This server's own trouble counts
// as reported after the wait, because it may block its message, and puts all that the server sees in doubt.
func (t *tracker) isUnreported(cause string, v view) bool {
	e := t.entries[cause]
	if e == nil || !deservesMessage(&e.incident) || e.isOpenFor(v) {
		return false
	}
	return !t.isOwnTrouble(cause) || v.now.Sub(e.since) < v.wait
}

// updateUrgency runs or stops the clock of an incident.
func (t *tracker) updateUrgency(e *entry, peers map[string]claim, v view) {
	u, cause := &e.urgency, e.incident.Cause
	isUnreported := t.isUnreported(cause, v)
	e.Unreported = e.Explains && isUnreported
	isCovered := cause != "" && !isUnreported
	hasOwnAlert := e.Last.Open && severityOf(e.Last.Level) >= severityOf(e.Level)
	switch {
	case isCovered:
		u.coveredBy = cause
	case !e.Sees, hasOwnAlert:
		u.coveredBy = ""
	}
	for _, c := range peers {
		isCovered = isCovered || (c.Explains && !c.Unreported)
	}
	switch {
	case isCovered:
		u.since = time.Time{}
		u.covered = v.now
	case hasOwnAlert, !isUrgent(&e.incident), !v.admits(e.Level):
		u.since = time.Time{}
	default:
		u.since = due.First(u.since, v.now)
	}
}

// isOverdue reports whether an urgent incident has waited long enough for its first message.
func (e *entry) isOverdue(v view) bool {
	u := e.urgency
	return !e.Last.Open && !u.since.IsZero() && v.now.Sub(u.since) >= v.wait && v.now.Sub(u.covered) >= v.wait+linger
}

// relateUrgencies makes the message of a cause due with that of its first urgent consequence. It also keeps the alert
// of a former cause open, and at its level, until the urgent incidents that it stood for have another.
func (t *tracker) relateUrgencies(v view) {
	for id, e := range t.entries {
		t.updateUrgency(e, v.peers[id], v)
		e.overdue = e.isOverdue(v)
	}
	for _, e := range t.entries {
		if cause := t.entries[e.incident.Cause]; cause != nil && e.isOverdue(v) {
			cause.overdue = true
		}
		former := t.entries[e.urgency.coveredBy]
		switch {
		case former == nil, !former.Last.Open, e.urgency.since.IsZero():
		case !former.Sees:
			former.Sees = true
			former.hidden = true
		case former.Level != "" && e.Level == control.LevelCritical:
			former.Level = worseOf(former.Level, former.Last.Level)
		}
	}
}
