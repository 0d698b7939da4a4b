package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
)

// This file decides how time and the settings of zones change the level of an incident.

// isYoung reports whether a fault is still within the patience of its kind. One whose start is unknown is not.
func (s *survey) isYoung(kind string, since time.Time) bool {
	patience := s.kinds[kind].patience
	return patience > 0 && s.Now.Sub(since) < patience // since may come from a clock that is ahead
}

// levelOf returns the level that an incident has set, or else that of its kind at its age.
func (s *survey) levelOf(x *control.Incident) control.Level {
	if s.isYoung(x.Kind, x.Since) {
		return cmp.Or(x.Level, control.LevelNotice)
	}
	return cmp.Or(x.Level, s.kinds[x.Kind].level)
}

// capLevel returns the level of a fault that is one zone's own. The zone's name has its final dot.
func (s *survey) capLevel(zone string, level control.Level) control.Level {
	if level == control.LevelCritical && s.NonCritical != nil && s.NonCritical(zone) {
		return control.LevelWarning
	}
	return level
}

// capForAll returns the level of a critical fault that each of some zones has. An unknown zone keeps it critical, and
// so does a list that may have been cut short.
func (s *survey) capForAll(zones []string) control.Level {
	isCritical := func(zone string) bool {
		return zone == "" || s.capLevel(zone, control.LevelCritical) == control.LevelCritical
	}
	if len(zones) == 0 || len(zones) >= plain.MaxListed || slices.ContainsFunc(zones, isCritical) {
		return control.LevelCritical
	}
	return control.LevelWarning
}

func (s *survey) isNear(e control.Expiry) bool { return !s.Now.Before(e.CriticalFrom()) }

// setDeadline adds the date to the headline, because messages show no more of a consequence. claim is the sentence
// without the date.
func (s *survey) setDeadline(x *control.Incident, e control.Expiry, claim string) {
	x.Deadline = e.At
	x.Headline += " " + claim + " on " + e.At.UTC().Format("2 Jan 2006 at 15:04") + " UTC."
	if s.isNear(e) {
		x.Level = control.LevelCritical
	}
}

// cannotWait reports whether an incident's deadline is near.
func cannotWait(x *control.Incident) bool {
	return !x.Deadline.IsZero() && x.Level == control.LevelCritical
}

// KindRow describes a kind of incident for the manual.
type KindRow struct {
	Kind     string
	Level    control.Level
	Patience time.Duration
	Runbook  string
}

// KindRows returns all kinds, sorted by name.
func KindRows() []KindRow {
	table := kinds()
	return lists.Map(slices.Sorted(maps.Keys(table)), func(name string) KindRow {
		k := table[name]
		return KindRow{Kind: name, Level: k.level, Patience: k.patience, Runbook: k.runbook}
	})
}
