package notification

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/control"
)

// This file follows the level of an open incident, which can fall, or stay critical for days.

const repeatAfter = 24 * time.Hour

// severity is a level as receivers see it. All levels below a warning are one.
type severity int

const (
	info severity = iota
	warning
	critical
)

// String returns the word that PagerDuty requires, and that is usual in Alertmanager.
func (s severity) String() string { return [...]string{"info", "warning", "critical"}[s] }

func severityOf(level control.Level) severity {
	switch level {
	case control.LevelCritical:
		return critical
	case control.LevelWarning:
		return warning
	}
	return info
}

// worseOf prefers b, unless a is more severe or b is unknown.
func worseOf(a, b control.Level) control.Level {
	if b == "" || severityOf(a) > severityOf(b) {
		return a
	}
	return b
}

// levelOf returns the worst level in the outage that an incident belongs to, or "" for the zero Incident.
func levelOf(x *control.Incident, all []control.Incident) control.Level {
	if x.ID == "" {
		return ""
	}
	level := cmp.Or(x.Level, control.LevelWarning) // a lost site that is drained has only an ID
	for _, other := range all {
		sharesCause := x.Cause != "" && (other.ID == x.Cause || other.Cause == x.Cause)
		if other.ID == x.ID || other.Cause == x.ID || sharesCause {
			level = worseOf(other.Level, level)
		}
	}
	return level
}

// admits reports whether the receiver wants incidents of a level.
func (v view) admits(level control.Level) bool { return severityOf(level) >= v.lowest }

// reminder is the reason for a message that says nothing new about an incident's parts.
type reminder int

const (
	noReminder reminder = iota
	levelFell
	stillCritical
)

// updateReminder decides whether a reminder is coming, and when.
func (e *entry) updateReminder(peers map[string]claim, v view) {
	if e.adopted.IsZero() {
		e.adopted = v.now
	}
	// The record's own time outlasts restarts, but may come from a clock that was far ahead.
	age := max(v.now.Sub(time.UnixMilli(e.Last.At)), v.now.Sub(e.adopted))
	next, delay := noReminder, v.wait
	switch {
	case !e.continues():
	case e.hasFallen(peers):
		next = levelFell
		delay = calmNeeded(v.wait, e.falls)
	case age >= repeatAfter && e.Last.Level == control.LevelCritical && (e.Level == control.LevelCritical || e.hidden):
		next = stillCritical
	}
	if next == e.reminder {
		return
	}
	if next == noReminder { // the end gets its own tries
		e.resetTries()
	}
	e.reminder = next
	e.remindAt = v.now.Add(delay)
}

// hasRisen reports whether more is critical than at the last message, or the level has reached the receiver's again.
// An alert follows every rise, because the service's rules match on its severity.
func (e *entry) hasRisen(v view) bool {
	if v.alerts && severityOf(e.Level) > severityOf(e.Last.Level) {
		return true
	}
	// A record that was stored before release 1.4 has kept its extent when the level fell.
	criticalAgain := e.Level == control.LevelCritical && e.Last.Level == control.LevelWarning
	return e.extent.Critical > e.Last.Extent.Critical || criticalAgain || (v.admits(e.Level) && !v.admits(e.Last.Level))
}

// hasFallen reports whether the level is below that of the last message, and no server may see a worse one.
func (e *entry) hasFallen(peers map[string]claim) bool {
	for _, c := range peers {
		if c.Sees && (c.Level == "" || severityOf(c.Level) > severityOf(e.Level)) {
			return false
		}
	}
	return e.Level != "" && severityOf(e.Level) < severityOf(e.Last.Level)
}

// remindsBy reports whether a reminder is due at a time.
func (e *entry) remindsBy(at time.Time) bool {
	return e.reminder != noReminder && !at.Before(e.remindAt)
}

// recordReminder returns the record of the reminder that is due. It keeps By, because this server may be no witness.
func (e *entry) recordReminder(now time.Time) record {
	r := e.Last
	r.At = max(now.UnixMilli(), r.At+1)
	r.Worsened = true
	if e.reminder == levelFell {
		r.Level = e.Level
		r.Extent.Critical = 0 // so that the next rise is reported
	}
	return r
}

// recall returns a message about an open incident, also if it has a cause or this server cannot see it.
func recall(server, id string, occasion event, r record, all []control.Incident) message {
	m, _ := ongoing(server, id, occasion, all)
	if !slices.ContainsFunc(all, func(x control.Incident) bool { return x.ID == id }) {
		m.Incident = r.toIncident(id)
		m.Incident.Detail = "This is the last report. Its end has not been confirmed."
	}
	m.Incident.Level = r.Level
	m.alert = severityOf(r.Level)
	m.previous = m.alert
	return m
}
