package zonedir

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
)

// RuleRisky is the rule of the finding about a Result.Risk.
const RuleRisky = "risky-change"

// refuseRisk rejects a version that has a Risk, or that removes its file's zone against KeepZones.
func (s *scan) refuseRisk(f *file, r *reading) {
	if r.Zone == nil {
		return
	}
	isForced := s.forces(r.Name)
	if isForced && !r.needsOwnConfirmation() {
		return
	}
	replacesZone := f.loaded && f.apex != r.Apex && f.successor() != r.Apex
	if replacesZone && s.KeepZones && !isForced {
		r.Risk = &publish.RiskError{
			Harm:   "replaces the zone " + f.apex.String() + " with " + r.Apex.String(),
			Remedy: "correct the file, or accept the change with " + publish.ConfirmCommand(f.apex.String()),
		}
	}
	if r.Risk != nil {
		r.Refuse(RuleRisky, "this change "+r.Risk.Harm, r.Risk.Remedy)
		r.Held = true
	}
}

// needsOwnConfirmation reports whether only a command that names the zone accepts its Risk. Whoever confirms a mass removal
// does not mean to serve the mistakes that earlier commits have left in other zones.
func (r *Result) needsOwnConfirmation() bool {
	if r.Risk == nil || !r.Gate.IsPulled() {
		return false
	}
	if r.Reapply { // the command names the zone
		return false
	}
	return r.Risk.Faulty || r.Risk.Wait != nil
}

// departure is what becomes of a missing file's zone.
type departure struct {
	name string
	// apex is "" if no zone would leave service with the file.
	apex      wire.Domain
	postponed bool
	// why is as in whyKept.
	why, remedy string
}

func (d *departure) keepsZone() bool { return d.postponed || d.why != "" }

// planDepartures decides which missing files count as deleted, and changes nothing. If too many are missing, the likely
// cause is an unmounted file system or a partial checkout, so their zones are kept until the files return.
func (t *reconciler) planDepartures(away []string, readings []reading) (plan []departure) {
	if len(away) == 0 {
		return nil
	}
	made := t.defined(away, readings)
	undecided := t.Undecided != nil && t.Undecided() // before NeedsNoFile, which may change meanwhile
	loses := func(f *file) bool {
		if f.apex == "" || !f.loaded || made[f.apex] || made[f.successor()] {
			return false
		}
		return t.NeedsNoFile == nil || !t.NeedsNoFile(f.apex)
	}
	a := t.absenceOf(away, loses, undecided)
	merges := t.newMerges(away, readings)
	a.besideHeld = t.Pulled && slices.Contains(slices.Collect(maps.Values(merges.refused)), true)
	for _, name := range away {
		d, f := departure{name: name}, t.files[name]
		if loses(f) {
			d.apex = f.apex
		}
		switch {
		case d.apex == "":
		case t.forces(name):
			d.why, d.remedy = merges.whyKept(d.apex)
		case undecided && t.scanned:
			d.postponed = true
		default:
			d.why, d.remedy = t.whyKept(f, t.user(f, away, readings), a)
		}
		plan = append(plan, d)
	}
	return plan
}

// limit returns the missing files that count as deleted. Each kept zone is reported once in results.
func (t *reconciler) limit(away []string, readings []reading) (gone []string, results []Result) {
	for _, d := range t.planDepartures(away, readings) {
		f := t.files[d.name]
		if !d.keepsZone() {
			gone = append(gone, d.name)
			continue
		}
		if d.postponed {
			t.postpone(d.name)
			continue
		}
		f.stamps = nil                                       // force a read as soon as the file reappears
		if f.reported.what == missing && !t.forces(d.name) { // a confirmation must say why it has failed
			continue
		}
		f.reported = readResult{what: missing}
		r := Result{File: filepath.Join(t.path, d.name), Name: d.name, Apex: f.apex, Kept: true, Held: true, Shrunk: true, Missing: true}
		r.problem("shrink-limit", "the zone file for "+f.apex.String()+" is missing"+d.why, d.remedy)
		t.states.note(d.name, &r)
		results = append(results, r)
	}
	return gone, results
}

// absence measures the missing files of one scan.
type absence struct {
	lost, zones int // the zones that would be lost, and all that are loaded
	tooMany     bool
	besideHeld  bool // a zone is held, and its served version may need those that are removed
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
func (t *reconciler) defined(away []string, readings []reading) map[wire.Domain]bool {
	made := map[wire.Domain]bool{}
	for i := range readings {
		made[readings[i].Apex] = true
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
	confirm := "run " + publish.ConfirmCommand(f.apex.String())
	const checkMount = "check that the zones directory is mounted and complete; "
	switch {
	case t.HasDS != nil && t.HasDS(f.apex):
		return ", but the parent zone still has a DS record for it",
			"restore the file; if the zone has moved away with its keys, or into its parent, " + confirm + "; otherwise run geodns dnssec off first"
	case a.tooMany && a.lost > 1:
		return a.count(), checkMount + "to remove the zones, run geodns reload --force; to remove only this one, " + confirm
	case a.tooMany:
		return a.count(), checkMount + "to remove the zone, " + confirm
	case user != "" && (limited || t.KeepZones):
		return ", but " + user + " still uses the zone in a with= setting",
			"restore the file, or remove the with= setting and " + confirm
	case a.besideHeld:
		return ", but another zone is held, and may still need it", "correct the refused files, and then " + confirm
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
			return apex.String()
		}
	}
	return ""
}
