package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ParseAt parses a local time of day, a local date and time, or an RFC 3339 timestamp. For an empty
// string it returns the zero time, which means now.
func ParseAt(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	for _, layout := range []string{"15:04", time.TimeOnly} {
		c, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		y, m, d := now.Date()
		at := time.Date(y, m, d, c.Hour(), c.Minute(), c.Second(), 0, now.Location())
		if !at.After(now) {
			at = time.Date(y, m, d+1, c.Hour(), c.Minute(), c.Second(), 0, now.Location())
		}
		return at, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	for _, layout := range []string{"2006-01-02 15:04", time.DateTime, "2006-01-02T15:04", "2006-01-02T15:04:05"} {
		if local, failed := time.ParseInLocation(layout, text, now.Location()); failed == nil {
			if asGiven, _ := time.Parse(layout, text); local.Format(layout) != asGiven.Format(layout) {
				return at, fmt.Errorf("--at %s does not exist in local time, because the clocks go forward; choose another time", text)
			}
			at, err = local, nil
		}
	}
	switch {
	case err != nil:
		return at, fmt.Errorf("--at %q is not a valid time: use a format such as 02:00, \"2026-11-20 02:00\" or 2026-11-20T02:00:00Z", text)
	case !at.After(now):
		return at, fmt.Errorf("--at %s is in the past; omit it to start now", text)
	}
	return at, nil
}

// ParseDuration parses a Go duration or a number of days.
func ParseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if days, isDays := strings.CutSuffix(text, "d"); isDays {
		var n int
		if n, err = strconv.Atoi(days); err == nil && n <= 3650 {
			d = time.Duration(n) * 24 * time.Hour
		}
	}
	if err != nil || d < time.Second {
		return 0, fmt.Errorf("--for %q is not a valid duration: use a value such as 90s, 30m, 2h, 3d or forever", text)
	}
	return d, nil
}
