package incidentlog

import (
	"slices"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/operate/overview"
)

// writeLine always logs a warning, so that a filter which shows the start also shows the end.
func (r *recorder) writeLine(e *entry) {
	x := e.latest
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

// describe returns the headline, and whether users are affected. For a mere consequence, the line of its cause says that.
func describe(x *control.Incident) string {
	isMereConsequence := x.Cause != "" && x.Level != control.LevelCritical
	if a := x.Answer(control.UsersQuestion); a != nil && !isMereConsequence {
		return x.Headline + " " + a.Question + " " + a.Short
	}
	return x.Headline
}
