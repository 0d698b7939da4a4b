// Package incidentlog owns the log lines about incidents: one when a warning or a critical incident begins, changes its
// level, or ends. It logs only what this server sees itself, and needs no receiver. Its surveys also feed the record.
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
	"geodns/internal/control"
	"geodns/internal/status/overview"
	"geodns/internal/status/record"
)

// A state gets its line once it has lasted for one of these waits.
const (
	// nodeWait lets the nodes of a site fail one after the other, and still be one incident.
	nodeWait = 3 * time.Second
	// serverWait outlasts the gaps of planned work, such as a handover or the first transfer of a new zone.
	serverWait = 15 * time.Second
)

// absent is the level of an incident that is over, or deserves no line.
const absent control.Level = ""

// recorder compares each list of incidents with what it has logged. It reads no clock.
type recorder struct {
	log     *slog.Logger
	started time.Time
	entries map[string]*entry // by ID
	// surveyed is the time of the previous list, and plans has the IDs of its planned work.
	surveyed     time.Time
	plans        []string
	plansChanged time.Time
}

// entry is an incident that the status lists, or that is open in the log.
type entry struct {
	latest control.Incident
	began  time.Time
	// mayBeOlder is true if it was there when this process started, and the status does not say since when.
	mayBeOlder bool
	// recovers is when its nodes began to pass their probes again, or zero.
	recovers time.Time
	// level has applied since changed. A line is due if it differs from logged.
	level, logged control.Level
	changed       time.Time
	// worst is the first logged state with the highest level. Later headlines describe the recovery.
	worst control.Incident
}

// record logs the lines that are due.
func (r *recorder) record(now time.Time, all []control.Incident) {
	own := slices.DeleteFunc(slices.Clone(all), func(x control.Incident) bool { return x.ReportedBy != "" })
	r.notePlans(now, own)
	for _, x := range own {
		if r.entries[x.ID] == nil {
			// Since can be far older than the incident, as when an edit leaves a name with a node that died last week.
			began := due.Later(due.First(x.Since, now), r.surveyed)
			r.entries[x.ID] = &entry{latest: x, began: began, mayBeOlder: r.surveyed.IsZero() && x.Since.IsZero()}
		}
	}
	for _, e := range slices.SortedFunc(maps.Values(r.entries), causesFirst) {
		isListed := e.observe(now, own)
		switch {
		case isListed:
			e.setLevel(now, r.chooseLevel(e, own))
		case e.isOutOfSight(own):
			e.setLevel(now, e.logged)
		default:
			e.setLevel(now, absent)
		}
		if e.level != e.logged && r.hasLasted(e, now) {
			r.writeLine(e, own)
		}
		// The age of a drain says nothing about a later fault of its nodes.
		if e.isQuiet() && (!isListed || overview.IsPlanned(e.latest.Kind)) {
			delete(r.entries, e.latest.ID)
		}
	}
	r.surveyed = now
}

func (r *recorder) notePlans(now time.Time, all []control.Incident) {
	var plans []string
	for _, x := range all {
		if overview.IsPlanned(x.Kind) {
			plans = append(plans, x.ID)
		}
	}
	if slices.Sort(plans); !slices.Equal(plans, r.plans) {
		r.plans = plans
		r.plansChanged = now
	}
}

// followsPlan reports whether an incident has become a warning just as planned work began or ended. For example, a deploy
// may undrain a node before its first good probe.
func (r *recorder) followsPlan(e *entry) bool {
	rises := e.level == control.LevelWarning && !e.logged.IsAlarm()
	return rises && e.changed.Sub(r.plansChanged) < changeLasts
}

// isQuiet reports whether the incident has no line, and none is due.
func (e *entry) isQuiet() bool { return e.level == absent && e.logged == absent }

// needsCloseWatch reports whether a line waits, or an incident is so young that seconds matter for its duration.
func (r *recorder) needsCloseWatch(now time.Time) bool {
	const young = 5 * time.Minute
	for _, e := range r.entries {
		if e.level != e.logged || (!e.isQuiet() && now.Sub(e.began) < young) {
			return true
		}
	}
	return false
}

// addTo adds the logged incidents to a sight, unless it describes their faults itself.
func (r *recorder) addTo(s *record.Sight) {
	for id, e := range r.entries {
		subject := record.Subject{Kind: record.Incident, ID: id}
		isCritical := e.worst.Level == control.LevelCritical
		switch {
		case overview.IsOnRecordOtherwise(e.latest.Kind), e.logged == absent:
		case e.worst.Cause != "" && !isCritical: // its cause says all
		case e.level == absent: // it has ended, unless it returns before its line is due
			s.Recovered[subject] = record.TimeOf(e.changed)
		default:
			details := record.Details{Reason: e.worst.Headline, Critical: isCritical, Caused: e.worst.Cause != ""}
			s.Faults[subject] = record.Fault{Since: record.TimeOf(e.began), Details: details}
		}
	}
}

func causesFirst(a, b *entry) int {
	return cmp.Or(cmp.Compare(a.latest.Cause, b.latest.Cause), cmp.Compare(a.latest.ID, b.latest.ID))
}

// observe takes the incident's state from a list that has the worst first.
func (e *entry) observe(now time.Time, all []control.Incident) (isListed bool) {
	i := slices.IndexFunc(all, func(x control.Incident) bool { return x.ID == e.latest.ID })
	if i < 0 {
		return false
	}
	e.latest = all[i]
	e.recovers = due.First(e.recovers, now)
	if !e.latest.Recovering {
		e.recovers = time.Time{}
	}
	return true
}

// chooseLevel returns the status's level for a listed incident, or absent if the log should not have it.
func (r *recorder) chooseLevel(e *entry, all []control.Incident) control.Level {
	x := &e.latest
	isPlannedCause := func(c control.Incident) bool { return c.ID == x.Cause && c.Level == control.LevelPlanned }
	switch {
	case overview.IsPlanned(x.Kind) && !x.Level.IsAlarm():
		return absent // the drain goes on, but its trouble is over
	case x.Level == control.LevelCritical, e.logged != absent:
		return x.Level
	case x.Level != control.LevelWarning:
		return absent
	case slices.ContainsFunc(all, isPlannedCause):
		return absent // as with a silent name server at a drained site
	case r.entries[x.Continues] != nil:
		return absent // the lost site has its own lines
	case x.Recovering && (e.isQuiet() || r.followsPlan(e)):
		return absent
	}
	return x.Level
}

func (e *entry) setLevel(now time.Time, level control.Level) {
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
	if overview.IsAboutNodes(e.latest.Kind) && !r.followsPlan(e) {
		return now.Sub(e.changed) >= nodeWait
	}
	return now.Sub(e.changed) >= serverWait && now.Sub(r.started) >= overview.StartupTime
}
