package overview

import (
	"fmt"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// clock puts times into words.
type clock struct{ Now time.Time }

// format formats a time for a sentence.
func (ck *clock) format(t time.Time) string { return ck.timeOfDay(t) + " UTC" }

// timeOfDay formats a time in UTC, with more precision the closer it is.
func (ck *clock) timeOfDay(t time.Time) string {
	switch d := t.Sub(ck.Now).Abs(); {
	case d < 10*time.Minute:
		return t.UTC().Format(time.TimeOnly)
	case d < 12*time.Hour:
		return t.UTC().Format("15:04")
	}
	return t.UTC().Format("2 Jan 15:04")
}

// deadline is like format, but rounds up.
func (ck *clock) deadline(t time.Time) string { return ck.format(ck.roundUp(t)) }

func (ck *clock) roundUp(t time.Time) time.Time {
	if t.Sub(ck.Now).Abs() < 10*time.Minute-time.Second {
		return t.Add(time.Second - 1).Truncate(time.Second)
	}
	return t.Add(time.Minute - 1).Truncate(time.Minute)
}

// since returns a sentence about the start of an incident, or "" if the time is unknown.
func (ck *clock) since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return fmt.Sprintf("Since %s, for %s. ", ck.format(t), humanize.Span(ck.Now.Sub(t)))
}

// extent returns the words that limit a drain to a name and a time.
func (ck *clock) extent(d *control.Drain) string {
	if d.Until.IsZero() {
		return d.For()
	}
	return d.For() + " until " + ck.format(d.Until)
}
