package zonedir

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/steer/snapshot"
)

// Sizes only raise a suspicion. A stored size includes generated records, and an included file also shrinks when
// its records move to another. So a file that seems to shrink is compared with the accepted one, record by record.

// compare applies ShrinkLimit to a new version, and to each file that it includes. It ignores serials, which are
// assigned when a version is published.
func (s *scan) compare(f *file, r *reading) {
	f.policy = s.policy()
	if s.forces(r.Name) {
		return
	}
	included := f.included
	estimated := !f.measured && s.EstimateIncluded != nil
	if estimated {
		included = s.EstimateIncluded(&r.Result)
	}
	decision, actual := s.JudgeSize(&r.Result, f.records, included, r.others)
	if len(decision.Losses) == 0 {
		return
	}
	loss := decision.Losses[0]
	if loss.Name == r.File { // the limit applies to the balance, but the names are those of all lost records
		loss.Count = max(min(loss.Count, loss.Had-actual.Lost), 0)
	}
	text := loss.String()
	if loss.Name != r.File && estimated {
		text += ", probably of the included file " + loss.Name
	} else if loss.Name != r.File {
		text += " of the included file " + loss.Name
	}
	text += fmt.Sprintf(" (more than %d percent)", s.ShrinkLimit)
	if len(actual.Names) > 0 {
		text += ", at " + humanize.List(actual.Names, 3)
	}
	if !decision.Refused {
		r.Warn("shrink-limit", "the new version removes "+text, "if that is not intended, undo the edit or revert the commit")
		return
	}
	if r.Risk != nil {
		text = strings.Join(append([]string{text}, r.Risk.Effects...), "; it also ")
	}
	r.problem("shrink-limit", "the new version would remove "+text,
		r.Risk.AdviseOnAwaited()+"undo the edit or revert the commit; if it is intended, run "+publish.ConfirmCommand(r.Apex.String()))
	r.Zone = nil
	r.Shrunk = true
	r.Held = true
}

// JudgeSize compares a file with the accepted one, which had at most the given sizes (see zonefile.Stats). It also
// returns which records are lost, if it knows that. others is as publish.Checked.Others.
func (d *Dir) JudgeSize(
	r *Result, records int, included map[string]int, others func() *snapshot.Table,
) (decision riskychange.Decision, loss publish.FileLoss) {
	zone := r.Apex.String()
	var c riskychange.Change
	c.Before.Sizes = guarded(listSizes(zone, r.File, max(records, r.Replaces), included))
	c.After.Sizes = listSizes(zone, r.File, r.Stats.Records, r.Stats.Included)
	decision = riskychange.Decide(c, d.policy())
	if len(decision.Losses) == 0 || d.CompareWithAccepted == nil {
		return decision, loss
	}
	loss, known := d.CompareWithAccepted(r.Change(), others)
	if !known {
		loss.Had = records // without the records, an include's size proves no loss
	}
	loss.Had = max(loss.Had, r.Replaces)
	return riskychange.Decide(recount(decision.Losses, loss), d.policy()), loss
}

// recount returns the change that remains of a zone's suspected losses, once its records have been compared.
func recount(suspected []riskychange.Loss, actual publish.FileLoss) (c riskychange.Change) {
	for _, l := range suspected {
		before, after := l.Size, l.Size
		if isIncluded(l.Size) {
			before.Count = min(l.Had, l.Count+actual.Lost) // the others have moved
		} else {
			before.Count = min(l.Had, actual.Had)
			after.Count += actual.Moved - actual.Ignored
		}
		c.Before.Sizes = append(c.Before.Sizes, before)
		c.After.Sizes = append(c.After.Sizes, after)
	}
	c.Before.Sizes = guarded(c.Before.Sizes)
	return c
}

func (d *Dir) policy() riskychange.Policy {
	return riskychange.Policy{Level: d.RiskyChanges, ShrinkLimit: d.ShrinkLimit}
}

const recordsUnit = "records"

// listSizes returns what the shrink limit measures in a zone file. records and included come from zonefile.Stats.
func listSizes(zone, file string, records int, included map[string]int) []riskychange.Size {
	list := []riskychange.Size{{Zone: zone, Name: file, Unit: recordsUnit, Count: records, RefusedFrom: riskychange.Always}}
	for _, name := range slices.Sorted(maps.Keys(included)) {
		list = append(list, riskychange.Size{Zone: zone, Name: name, Unit: recordsUnit, Count: included[name], RefusedFrom: riskychange.Strict})
	}
	return list
}

func isIncluded(s riskychange.Size) bool {
	return s.Unit == recordsUnit && s.RefusedFrom == riskychange.Strict
}

// guarded returns the sizes of an old version without those of small included files. Programs routinely empty
// such a file, as after an ACME challenge.
func guarded(sizes []riskychange.Size) []riskychange.Size {
	return slices.DeleteFunc(slices.Clone(sizes), func(s riskychange.Size) bool { return isIncluded(s) && s.Count < riskychange.ShrinkFrom })
}
