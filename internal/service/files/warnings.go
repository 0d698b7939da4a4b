package files

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
)

// Problems lists a failed reload and the broken files. Its warnings are about served zones that differ from
// their files, or whose with= zone is gone.
func (ld *Loader) Problems(scope problem.Scope) (list []problem.Problem) {
	if err := ld.History.Reloads().Err(); err != nil {
		list = append(list, describeFailedReload(err))
	}
	list = append(list, ld.brokenProblems()...)
	if scope == problem.OnlyUnready {
		return list
	}
	var rollbacks, merges []problem.Problem
	for apex, z := range ld.zones.Where(func(z zoneState) bool { return z.rolledBack || z.conflict+z.dropped+z.kept != "" }) {
		if !ld.HasZone(apex) {
			continue
		}
		name, served := apex.String(), ld.Publisher.Serving(apex)
		if z.conflict != "" {
			p := problem.Problem{Code: problem.UpdatesConflict, Zone: name, Text: z.conflict}
			merges = append(merges, p.Advise(zonedir.ConflictAdvice, "geodns reload"))
		}
		if z.dropped != "" && !z.merged.allRestored(served) {
			merges = append(merges, ld.adviseOnDropped(problem.Problem{Code: problem.UpdatesDropped, Zone: name, Text: z.dropped, Serial: z.droppedFrom}))
		}
		if z.kept != "" && !z.merged.allDeleted(served) {
			merges = append(merges, adviseOnKept(problem.Problem{Code: problem.RecordsKept, Zone: name, Text: z.kept}))
		}
		if len(rollbacks) < humanize.MaxListed { // each one reads the store
			rollbacks = append(rollbacks, ld.rollbackWarning(apex)...)
		}
	}
	return slices.Concat(list, ld.heldProblems(), ld.privacyProblems(), rollbacks, merges, ld.driftProblems(), ld.withWarnings())
}

func describeFailedReload(err error) problem.Problem {
	text := "the last reload failed: " + strings.ReplaceAll(err.Error(), "\n", " ")
	return problem.Problem{Code: problem.ReloadFailed, Text: text}.Advise("correct that, then run", "geodns reload")
}

// brokenProblems describes the first broken files, and counts the others.
func (ld *Loader) brokenProblems() (list []problem.Problem) {
	broken := ld.Broken()
	for _, z := range broken[:min(len(broken), humanize.MaxListed)] {
		text := "zone " + z.Name
		if z.Name == "" {
			text = z.File
		}
		held := z.Confirm != ""
		if since := z.Since.UTC().Format(time.RFC3339); held {
			text = "a change of " + text + " has been held since " + since
		} else {
			text += " has been broken since " + since
		}
		// The serial can advance while the file is broken, and a zone with wrong keys is withdrawn.
		if served := ld.Publisher.Serving(zonefile.Apex(z.Name)); served != nil && z.State == control.StateKept {
			text += fmt.Sprintf(" (still serving serial %d)", served.Serial())
		}
		if held && !z.Missing {
			text += z.DescribeWaiting()
		}
		p := problem.Problem{Text: text}
		if len(z.Findings) > 0 {
			p = explainFinding(z.Confirm, z.Findings[0])
			p.Text = text + ": " + p.Text
		}
		p.Code, p.Zone, p.Held = problem.FileBroken, z.Name, held
		list = append(list, p)
	}
	if more := len(broken) - len(list); more > 0 {
		text := fmt.Sprintf("%d more zone files are broken or held", more)
		list = append(list, problem.Problem{Code: problem.FileBroken, Text: text})
	}
	return list
}

// mergedRecords holds the records that the warnings about a file are about, so that updates can end those.
type mergedRecords struct{ dropped, kept []wire.RR }

// noteRecords keeps the records of a file's check, for the warnings that noteMerge takes from it.
func (ld *Loader) noteRecords(apex wire.Domain, c *publish.Checked) {
	var m *mergedRecords
	if len(c.Dropped)+len(c.Kept) > 0 {
		m = &mergedRecords{c.Dropped, c.Kept}
	}
	ld.zones.Edit(apex, func(z *zoneState) {
		z.merged = m
		z.droppedFrom = 0
		if len(c.Dropped) > 0 {
			z.droppedFrom = c.Before.Serial()
		}
	})
}

