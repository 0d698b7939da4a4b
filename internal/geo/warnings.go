package geo

import (
	"fmt"
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/geo/place"
)

// maxAge is the age at which data counts as old. A few percent of networks change their country each year.
const maxAge = 365 * 24 * time.Hour

// OldBuiltInRemedy is the remedy for FindOldBuiltIn. A database of countries would leave the built-in states in use.
const OldBuiltInRemedy = "upgrade geodns, or add a database of cities as docs/geo-sources.md describes"

// FindOldBuiltIn returns a text and the data's date if the sources include the built-in data, and that is old.
// Warnings omits this, because the passing of time alone must not make geodns check --strict fail.
func FindOldBuiltIn(sources []Info, now time.Time) (text, date string) {
	for _, s := range sources {
		if s.Source == BuiltIn && now.Sub(s.Built) > maxAge {
			date = s.Built.Format(time.DateOnly)
			return "the built-in geolocation data dates from " + date + " and is more than a year old", date
		}
	}
	return "", ""
}

// Warnings returns warnings about empty files, outdated databases, skipped lines and suspicious positions.
func Warnings(sources []Info, now time.Time) (list []Error) {
	for _, s := range sources {
		// Unlike a loss, this is also seen after a restart. Whois results begin empty.
		if s.Networks == 0 && s.File != "" && s.Source != place.Whois {
			list = append(list, Error{File: s.File, Message: "the file locates no networks; restore it, or remove it from the configuration"})
		}
		if s.Source.IsDatabase() && !s.Built.IsZero() && now.Sub(s.Built) > maxAge {
			list = append(list, Error{File: s.File, Message: fmt.Sprintf(
				"the database was built on %s and is more than a year old; replace it, or set geo.update and run \"geodns geo update\"",
				s.Built.Format(time.DateOnly))})
		}
		if bad := s.Skipped; bad.Count > 0 {
			list = append(list, Error{File: s.File, Line: bad.Line, Column: bad.Column, Message: fmt.Sprintf(
				"%s skipped; example: %s", humanize.Count(bad.Count, "bad line"), bad.Reason)})
		}
		warn := func(first place.Skipped, what string) {
			if first.Count > 1 {
				first.Reason += fmt.Sprintf(" (the first of %d such %s)", first.Count, what)
			}
			if first.Count > 0 {
				list = append(list, Error{File: s.File, Line: first.Line, Column: first.Column, Message: first.Reason})
			}
		}
		warn(s.Unread, "lines")
		warn(s.Slips, "positions")
	}
	return list
}

// Warnings returns the warnings for the current Table, and its Losses.
func (k *TableKeeper) Warnings(now time.Time) []Error {
	t := k.Loaded()
	if t == nil {
		return nil
	}
	losses := k.Losses(now)
	// A loss says more about an emptied file.
	sources := slices.DeleteFunc(slices.Clone(t.Describe()), func(s Info) bool {
		return s.Networks == 0 && slices.ContainsFunc(losses, func(e Error) bool { return e.File == s.File })
	})
	return append(losses, Warnings(sources, now)...)
}
