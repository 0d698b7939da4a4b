// Package incidentlog owns the log lines about incidents: one when a warning or a critical incident begins, changes its
// level, or ends. It logs only what this server sees itself, needs no receiver, and stores nothing.
//
// Invariant: an incident that another one only hides has not ended.
package incidentlog

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/operate/overview"
)

// A state gets its line once it has lasted for one of these waits.
const (
	// nodeWait lets the nodes of a site fail one after the other, and still be one incident.
	nodeWait = 3 * time.Second
	// serverWait outlasts the gaps of planned work, such as a handover or the first transfer of a new zone.
	serverWait = 15 * time.Second
)

// startWait is the time that a server gets to find the others and fetch its zones.
const startWait = time.Minute

// absent is the level of an incident that the status does not list.
const absent control.Level = ""

// recorder compares each list of incidents with what it has logged. It reads no clock.
type recorder struct {
	log     *slog.Logger
	started time.Time
	entries map[string]*entry // by ID
	sawPlan bool              // the previous list had planned work
}

// entry is an incident that is open in the log, or waits for its first line.
type entry struct {
	latest control.Incident
	began  time.Time
	// recovers is when its nodes began to pass their probes again, or zero.
	recovers time.Time
	// followsPlan is true if it began during or right after planned work. A deploy may undrain a node before its first good probe.
	followsPlan bool
	// level has applied since changed. A line is due if it differs from logged.
	level, logged control.Level
	changed       time.Time
	// worst is the first logged state with the highest level. Later headlines describe the recovery.
	worst control.Incident
}

// record logs the lines that are due.
func (r *recorder) record(now time.Time, all []control.Incident) {
	own := slices.DeleteFunc(slices.Clone(all), func(x control.Incident) bool { return x.ReportedBy != "" })
	for _, x := range own {
		if r.entries[x.ID] == nil && findLevel(&x, own).IsAlarm() && !onlyRecovers(&x) {
			r.entries[x.ID] = &entry{latest: x, began: due.First(x.Since, now), followsPlan: r.sawPlan}
		}
	}
	r.sawPlan = slices.ContainsFunc(own, func(x control.Incident) bool { return x.Level == control.LevelPlanned })
	for _, e := range slices.SortedFunc(maps.Values(r.entries), causesFirst) {
		e.observe(now, own)
		if e.level != e.logged && r.hasLasted(e, now) {
			r.writeLine(e)
		}
		if e.level == absent && e.logged == absent {
			delete(r.entries, e.latest.ID)
		}
	}
}

// needsCloseWatch reports whether a line waits, or an incident is so young that seconds matter for its duration.
func (r *recorder) needsCloseWatch(now time.Time) bool {
	const young = 5 * time.Minute
	for _, e := range r.entries {
		if e.level != e.logged || now.Sub(e.began) < young {
			return true
		}
	}
	return false
}

func onlyRecovers(x *control.Incident) bool { return x.Recovering && x.Level != control.LevelCritical }

func causesFirst(a, b *entry) int {
	return cmp.Or(cmp.Compare(a.latest.Cause, b.latest.Cause), cmp.Compare(a.latest.ID, b.latest.ID))
}

// findLevel counts a warning as planned if its cause is, such as a silent name server at a drained site.
func findLevel(x *control.Incident, all []control.Incident) control.Level {
	isPlannedCause := func(c control.Incident) bool { return c.ID == x.Cause && c.Level == control.LevelPlanned }
	if x.Level == control.LevelWarning && slices.ContainsFunc(all, isPlannedCause) {
		return control.LevelPlanned
	}
	return x.Level
}

// observe takes the entry's level from a list that has the worst incidents first.
func (e *entry) observe(now time.Time, all []control.Incident) {
	level := absent
	if i := slices.IndexFunc(all, func(x control.Incident) bool { return x.ID == e.latest.ID }); i >= 0 {
		e.latest = all[i]
		level = findLevel(&e.latest, all)
	} else if e.isOutOfSight(all) {
		level = e.logged
	}
	e.recovers = due.First(e.recovers, now)
	if !e.latest.Recovering {
		e.recovers = time.Time{}
	}
	isHarmless := !level.IsAlarm() || (e.followsPlan && onlyRecovers(&e.latest))
	if e.logged == absent && isHarmless {
		level = absent
	}
	// An incident that alternates between two levels must still get its first line.
	awaitsFirstLine := e.logged == absent && e.level != absent
	if level != e.level && !awaitsFirstLine {
		e.changed = now
	}
	e.level = level
}

func (e *entry) isOutOfSight(all []control.Incident) bool {
	isDrainOfLostSite := func(x control.Incident) bool { return x.Continues == e.latest.ID }
	return control.IsHidden(e.latest.ID, e.latest.Failed, all) || slices.ContainsFunc(all, isDrainOfLostSite)
}

func (r *recorder) hasLasted(e *entry, now time.Time) bool {
	mayBePlanned := e.followsPlan && e.logged == absent && e.level != control.LevelCritical
	if overview.IsAboutNodes(e.latest.Kind) && !mayBePlanned {
		return now.Sub(e.changed) >= nodeWait
	}
	return now.Sub(e.changed) >= serverWait && now.Sub(r.started) >= startWait
}

// writeLine always logs a warning, so that a filter which shows the start also shows the end.
func (r *recorder) writeLine(e *entry) {
	x := e.latest
	x.Level = e.level
	lasted := e.changed.Sub(e.began).Round(time.Second)
	var event, text string
	switch {
	case e.logged == absent:
		event = overview.EventIncidentStarted
		text = "Began (" + string(x.Level) + "): " + describe(&x)
		e.worst = x
	case e.level == absent:
		event = overview.EventIncidentEnded
		x = e.worst
		text = "Ended after " + plain.Span(lasted) + plain.Aside(e.describeRecovery()) + ": " + x.Headline
	default:
		event = overview.EventIncidentChanged
		text = "Changed to " + string(x.Level) + " after " + plain.Span(lasted) + ": " + describe(&x)
		e.worst = slices.MinFunc([]control.Incident{e.worst, x}, func(a, b control.Incident) int { return control.WorstFirst(a.Level, b.Level) })
	}
	r.log.Warn(text, "event", event, "incident", x.ID, "severity", x.Level, "cause", x.Cause,
		"since", e.began.UTC().Format(time.RFC3339), "seconds", int(lasted.Seconds()))
	e.logged = e.level
}

// describeRecovery tells the fault from the wait for good probes, which damping can make much longer.
func (e *entry) describeRecovery() string {
	if e.recovers.IsZero() {
		return ""
	}
	return "probes passed again after " + plain.Span(e.recovers.Sub(e.began))
}

// describe returns the headline, and whether users are affected.
func describe(x *control.Incident) string {
	if a := x.Answer(control.UsersQuestion); a != nil {
		return x.Headline + " " + a.Question + " " + a.Short
	}
	return x.Headline
}