// allRestored reports whether z has all dropped records again. m and z may be nil.
func (m *mergedRecords) allRestored(z *zone.Zone) bool {
	return m != nil && z != nil && !slices.ContainsFunc(m.dropped, func(rr wire.RR) bool { return !publish.Has(z, &rr) })
}

// allDeleted reports whether z has none of the kept records any more. m and z may be nil.
func (m *mergedRecords) allDeleted(z *zone.Zone) bool {
	return m != nil && z != nil && !slices.ContainsFunc(m.kept, func(rr wire.RR) bool { return publish.Has(z, &rr) })
}

// noteMerge records a file's first findings about dynamic updates. They last until the file is reloaded, at most.
func (ld *Loader) noteMerge(r *zonedir.Result) {
	first := func(rule string) string {
		if i := slices.IndexFunc(r.Findings, func(f zonefile.Finding) bool { return f.Rule == rule }); i >= 0 && r.Zone != nil {
			f := findingOf(r.Findings[i])
			f.Remedy = "" // Problems adds it, with its command
			return f.String()
		}
		return ""
	}
	ld.zones.Edit(r.Apex, func(z *zoneState) {
		z.conflict = first(zonedir.RuleConflict)
		z.dropped = first(ruleDropped)
		z.kept = first(ruleKept)
	})
}

// RolledBack notes that a zone may now differ from its file.
func (ld *Loader) RolledBack(apex wire.Domain) {
	ld.zones.Edit(apex, func(z *zoneState) {
		z.rolledBack = true
		z.followed = false
		z.dropped = ""
	})
}

// rollbackWarning returns a warning if a rolled-back zone differs from its file, ignoring merged updates.
func (ld *Loader) rollbackWarning(apex wire.Domain) []problem.Problem {
	state := ld.zones.Get(apex)
	if !state.rolledBack || ld.Settings.Secondary(apex) {
		return nil
	}
	ld.Publisher.Storage.WaitStored(apex) // finish pending writes before reading the store below
	if state.followed && ld.Publisher.Storage.Inherited(apex) {
		return nil // a transfer has replaced that version
	}
	if ld.hasUngrantedUpdates(apex) && !ld.Publisher.Storage.Rewound(apex) {
		return []problem.Problem{ld.describeUngranted(apex.String())}
	}
	merged := ld.Merges(apex)
	// A zone with merged updates is expected to differ from its file, so only a rollback counts there.
	if !ld.Publisher.Storage.DiffersFromFile(apex) || (merged && !ld.Publisher.Storage.Rewound(apex)) {
		ld.zones.Edit(apex, func(z *zoneState) { z.rolledBack, z.followed = false, false })
		return nil
	}
	name := apex.String()
	text := name + " was changed by a rollback or dynamic updates: its file differs and will replace the served version when next edited"
	workflow := ld.Settings.Workflows().Zones
	if merged {
		text = name + " was rolled back: its file still has the reverted edits, which will be reapplied the next time the file changes"
	}
	p := problem.Problem{
		Code: problem.FileDiffers, Zone: name, Text: text,
		Remedy: "to keep the served version, " + workflow.SaveZone(name), Command: workflow.SaveCommand(name),
	}
	if merged { // the rollback has also undone later edits, which may be right
		p = p.Then("if the file is right, run " + control.OnPrimary().CommandOn("zone reload", name))
	}
	return []problem.Problem{p}
}

// Merges reports whether loading a zone's file keeps its dynamic updates.
func (ld *Loader) Merges(apex wire.Domain) bool {
	return ld.Settings.Zones().Settings(apex).Updates || ld.hasUngrantedUpdates(apex)
}

func (ld *Loader) hasUngrantedUpdates(apex wire.Domain) bool {
	return ld.Publisher.Storage.HasUngrantedUpdates(ld.Publisher.Serving(apex))
}

