package inspect

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"geodns/cmd/geodns/internal/cli"
)

// parsePeriod parses --since and --until in the time zone of now. An empty text gives the zero time.
func parsePeriod(sinceText, untilText string, now time.Time) (since, until time.Time, err error) {
	yesterday := now.AddDate(0, 0, -1)
	if since, err = parsePast("--since", sinceText, now, yesterday); err != nil {
		return since, until, err
	}
	if since.After(yesterday) {
		yesterday = since.In(now.Location()) // so that 09:00 to 10:00 works at 09:30
	}
	if until, err = parsePast("--until", untilText, now, yesterday); err != nil {
		return since, until, err
	}
	// A time of day just before --since is a slip, and does not mean tomorrow.
	tomorrow := until.After(now) && until.Day() != now.Day()
	slip := len(untilText) <= len(time.TimeOnly) && tomorrow && until.Sub(since) > 23*time.Hour
	reversed := !until.IsZero() && !since.Before(until)
	if slip || reversed {
		return since, until, errors.New("--since must be earlier than --until")
	}
	return since, until, nil
}

// parsePast parses an age or a time. A time of day is its first occurrence after the given time.
func parsePast(flag, text string, now, after time.Time) (time.Time, error) {
	if text == "yesterday" {
		text = now.AddDate(0, 0, -1).Format(time.DateOnly)
	} else if text == "today" {
		text = now.Format(time.DateOnly)
	} else if text == "now" {
		return now, nil
	}
	if age, err := cli.ParseDuration(strings.TrimPrefix(text, "-")); err == nil {
		return now.Add(-age), nil
	}
	if len(text) > len(time.TimeOnly) {
		after = time.Time{}.In(now.Location()) // cli.ParseAt refuses earlier times
	}
	at, err := cli.ParseAt(text, after)
	if err != nil {
		if at, err = time.ParseInLocation(time.DateOnly, text, now.Location()); err != nil {
			return at,
				fmt.Errorf("%s %q is not a valid time: use a format such as 90m, 3d, 14:30, 2026-11-20 or 2026-11-20T14:30:00Z", flag, text)
		}
	}
	return at, nil
}
