package zonedir

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"geodns/internal/base/mistake"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
)

// compare applies ShrinkLimit to a new version, and to each file that it includes. It ignores serials, which are
// assigned when a version is published. had is the size of the previous version.
func (s *scan) compare(f *file, r *reading, had int) {
	included := f.included
	estimated := !f.measured && s.EstimateIncluded != nil
	if estimated {
		included = s.EstimateIncluded(&r.Result)
	}
	f.policy = s.policy()
	verdict := r.JudgeSize(had, included, f.policy)
	if s.o.Force || len(verdict.Losses) == 0 {
		return
	}
	loss := verdict.Losses[0]
	text := loss.String()
	accept := "geodns reload --force"
	if loss.Name != r.File && estimated {
		accept = "geodns zone reload " + wire.NameString(r.Apex) + " --force" // it also accepts a file that a new primary holds
		text += ", probably of the included file " + loss.Name
	} else if loss.Name != r.File {
		text += " of the included file " + loss.Name
	}
	text += fmt.Sprintf(" (more than %d percent)", s.ShrinkLimit)
	if !verdict.Refused {
		r.Warn("shrink-limit", "the new version removes "+text, "if that is not intended, undo the edit or revert the commit")
		return
	}
	r.problem("shrink-limit", "the new version would remove "+text,
		"undo the edit or revert the commit; if it is intended, run "+accept+" or raise \"shrink-limit\" in the configuration")
	r.Zone = nil
	r.Shrunk = true
}

// JudgeSize compares the file with an earlier version, of which the sizes are as in zonefile.Stats.
func (r *Result) JudgeSize(records int, included map[string]int, p mistake.Policy) mistake.Verdict {
	var c mistake.Change
	c.Before.Sizes = Guarded(Sizes(r.File, records, included))
	c.After.Sizes = Sizes(r.File, r.Stats.Records, r.Stats.Included)
	return mistake.Decide(c, p)
}

func (d *Dir) policy() mistake.Policy {
	return mistake.Policy{Level: d.RiskyChanges, ShrinkLimit: d.ShrinkLimit}
}

const recordsUnit = "records"

// Sizes returns what the shrink limit measures in a zone file. records and included come from zonefile.Stats.
func Sizes(file string, records int, included map[string]int) []mistake.Size {
	list := []mistake.Size{{Name: file, Unit: recordsUnit, Count: records, RefusedFrom: mistake.Always}}
	for _, name := range slices.Sorted(maps.Keys(included)) {
		list = append(list, mistake.Size{Name: name, Unit: recordsUnit, Count: included[name], RefusedFrom: mistake.Strict})
	}
	return list
}

// Guarded returns the sizes of an old version without those of small included files. Programs routinely empty
// such a file, as after an ACME challenge.
func Guarded(sizes []mistake.Size) []mistake.Size {
	return slices.DeleteFunc(slices.Clone(sizes), func(s mistake.Size) bool {
		included := s.Unit == recordsUnit && s.RefusedFrom == mistake.Strict
		return included && s.Count < mistake.ShrinkFrom
	})
}

// refuseRisk rejects a version that has a Risk, or that removes its file's zone against KeepZones.
func (s *scan) refuseRisk(f *file, r *reading) {
	if r.Zone == nil || s.o.Force {
		return
	}
	if s.KeepZones && f.loaded && string(f.apex) != string(r.Apex) && f.successor() != string(r.Apex) {
		r.Risk = &publish.RiskError{
			Harm:   "replaces the zone " + wire.NameString(f.apex) + " with " + wire.NameString(r.Apex),
			Remedy: "correct the file, or accept all refused files with geodns reload --force",
		}
	}
	if r.Risk != nil {
		r.Refuse("risky-change", "this change "+r.Risk.Harm, r.Risk.Remedy)
	}
}

