package term

import (
	"time"

	"geodns/internal/base/humanize"
)

// FormatRemaining returns the time until t as an aside, such as " (in 5m)".
func FormatRemaining(t, now time.Time) string {
	return " (in " + humanize.Age(t.Sub(now)+time.Second/2) + ")"
}

// FormatTime formats t, with the date unless it is today. The status uses time.UTC throughout, and a command's reply uses
// time.Local, as --at does. The zone is named unless it is the local one and equals UTC.
func FormatTime(zone *time.Location, t, now time.Time) string {
	t = t.In(zone)
	form := time.DateTime
	if t.Format(time.DateOnly) == now.In(zone).Format(time.DateOnly) {
		form = time.TimeOnly
	}
	if _, offset := t.Zone(); offset != 0 || zone != time.Local {
		form += " MST"
	}
	return t.Format(form)
}

// FormatSeconds rounds a duration in seconds to whole seconds, and formats it.
func FormatSeconds(s float64) string {
	return humanize.Age(time.Duration(s*float64(time.Second)) + time.Second/2)
}

// FormatDay returns the date in UTC, such as "4 March 2026".
func FormatDay(t time.Time) string { return t.UTC().Format("2 January 2006") }
