// Package riskychange decides whether a change looks like a mistake, and whether it is refused.
//
// The running server and geodns diff measure the versions that they have, and all ask Decide.
//
// Invariant: Decide is pure. It reads no file, zone or clock, so every server reaches the same decision.
package riskychange

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
)

// Level says how much is refused. Each level refuses all that the lower ones refuse.
type Level uint8

// Values of Level. Warn and Strict are the values of risky-changes.
const (
	Warn Level = iota
	// Commits is the least level for the flaws of a commit, whose author is not there to see a warning.
	Commits
	Strict
)

// Values of RefusedFrom that mean every level, and none.
const (
	Always = Warn
	Never  = Strict + 1
)

// Policy holds the settings that decide about changes. The zero value has no shrink limit.
type Policy struct {
	Level Level
	// ShrinkLimit is the greatest percentage that a change may remove, or 0 for no limit.
	ShrinkLimit int
	// RelaysCommands is true if a secondary passes commands to the primary. It only changes the remedies.
	RelaysCommands bool
}

// ForceHere returns the command that accepts what this server has refused, and leaves the primary's files alone.
func (p Policy) ForceHere() string {
	if p.RelaysCommands {
		return "geodns reload --force --local"
	}
	return "geodns reload --force"
}

// Refuses reports whether the policy refuses a kind of mistake.
func (p Policy) Refuses(from Level) bool { return p.Level >= from }

// Values of Flaw.Summary.
const (
	FailsCheck   = "fails geodns check"
	FailsTest    = "fails geodns test"
	CheckWarning = "adds a warning of geodns check"
)

// Flaw is a finding of geodns check that harms clients, or a failure of geodns test.
type Flaw struct {
	// Summary follows "this change", and quotes nothing from the zone.
	Summary string
	// ID is the same in each version that has the flaw. Text says where and how it shows.
	ID, Text string
	// Causes lists the records that may have to change, with the likeliest first. It may be nil.
	Causes []Record
	// Victims lists the names that suffer, if Text does not say so. Decide merges such flaws if they have the same Text.
	Victims []string
	// NeedsEdit is true if the flaw counts only when a file or a rollback adds it. Programs pass through it when they split
	// their updates, and no zone may keep a setting from being narrowed.
	NeedsEdit bool
	// SparesNewZone is true if the flaw does not count in a zone's first version.
	SparesNewZone bool
	// Broken is the ALIAS or pool whose host has no address, if that is the flaw.
	Broken string
	// AcrossZones is true if the flaw takes two zones, so that a change to either can end it.
	AcrossZones bool
	// Extent is how much the flaw affects. An old flaw counts again if it grows.
	Extent int
	// OnlyGrowth is true if nothing but that counts. With an Extent of 0, the entry then records that all is well.
	OnlyGrowth bool
	// Confirmable is true if the operator may know better, so the flaw does not make geodns pull fail.
	Confirmable bool
	// Displaces lists the entries that Version.NameServers would have if the zone agreed with fleet.servers. If the
	// version before had one of them, the change has taken a name server away from its member.
	Displaces []string
	// RefusedFrom is Always if the version cannot be loaded. Such a flaw counts even if it is old.
	RefusedFrom Level
}

// Record is a record of a zone, in wire form.
type Record struct {
	Zone, Owner string
	Type        uint16
	Data        string
}

// Exists reports whether f is more than a record that all is well.
func (f Flaw) Exists() bool { return !f.OnlyGrowth || f.Extent > 0 }

// Describe returns what follows "this change". limit is the most bytes of each part that quotes a zone.
func (f Flaw) Describe(limit int) string {
	text := f.Summary
	switch n := len(f.Victims); {
	case n > namedVictims:
		text += fmt.Sprintf(" for %d names, such as %s", n, humanize.Clip(strings.Join(f.Victims[:namedVictims], ", "), limit, "..."))
	case n > 0:
		text += " for " + humanize.Clip(strings.Join(f.Victims, ", "), limit, "...")
	}
	return text + ": " + humanize.Clip(f.Text, limit, "...")
}

const namedVictims = 3

// Size is how much a zone or a file holds.
type Size struct {
	// Zone is the zone that a file belongs to, or "". Several zones can include one file.
	Zone string
	// Name is the same in each version. Unit is a plural, such as "records".
	Name, Unit  string
	Count       int
	RefusedFrom Level
}