func (ld *Loader) describeUngranted(name string) problem.Problem {
	return problem.Problem{
		Code: problem.UpdatesUngranted, Zone: name, Text: name + " still serves dynamic updates, although no key may update it any more",
	}.Advise("to keep them, make the same changes in the zone file; to list them, run", control.OnPrimary().CommandOn("zone diff", name))
}

// adviseOnDropped says how to get the records of p.Serial back.
func (ld *Loader) adviseOnDropped(p problem.Problem) problem.Problem {
	rollback := control.OnPrimary().CommandOn("zone rollback", p.Zone, fmt.Sprint(p.Serial))
	return p.Advise("to keep them, run", rollback).Then("then " + ld.Settings.Workflows().Zones.SaveZone(p.Zone))
}

// updatesEnded handles a reload that disables dynamic updates. It returns a warning for each
// affected zone whose updates are not in its file.
func (ld *Loader) updatesEnded(before *settings.Zones) (list []string) {
	now := ld.Settings.Zones()
	for s := range ld.Snapshot.Load().Zones.Each {
		apex := s.Domain()
		if before.Zone(apex).Updates == nil || now.Zone(apex).Updates != nil || now.Secondary(apex) || s.Zone == nil {
			continue
		}
		ld.zones.Edit(apex, func(z *zoneState) { z.rolledBack, z.followed = true, false })
		for _, p := range ld.rollbackWarning(apex) {
			list = append(list, p.String())
		}
	}
	return humanize.Top(list)
}

// withWarnings lists the zones whose with= refers to a removed zone, or that use an outdated policy.
func (ld *Loader) withWarnings() (list []problem.Problem) {
	for s := range ld.Snapshot.Load().Zones.Each {
		if s.Steering == nil {
			continue
		}
		with, rules := s.Steering.With(), s.Steering.Rules()
		if i := slices.IndexFunc(with, ld.store.WasRemoved); i >= 0 {
			name := wire.NameString(s.Apex())
			list = append(list, problem.Problem{
				Code: problem.WithZoneRemoved, Zone: name, Remedy: "restore that zone or remove the with= tag",
				Text: fmt.Sprintf(
					"%s uses the removed zone %s (with=): drains are not replicated and steering will fail on new secondaries",
					name, with[i].String()),
			})
		}
		if i := slices.IndexFunc(rules, (*steer.Rule).Outdated); i >= 0 {
			name := wire.NameString(s.Apex())
			why := "is invalid: answers follow its last valid version, but a new secondary could not steer the name"
			if len(with) > 0 && !ld.Settings.Secondary(s.Domain()) {
				why = "no longer matches the zone that it takes sites, nodes or checks from (with=): " +
					"answers follow its last valid version, and edits to " + name + " are rejected until it is fixed"
			}
			list = append(list, problem.Problem{
				Code: problem.PolicyOutdated, Zone: name, Text: "the steering policy " + rules[i].SteerName + " " + why,
			}.Advise("to see the error, on the primary, run", "geodns check"))
		}
	}
	return list
}

// UnservedWarnings warns about an empty zones directory, ignored files and settings for unknown
// zones.
func (ld *Loader) UnservedWarnings() (list []string) {
	cfg := ld.Settings.Config()
	for _, z := range cfg.UnservedZones(ld.knownApexes) {
		list = append(list, "zone."+z.Name+": "+config.Unserved)
	}
	if text := ld.Dir.Finder.NoZonesHint(); text != "" && !cfg.HasSecondaries() {
		list = append(list, text)
	}
	return append(list, ld.Dir.Finder.Warnings(slices.ContainsFunc(ld.Broken(), lacksSOA))...)
}

// knownApexes yields the served zones, and then those of all files. A file that is held or refused has its own
// warning, and shows that the name of its zone's entry is right.
func (ld *Loader) knownApexes(yield func(wire.Domain) bool) {
	for apex := range ld.Snapshot.Load().Apexes {
		if !yield(apex) {
			return
		}
	}
	for _, s := range ld.Dir.States() {
		if s.Zone != "" && !yield(zonefile.Apex(s.Zone)) {
			return
		}
	}
}