// limit returns the missing files that count as deleted. If too many are missing, the likely cause
// is an unmounted file system or a partial checkout, so their zones are kept until the files
// return. Each kept zone is reported once in results.
func (t *reconciler) limit(away []string, readings []reading) (gone []string, results []Result) {
	if len(away) == 0 || t.o.Force {
		return away, nil
	}
	made := t.defined(away, readings)
	undecided := t.Undecided != nil && t.Undecided() // before ServedElsewhere, which may change meanwhile
	loses := func(f *file) bool {
		if f.apex == nil || !f.loaded || made[string(f.apex)] || made[f.successor()] {
			return false
		}
		return t.ServedElsewhere == nil || !t.ServedElsewhere(string(f.apex))
	}
	a := t.absenceOf(away, loses, undecided)
	for _, name := range away {
		f := t.files[name]
		if !loses(f) {
			gone = append(gone, name)
			continue
		}
		if undecided && t.scanned {
			t.postpone(name)
			continue
		}
		why, remedy := t.whyKept(f, t.user(f, away, readings), a)
		if why == "" {
			gone = append(gone, name)
			continue
		}
		f.stamps = nil // force a read as soon as the file reappears
		if f.reported.what == missing {
			continue
		}
		f.reported = verdict{what: missing}
		r := Result{File: filepath.Join(t.path, name), Name: name, Apex: f.apex, Kept: true, Shrunk: true, Missing: true}
		r.problem("shrink-limit", "the zone file for "+wire.NameString(f.apex)+" is missing"+why, remedy)
		t.states.note(name, &r)
		results = append(results, r)
	}
	return gone, results
}

// absence measures the missing files of one scan.
type absence struct {
	lost, zones int // the zones that would be lost, and all that are loaded
	tooMany     bool
}

func (a absence) count() string {
	return fmt.Sprintf(" (%d of %d zone files are missing)", a.lost, a.zones)
}

// absenceOf applies ShrinkLimit to the missing files. loses reports whether removing a file would remove its zone.
func (t *reconciler) absenceOf(away []string, loses func(*file) bool, undecided bool) (a absence) {
	for _, f := range t.files {
		if f.loaded {
			a.zones++
		}
	}
	for _, name := range away {
		if loses(t.files[name]) {
			a.lost++
		}
	}
	overLimit := a.lost*100 > t.ShrinkLimit*a.zones
	keepsAllAtStart := !t.scanned && (t.KeepMissing || undecided)
	a.tooMany = t.ShrinkLimit > 0 && (overLimit || keepsAllAtStart)
	return a
}

// defined returns the zones for which a file was just read, or is waiting.
func (t *reconciler) defined(away []string, readings []reading) map[string]bool {
	made := map[string]bool{}
	for i := range readings {
		made[string(readings[i].Apex)] = true
	}
	for name, apex := range t.waiting {
		made[apex] = made[apex] || !slices.Contains(away, name)
	}
	return made
}

// whyKept returns the first reason to keep the zone of a missing file, as the end of a finding. why is "" if the
// zone is to be removed. user is a zone that depends on it, or "".
func (t *reconciler) whyKept(f *file, user string, a absence) (why, remedy string) {
	limited := t.ShrinkLimit > 0
	keptBefore := f.reported.what == missing
	confirm := "run geodns zone reload " + wire.NameString(f.apex) + " --force"
	const checkMount = "check that the zones directory is mounted and complete; "
	switch {
	case t.HasDS != nil && t.HasDS(f.apex):
		return ", but the parent zone still has a DS record for it",
			"restore the file; if the zone has moved away with its keys, " + confirm + "; otherwise run geodns dnssec off first"
	case a.tooMany && a.lost > 1:
		return a.count(), checkMount + "to remove the zones, run geodns reload --force; to remove only this one, " + confirm
	case a.tooMany:
		return a.count(), checkMount + "to remove the zone, " + confirm
	case user != "" && (limited || t.KeepZones):
		return ", but " + user + " still uses the zone in a with= setting, so secondaries need it",
			"restore the file, or remove the with= setting and " + confirm
	case t.KeepZones, limited && keptBefore:
		return a.count(), "restore the file; to remove the zone, " + confirm
	}
	return "", ""
}

// user returns the name of a zone that depends on f's zone, or "". Zones whose files were also
// removed or edited don't count.
func (t *reconciler) user(f *file, away []string, readings []reading) string {
	if t.Dependants == nil {
		return ""
	}
	for _, apex := range t.Dependants(f.apex) {
		name, own := t.owners[apex]
		edited := func(r reading) bool { return r.Name == name && r.sum != t.files[name].reported.sum }
		if _, gone := slices.BinarySearch(away, name); own && !gone && !slices.ContainsFunc(readings, edited) {
			return wire.NameString([]byte(apex))
		}
	}
	return ""
}
