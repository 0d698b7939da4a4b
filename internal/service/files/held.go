package files

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/dns/zonemd"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/steer/snapshot"
)

// In fleet.servers only the primary loads files. A promoted server's checkout may be stale, so a file that
// is not the one that the former primary loaded is held: it would undo changes, or bring back a zone.

// hold is why a file is not loaded.
type hold uint8

const (
	notHeld hold = iota
	heldDiffers
	heldUnlisted
)

// restoreMembers serves the members' zones from the store, whichever server made them, and reports whether
// there were any. The files wait until this server is known to be the primary.
func (ld *Loader) restoreMembers() (restored bool) {
	fleet := &ld.Settings.Start.Fleet
	if fleet.Self == "" {
		return false
	}
	for name := range ld.store.Marks(storelayout.Unlisted).All() {
		ld.zones.Edit(name, func(z *zoneState) { z.held = heldUnlisted })
	}
	catalog := zonefile.Apex(fleet.Catalog)
	listed := fleet.Follows() && ld.Publisher.Serving(catalog) != nil // the copy of the catalog is complete
	for _, info := range ld.store.PreviousZones() {
		isCatalog := info.Apex == catalog
		switch {
		case ld.Publisher.Serving(info.Apex) != nil, !ld.Settings.FromMembers(info.Apex):
		case info.Newest.By == primary.ByCatalog && !isCatalog: // it has been renamed
		case fleet.Leads && publish.WasTransferred(&info) && info.Member.Catalog != catalog && !isCatalog: // another primary's zone
		case listed && !ld.Settings.Secondary(info.Apex):
			ld.store.NoteRemoved(time.Now(), info.Apex)
		case ld.store.RestoreLocal(info.Apex):
			restored = true
		case ld.store.Lost(info.Apex) != nil:
			ld.Publisher.Reserve(info.Apex) // otherwise it looks removed until the files are read
		}
	}
	return restored
}

// Release forgets the files when this server stops being the primary. The caller holds the lock.
func (ld *Loader) Release() {
	ld.Dir.Clear()
	ld.cacheBroken(nil)
	ld.History.read(nil)
	ld.unread.Store(false)
	for apex := range ld.zones.Where(func(zoneState) bool { return true }) {
		if ld.zones.Edit(apex, func(z *zoneState) { *z = zoneState{} }).held == heldUnlisted {
			ld.store.Marks(storelayout.Unlisted).Clear(apex)
		}
	}
	ld.markVacated()
}

// holds reports whether a valid file must wait for the operator, and notes that.
func (ld *Loader) holds(r *zonedir.Result, others func() *snapshot.Table) bool {
	if ld.Settings.Start.Fleet.Self == "" {
		return false
	}
	why, served := notHeld, ld.Publisher.Serving(r.Apex)
	switch {
	case r.Reapply: // if a guard then refuses the file, geodns reload --force must still accept it
		ld.Vouch(r.Apex, r.Zone.Digest(), lineage.Of(served).File)
	case served == nil && (ld.zones.Get(r.Apex).held == heldUnlisted || ld.takingOver()):
		why = heldUnlisted
	case lineage.Of(served).Term == 0, !ld.Publisher.Storage.Inherited(r.Apex):
	case ld.zones.Get(r.Apex).vouched == [2]zone.Digest{r.Zone.Digest(), lineage.Of(served).File}:
	case !publish.Matches(served, r.Zone):
		why = heldDiffers
	case ld.Settings.Zones().Settings(r.Apex).Updates, !publish.Difference(served, r.Zone).Empty():
		ld.RolledBack(r.Apex) // perhaps by the former primary: rollbackWarning finds out
	}
	if why == heldDiffers {
		shrinks := ld.exceedsShrinkLimit(r, ld.Publisher.Storage.FileRecords(served), others)
		ld.zones.Edit(r.Apex, func(z *zoneState) { z.shrinks = shrinks })
	}
	ld.noteHold(r.Apex, why)
	return why != notHeld
}

// addHeldSincePromotion adds the zones whose files wait for the operator to a list, and sorts it.
func (ld *Loader) addHeldSincePromotion(apexes []wire.Domain) []wire.Domain {
	for apex := range ld.zones.Where(func(z zoneState) bool { return z.held != notHeld }) {
		apexes = append(apexes, apex)
	}
	slices.Sort(apexes)
	return slices.Compact(apexes)
}

// Unread reports whether every scan has failed since this server was promoted.
func (ld *Loader) Unread() bool { return ld.unread.Load() }

// IsHeld reports whether a zone's file waits for the operator.
func (ld *Loader) IsHeld(apex wire.Domain) bool { return ld.zones.Get(apex).held != notHeld }

// Vouch notes that a file is known to be newer than the one from which a zone's next copy was made.
func (ld *Loader) Vouch(apex wire.Domain, newer, older zone.Digest) {
	ld.zones.Edit(apex, func(z *zoneState) { z.vouched = [2]zone.Digest{newer, older} })
}