// LacksFile reports whether the named zone has lost its file, or has had none on this server.
// It checks the disk, because a commit's configuration is applied before its files are scanned.
func (ld *Loader) LacksFile(zone wire.Domain) bool {
	if _, found := ld.accepting.Load(zone); found {
		return false
	}
	s := ld.Dir.StateOf(zone.String())
	if s.File == "" || s.Missing {
		return true
	}
	_, err := os.Lstat(s.File)
	return errors.Is(err, os.ErrNotExist)
}

func lacksSOA(z control.Zone) bool {
	return slices.ContainsFunc(z.Findings, func(f control.Finding) bool { return f.Rule == "no-soa" })
}

// logIgnored logs the files that zone-files: detect has newly passed over while the server is running.
func (ld *Loader) logIgnored() {
	if !ld.Settings.Config().DetectZones {
		return
	}
	before := ld.ignored
	ld.ignored = ld.Dir.Finder.Warnings(false)
	for _, text := range ld.ignored {
		if ld.Serving.Load() && !slices.Contains(before, text) {
			ld.Log.Warn(text, "event", "zone-not-served")
		}
	}
}

// maxIneffective limits the bytes in a warning. The store refuses longer values.
const maxIneffective = 1024

// restoreIneffective loads the previous run's warnings about truncated or misnamed steering records, before any
// file is read. A restart may serve the stored version of a file that has since become unreadable.
func (ld *Loader) restoreIneffective() {
	for name, mark := range ld.store.Marks(storelayout.Ineffective).All() {
		ld.zones.Edit(name, func(z *zoneState) { z.ineffective = mark.Value })
	}
}

// noteIneffective updates the warnings after a scan, and stores the first few. A refused file changes
// nothing, because the previous version is still served.
func (ld *Loader) noteIneffective(results []zonedir.Result) {
	changed := false
	for i := range results {
		if r := &results[i]; !r.Broken() {
			text := ineffectiveText(r)
			changed = ld.zones.Edit(r.Apex, func(z *zoneState) { z.ineffective = text }).ineffective != text || changed
		}
	}
	if !changed {
		return
	}
	marks := ld.store.Marks(storelayout.Ineffective)
	kept := ld.Ineffective()
	kept = kept[:min(len(kept), humanize.MaxListed)]
	for name := range marks.All() {
		if !slices.ContainsFunc(kept, func(u control.Unsteered) bool { return u.Zone == name.String() }) {
			marks.Clear(name)
		}
	}
	for _, u := range kept {
		marks.Set(zonefile.Apex(u.Zone), persist.Mark{Value: u.Reason})
	}
}

// ineffectiveText returns the warning for a file, or "".
func ineffectiveText(r *zonedir.Result) string {
	if len(r.Ineffective) == 0 {
		return ""
	}
	f := r.Ineffective[0]
	text := fmt.Sprintf("%s: steering does not work as written: %s; %s", f.Pos, f.Message, f.Remedy)
	if more := len(r.Ineffective) - 1; more > 0 {
		text += fmt.Sprintf("; run geodns check to see %d more", more)
	}
	return strings.ToValidUTF8(text[:min(len(text), maxIneffective)], "")
}

// Ineffective lists the zones whose last accepted file has steering that does not work as written.
func (ld *Loader) Ineffective() (list []control.Unsteered) {
	for apex, z := range ld.zones.Where(func(z zoneState) bool { return z.ineffective != "" }) {
		list = append(list, control.Unsteered{Zone: apex.String(), Reason: z.ineffective})
	}
	slices.SortFunc(list, func(a, b control.Unsteered) int { return strings.Compare(a.Zone, b.Zone) })
	return list
}

// explainFinding returns a finding as a problem. confirm is the command that accepts a held change, or "".
func explainFinding(confirm string, f control.Finding) problem.Problem {
	if confirm == "" {
		return problem.Problem{Text: f.String()}
	}
	remedy := f.Remedy
	f.Remedy = ""
	return problem.Problem{Text: f.String(), Remedy: remedy, Command: confirm}
}