// Version is what is known of the state before or after a change.
type Version struct {
	Sizes []Size
	Flaws []Flaw
	// NameServers has an entry for each address that a zone gives to one of its own name servers.
	NameServers []string
}

// Change is a version and its successor. Before is empty if there is nothing to compare with.
type Change struct {
	Before, After Version
	// NewExpectations is true if Before was tested against the expectations of After. Before may fail a line
	// that was written for After, so a flaw is then old only if its Text is the same.
	NewExpectations bool
}

// Loss is a Size that has fallen beyond the shrink limit.
type Loss struct {
	Size
	Had int
}

// String returns a text such as "40 of 56 records".
func (l Loss) String() string { return fmt.Sprintf("%d of %d %s", l.Had-l.Count, l.Had, l.Unit) }

// Decision says what happens to a change. A change without losses and flaws is no mistake.
type Decision struct {
	Refused bool
	// Losses and Flaws are what the change adds. Each list begins with the most serious entry.
	Losses []Loss
	Flaws  []Flaw
}

// Decide judges a change.
func Decide(c Change, p Policy) Decision {
	v := Decision{Losses: losses(c, p.ShrinkLimit), Flaws: mergeVictims(newFlaws(c))}
	refusesLoss := len(v.Losses) > 0 && p.Refuses(v.Losses[0].RefusedFrom)
	refusesFlaw := len(v.Flaws) > 0 && p.Refuses(v.Flaws[0].RefusedFrom)
	v.Refused = refusesLoss || refusesFlaw
	return v
}

// ShrinkFrom is the least count to which the shrink limit applies, unless nothing is left. Small zones
// routinely change by a large fraction.
const ShrinkFrom = 10

// Shrinks reports whether going from had to has exceeds a shrink limit.
func Shrinks(had, has, limit int) bool {
	applies := limit > 0 && (had >= ShrinkFrom || has == 0)
	return applies && (had-has)*100 > limit*had
}

func losses(c Change, limit int) (list []Loss) {
	type file struct{ zone, name string }
	had := map[file]int{}
	for _, s := range c.Before.Sizes {
		had[file{s.Zone, s.Name}] = s.Count
	}
	for _, s := range c.After.Sizes {
		if before := had[file{s.Zone, s.Name}]; Shrinks(before, s.Count, limit) {
			list = append(list, Loss{Size: s, Had: before})
		}
	}
	slices.SortStableFunc(list, func(a, b Loss) int { return cmp.Compare(a.RefusedFrom, b.RefusedFrom) })
	return list
}

func newFlaws(c Change) (list []Flaw) {
	key := func(f Flaw) string {
		if c.NewExpectations && f.Summary == FailsTest {
			return f.Text
		}
		return f.ID
	}
	old := map[string]int{} // the extents
	for _, f := range c.Before.Flaws {
		old[key(f)] = f.Extent
	}
	firstVersion := len(c.Before.Sizes) == 0 && len(c.After.Sizes) > 0
	for _, f := range c.After.Flaws {
		if firstVersion && f.SparesNewZone {
			continue
		}
		if slices.ContainsFunc(f.Displaces, func(ns string) bool { return slices.Contains(c.Before.NameServers, ns) }) {
			f.Summary, f.RefusedFrom, f.Confirmable = "contradicts fleet.servers", Strict, true
		}
		extent, isOld := old[key(f)]
		isNew := !isOld && !f.OnlyGrowth
		if f.RefusedFrom == Always || isNew || (isOld && f.Extent > extent) {
			list = append(list, f)
		}
	}
	slices.SortStableFunc(list, func(a, b Flaw) int { return cmp.Compare(a.RefusedFrom, b.RefusedFrom) })
	return list
}

// mergeVictims keeps the first of the flaws that share a cause, and gives it the victims of the others.
func mergeVictims(flaws []Flaw) (list []Flaw) {
	first := map[string]int{} // the index in list, by Text
	for _, f := range flaws {
		if at, isShared := first[f.Text]; isShared && f.Victims != nil {
			list[at].Victims = append(list[at].Victims, f.Victims...)
			continue
		}
		first[f.Text] = len(list)
		f.Victims = slices.Clone(f.Victims)
		list = append(list, f)
	}
	return list
}