func adviseOnKept(p problem.Problem) problem.Problem {
	return p.Advise("delete outdated records with a dynamic update; then, to end this warning, run", control.OnPrimary().CommandOn("zone reload", p.Zone))
}

// warnKept names the records that stay although a file lacks them, because no baseline tells its deletions
// from dynamic records.
func warnKept(r *zonedir.Result, kept []wire.RR) {
	if shown := min(len(kept), 5); r.Zone != nil && shown > 0 {
		r.Warn(ruleKept,
			fmt.Sprintf("this file lacks %s that the zone keeps, including %s",
				humanize.Count(len(kept), "record"), strings.Join(zonefile.Lines(kept[:shown], shown), ", ")),
			adviseOnKept(problem.Problem{Zone: r.Apex.String()}).Remedy)
	}
}

// findStampedDigest warns about a file's own ZONEMD record, which does not cover the stamp.
func (ld *Loader) findStampedDigest(r *zonedir.Result) {
	if ld.Settings.Start.Fleet.Self == "" || dnssec.Presigned(r.Zone) || ld.Settings.Zones().Settings(r.Apex).Sealed {
		return
	}
	if _, ok := r.Zone.ApexNode().Set(zonemd.Type); ok {
		r.Warn("zonemd-dropped", "the ZONEMD record is not served, because fleet.servers adds a record that it does not cover",
			`set "zonemd: make" for the zone`)
	}
}

// takingOver reports whether no file has been read in this term. The catalog is claimed after the first attempt.
func (ld *Loader) takingOver() bool {
	if ld.unread.Load() {
		return true
	}
	stamp := lineage.Of(ld.Publisher.Serving(zonefile.Apex(ld.Settings.Config().Fleet.Catalog)))
	return stamp.Term != 0 && stamp.Role != ld.Settings.Role().Role
}

func (ld *Loader) noteHold(apex wire.Domain, why hold) {
	was := ld.zones.Edit(apex, func(z *zoneState) { z.held = why }).held
	switch {
	case was == why:
		return
	case was == heldUnlisted:
		ld.store.Marks(storelayout.Unlisted).Clear(apex)
	case why == heldUnlisted:
		ld.store.Marks(storelayout.Unlisted).Set(apex, persist.Mark{})
	}
	if why != notHeld {
		p := ld.heldProblem(apex, why, ld.Settings.Workflows().Zones)
		ld.Log.Warn(p.Text, "event", "zone-file-held", "zone", p.Zone, "remedy", p.Remedy)
	}
}

func (ld *Loader) heldProblem(apex wire.Domain, why hold, w problem.Workflow) problem.Problem {
	name := apex.String()
	p := problem.Problem{
		Code: problem.FileHeld, Zone: name,
		Text: fmt.Sprintf("the file of %s is not loaded, because it differs from the one that the former primary loaded", name),
	}
	intro, accept := "update an older checkout; only if the file is newer, accept it", control.OnPrimary().CommandOn("zone reload", name)
	shrinks := why == heldDiffers && ld.zones.Get(apex).shrinks
	if shrinks {
		p.Text += ", and would remove more records than shrink-limit allows"
		intro = "update an older checkout, or revert the commit or edit; only if the loss is intended, accept the file"
		accept = publish.ConfirmCommand(name)
	}
	switch {
	case why == heldUnlisted:
		p.Text = fmt.Sprintf("the file of %s is not loaded, because this server got no copy of that zone from the former primary", name)
	case ld.Merges(apex) && ld.Publisher.Storage.MustGuess(ld.Publisher.Serving(apex)):
		p.Text += "; accepting it may keep records that git has removed, because no server has sent the former primary's file"
	case ld.Merges(apex):
		intro += " (which keeps dynamic records)"
	}
	if w == problem.Pulled && !shrinks {
		// A pull accepts a file that is up to date, but only if git tracks it.
		return p.Advise("run", "geodns pull").Then("if the file stays held, and is up to date, run " + accept)
	}
	return p.Advise(intro+" with", accept)
}

