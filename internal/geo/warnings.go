package geo

import (
	"fmt"
	"time"

	"geodns/internal/plain"
)

// maxAge is the database age that triggers a warning.
const maxAge = 365 * 24 * time.Hour

// Warnings returns warnings about outdated databases and skipped lines in sources.
func Warnings(sources []Info, now time.Time) (list []Error) {
	for _, s := range sources {
		if s.Source == Database && !s.Built.IsZero() && now.Sub(s.Built) > maxAge {
			list = append(list, Error{File: s.File, Message: fmt.Sprintf(
				"the database was built on %s and is more than a year old; replace it, or set geo.update and run \"geodns geo update\"", s.Built.Format(time.DateOnly))})
		}
		if bad := s.Skipped; bad.Count > 0 {
			list = append(list, Error{File: s.File, Line: bad.Line, Column: bad.Column, Message: fmt.Sprintf(
				"%s skipped; example: %s", plain.Count(bad.Count, "bad line"), bad.Reason)})
		}
	}
	return list
}

// Warnings returns the warnings for the current Table.
func (k *Keeper) Warnings(now time.Time) []Error {
	t := k.last.Load().table
	if t == nil {
		return nil
	}
	return Warnings(t.Describe(), now)
}
