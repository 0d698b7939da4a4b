package incidentlog

import (
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// writeLine always logs a warning, so that a filter which shows the start also shows the end.
func (r *recorder) writeLine(e *entry, all []control.Incident) {
	x := e.latest
	lasted := e.changed.Sub(e.began).Round(time.Second)
	var event, text string
	switch {
	case e.logged == absent:
		event = "incident-started"
		text = "Began (" + string(x.Level) + "): " + describe(&x)
		e.worst = x
	case e.level == absent:
		event = "incident-ended"
		x = e.worst
		text = "Ended after " + e.formatAge(e.changed) + humanize.Aside(e.describeRecovery()) + ": " + x.Headline + describeRest(&x, all)
	default:
		event = "incident-changed"
		text = "Changed to " + string(x.Level) + " after " + e.formatAge(e.changed) + ": " + describe(&x)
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
	return "probes passed again after " + e.formatAge(e.recovers)
}

// describe returns the headline, and whether users are affected. For a mere consequence, the line of its cause says that.
func describe(x *control.Incident) string {
	isMereConsequence := x.Cause != "" && x.Level != control.LevelCritical
	if a := x.Answer(control.UsersQuestion); a != nil && !isMereConsequence {
		return x.Headline + " " + a.Question + " " + a.Short
	}
	return x.Headline
}

// formatAge says to the second how long the incident had lasted at a time.
func (e *entry) formatAge(at time.Time) string {
	age := at.Sub(e.began).Round(time.Second)
	text := age.String()
	if age < 2*time.Minute {
		text = humanize.Span(age)
	}
	if e.mayBeOlder {
		return "at least " + text
	}
	return text
}

// describeRest keeps an end from reading as an all-clear if a part of the fault goes on under another ID, as when one of
// two silent servers returns.
func describeRest(ended *control.Incident, all []control.Incident) string {
	parts := map[string]bool{}
	for _, name := range slices.Concat(ended.Subjects, ended.Failed) {
		parts[name] = true
	}
	for _, x := range all {
		sharesPart := slices.ContainsFunc(slices.Concat(x.Subjects, x.Failed), func(name string) bool { return parts[name] })
		if x.Kind == ended.Kind && x.Level.IsAlarm() && sharesPart {
			return " Still open: " + x.Headline
		}
	}
	return ""
}