// Fileless returns the names of the local zones that are served without a file, sorted.
func (ld *Loader) Fileless() (names []string) {
	if !ld.Settings.Config().Fleet.Leads {
		return nil
	}
	rules := ld.Settings.Zones()
	for s := range ld.Snapshot.Load().Zones.Each {
		name := wire.NameString(s.Apex())
		if s.Zone != nil && !rules.Lists(s.Domain()) && !rules.Secondary(s.Domain()) && !ld.Dir.HasZone(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// listFilelessBeside is Fileless during a scan, whose files Dir does not list yet.
func (ld *Loader) listFilelessBeside(read []*zonedir.Result, rest publish.Rest) []wire.Domain {
	fileless := lists.Map(ld.scan.fileless(), zonefile.Apex)
	if len(fileless) == 0 {
		return nil
	}
	hasFile := map[wire.Domain]bool{}
	for _, r := range read {
		hasFile[r.Apex] = true
	}
	for _, apex := range slices.Concat(rest.Held, rest.Missing, rest.Removed) {
		hasFile[apex] = true
	}
	return slices.DeleteFunc(fileless, func(apex wire.Domain) bool { return hasFile[apex] })
}

// Held returns the files that are not loaded, sorted by file.
func (ld *Loader) Held() (list []control.HeldFile) {
	held := ld.zones.Where(func(z zoneState) bool { return z.held != notHeld })
	for _, s := range ld.Dir.States() {
		if z, ok := held[zonefile.Apex(s.Zone)]; ok {
			list = append(list, control.HeldFile{
				Zone: s.Zone, File: s.File, Unlisted: z.held == heldUnlisted, OnlyServed: []string{}, OnlyInFile: []string{},
			})
		}
	}
	return list
}

// warnOfUnloaded tells a reload which files it has not loaded. On a secondary, it also sets r.Primary.
func (ld *Loader) warnOfUnloaded(r *control.Reload) {
	switch s, self := ld.Settings.Role(), ld.Settings.Start.Fleet.Self; {
	case s.Phase.Writes():
	case s.Term == 0 || s.Primary == self:
		r.Warnings = append(r.Warnings, "zone files were not read, because this server is not accepting changes as the primary; see geodns status")
		return
	default:
		r.Primary = s.Primary
		r.Warnings = append(r.Warnings, r.SecondaryWarning())
		return
	}
	workflows := sync.OnceValue(ld.Settings.Workflows)
	held := ld.Held()
	for _, f := range held[:min(len(held), humanize.MaxListed)] {
		apex := zonefile.Apex(f.Zone)
		r.Warn(ld.heldProblem(apex, ld.zones.Get(apex).held, workflows().Zones))
	}
}

// HeldFiles lists the files that are held.
func (ld *Loader) HeldFiles() (list []problem.Problem) {
	if !ld.Settings.Role().Phase.Writes() {
		return nil
	}
	workflows := sync.OnceValue(ld.Settings.Workflows)
	for apex, z := range ld.zones.Where(func(z zoneState) bool { return z.held != notHeld }) {
		name := apex.String()
		if !ld.Dir.HasZone(name) {
			continue
		}
		list = append(list, ld.heldProblem(apex, z.held, workflows().Zones))
		if z.held != heldUnlisted && z.shrinks {
			list = append(list, problem.Problem{
				Code: problem.HeldFileShrinks, Zone: name,
				Text: "the file of " + name + " would remove more records than shrink-limit allows, so geodns pull does not accept it",
			}.Advise("before you accept the file, compare it with the output of", control.OnPrimary().CommandOn("zone export", name)))
		}
	}
	return list
}

// heldProblems lists the files that are held, and the zones that have no file.
func (ld *Loader) heldProblems() []problem.Problem {
	if !ld.Settings.Role().Phase.Writes() {
		return nil
	}
	list := ld.HeldFiles()
	if ld.unread.Load() {
		return list // the failed scan is reported
	}
	workflows := sync.OnceValue(ld.Settings.Workflows)
	for _, name := range ld.Fileless() {
		p := problem.Problem{Code: problem.FileMissing, Zone: name, Text: name + " is served without a file"}
		if workflows().Zones == problem.Pulled {
			p = p.Advise("run", "geodns pull")
		} else {
			p = p.Advise("update the zones directory, or create the file there from the output of", control.OnPrimary().CommandOn("zone export", name))
		}
		list = append(list, p)
	}
	return list
}

// AcceptHeld loads those of the named zones whose files are held since a promotion, unless they exceed the shrink limit.
// They are judged together, as the former primary would have judged their commit.
func (ld *Loader) AcceptHeld(zones []string) control.Reload {
	return ld.Serially(false, func(r *control.Reload) ([]zonedir.Result, error) {
		// git may have replaced a held file with the former primary's, which must not end a rollback.
		changed, err := ld.loadChanged(zonedir.ScanOptions{})
		if err != nil {
			return changed, err
		}
		var names []string
		for _, name := range zones {
			z, file := ld.zones.Get(zonefile.Apex(name)), ld.Dir.StateOf(name).File
			if file != "" && (z.held == heldUnlisted || (z.held == heldDiffers && !z.shrinks)) {
				names = append(names, ld.Dir.Name(file))
			}
		}
		if names == nil {
			return changed, nil
		}
		accepted, err := ld.Load(Options{ScanOptions: zonedir.ScanOptions{All: true, Names: ld.addWaitingFiles(names)}, Reapply: true})
		isReadAgain := func(first zonedir.Result) bool {
			return slices.ContainsFunc(accepted, func(r zonedir.Result) bool { return r.File == first.File })
		}
		return append(slices.DeleteFunc(changed, isReadAgain), accepted...), err
	})
}
