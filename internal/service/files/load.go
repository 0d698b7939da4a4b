package files

import (
	"errors"
	"slices"
	"time"

	"geodns/internal/base/garbage"
	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// maxReported limits each list of zones in a reload result.
const maxReported = 1000

// reloadGrowth is how far the heap may grow during a reload, in percent. It leaves room for a second version of each zone,
// because a collection beside the judging of that version would leave queries too little of a core.
const reloadGrowth = 100

// Options specifies which files to read, and how.
type Options struct {
	zonedir.ScanOptions
	// Reapply applies a file even if it is unchanged, replacing later changes such as a rollback.
	Reapply bool
}

// Load reads zone files and publishes their zones. The caller holds the lock, except at startup.
func (ld *Loader) Load(o Options) (results []zonedir.Result, err error) {
	if !ld.Settings.Role().Phase.Writes() {
		return nil, nil
	}
	ld.reapplying = o.Reapply
	ld.confirming = o.Reapply && o.Force
	if ld.Serving.Load() {
		defer garbage.Batch(reloadGrowth)()
	}
	ld.beginScan()
	defer ld.endScan()
	defer ld.Publisher.BeginLoading()()
	defer func() {
		ld.History.read(err)
		ld.unread.Store(err != nil && ld.takingOver())
	}()
	if ld.confirming {
		o.Waiting = ld.addWaitingFiles(nil) // the rest of a commit may wait only for this confirmation
	} else if !o.Force && !o.Reapply { // a command about one zone must not act on others
		o.Names = ld.addHeldFiles(o.Names)
	}
	results, err = ld.Dir.Scan(o.ScanOptions)
	if errors.Is(err, zonedir.ErrPostponed) {
		return ld.loadCommit(o)
	} else if err != nil {
		return nil, err
	}
	ld.primary.NoteFiles(results)
	ld.logStaleLock()
	ld.logIgnored()
	if len(results) == 0 {
		ld.cacheBroken(nil) // deleting a broken file may produce no result
		return nil, nil
	}
	if err := ld.secondary.TakeOver(results); err != nil {
		return results, err
	}
	var changes []publish.Change
	var removed []wire.Domain
	for i := range results {
		r := &results[i]
		ld.report(r)
		ld.noteMerge(r)
		ld.noteAbsence(r)
		if ch, ok := ld.changeOf(r); ok {
			changes = append(changes, ch)
			if r.Gone {
				removed = append(removed, r.Apex)
			} else {
				ld.store.InheritDrains(r.Apex)
			}
			if r.Zone != nil {
				ld.NoteIncluded(r) // publishing saves it
				ld.noteTests(r.Apex)
				ld.zones.Edit(r.Apex, func(z *zoneState) { z.chosen = 0 })
			}
		}
	}
	_ = ld.store.SaveMarks() // files must be held after a crash too; it logs a failure
	before := ld.Snapshot.Load().Zones
	drains := ld.Conditions.LocalDrains()
	ld.Publisher.Publish(changes)
	ld.reportGivenUp(results, before)
	ld.reportRisks(lists.Filter(results, func(r zonedir.Result) bool { return !o.Force || r.Released }), before)
	ld.noteDrainFates(results, before, drains)
	ld.forgetLosses(results)
	ld.store.ZonesRemoved(removed, "its file was deleted", ld.Settings.Workflows().Zones.Revert("restore the file"))
	if cfg := ld.Settings.Config(); cfg.Catalog.Produce != "" || len(cfg.Catalog.Consume) > 0 {
		ld.primary.Catalog.Refresh()
		ld.secondary.Refresh()
	}
	ld.cacheBroken(results)
	ld.noteIneffective(results)
	ld.storeMarks()
	ld.Log.With("event", "zone-files-read").Info("zone files read", ld.summary(results)...)
	return results, nil
}

// accept is acceptZones for the files of one scan.
func (ld *Loader) accept(list []*zonedir.Result, rest publish.Rest) {
	for _, r := range list {
		ld.Publisher.Storage.NoteFile(r.Zone)
	}
	ld.acceptZones(list, rest)
}

// reportRisks lets the judge warn about the files that were published.
func (ld *Loader) reportRisks(results []zonedir.Result, before *snapshot.Table) {
	var added []*snapshot.Served
	for i := range results {
		r := &results[i]
		switch {
		case r.Gone && ld.Removed != nil:
			ld.Removed(before.Named(r.Apex), r.Name)
		case r.Zone != nil && r.Served != nil:
			r.Served()
		}
		if r.Zone != nil && before.Named(r.Apex) == nil && r.Steering.HasManualFailover() {
			added = append(added, ld.Snapshot.Load().Zones.Named(r.Apex))
		}
	}
	if added != nil && ld.Serving.Load() {
		ld.Added(added, before)
	}
}

// forgetLosses ends the warnings about lost zones that are now served from their files, or removed. If a removed
// zone's file returns, the damage is found again.
func (ld *Loader) forgetLosses(results []zonedir.Result) {
	for i := range results {
		apex := results[i].Apex
		if ld.store.Lost(apex) == nil {
			continue
		}
		s := ld.Snapshot.Load().Zones.Named(apex)
		removed := s == nil && results[i].Gone
		served := s != nil && s.Zone != nil
		if removed || served {
			ld.store.Recovered(apex)
		}
	}
}

// changeOf returns the change to publish after reading a zone file, if any.
func (ld *Loader) changeOf(r *zonedir.Result) (ch publish.Change, ok bool) {
	ch = r.Change()
	switch {
	case r.Apex == "", ld.Settings.Zones().Lists(r.Apex), ld.replaced(r):
		return ch, false // the zone is not served from a file
	case r.Gone && ld.zones.Get(r.Apex).held == notHeld && ld.wasNeverServed(r.Apex):
		return ch, false
	case r.Gone && ld.zones.Get(r.Apex).held != notHeld:
		ld.noteHold(r.Apex, notHeld)
		return ch, ld.Publisher.Serving(r.Apex) != nil || ld.store.Lost(r.Apex) != nil
	case ld.zones.Get(r.Apex).held != notHeld:
		return ch, false
	case r.Zone != nil && ld.Publisher.Serving(r.Apex) == nil && ld.store.Unavailable(r.Apex) != nil:
		// Don't fall back to the file, which has none of the dynamic updates.
		return publish.Change{Apex: r.Apex, Vacant: true}, true
	case ch.Vacant && ld.isLeftOut(r):
		return ch, false
	}
	return ch, !ch.Vacant || !ld.store.RestoreLocal(r.Apex)
}

// logStaleLock logs a stale git lock once.
func (ld *Loader) logStaleLock() {
	lock := ld.Dir.Stale()
	if lock != "" && lock != ld.stale {
		ld.Log.Warn("stale git lock ignored: zones may be read in the middle of a checkout", "event", "git-lock-ignored",
			"lock", lock, "remedy", "delete the lock file if git is not running")
	}
	ld.stale = lock
}

// Reload applies the configuration, and then reads the changed zone files.
func (ld *Loader) Reload(o control.ReloadRequest) control.Reload {
	return ld.Serially(true, func(r *control.Reload) ([]zonedir.Result, error) { return ld.reloadAll(r, o) })
}

// reloadAll is Reload for a caller that holds the lock.
func (ld *Loader) reloadAll(r *control.Reload, o control.ReloadRequest) ([]zonedir.Result, error) {
	if ld.Paused.Load() {
		return nil, errors.New("the server is being upgraded; try again")
	}
	r.Forced = o.Force
	before := ld.Settings.Zones()
	followed, err := ld.config.apply(r, o.Force)
	if followed != nil {
		defer followed()
	}
	defer func() {
		for _, apex := range ld.secondary.DropLeaving(true) {
			r.GoneAll++
			r.Gone = append(r.Gone, apex.String())
		}
	}()
	ld.History.configured(err)
	if err != nil {
		return nil, err
	}
	if o.Force {
		if err := ld.secondary.ConfirmRemovals(); err != nil {
			return nil, err
		}
	}
	if !o.Stale && ld.Settings.Role().Phase.Writes() {
		ld.Publisher.QueryACLs.TrustConfiguration()
	}
	results, err := ld.loadChanged(zonedir.ScanOptions{Force: o.Force, Again: ld.affectedFiles(before)})
	r.Warnings = append(r.Warnings, ld.updatesEnded(before)...)
	r.Warnings = append(r.Warnings, ld.UnservedWarnings()...)
	r.Warnings = append(r.Warnings, ld.awaitedWarnings()...)
	ld.warnOfUnloaded(r)
	if o.Force && err == nil {
		ld.primary.Catalog.Produce(true)
		r.Warnings = append(r.Warnings, ld.secondary.Force()...)
	}
	return results, err
}

// loadChanged reads the changed files, and then those whose policies are broken or repaired by a
// change to their with= zone, so that a reload reports the same errors as a restart.
func (ld *Loader) loadChanged(o zonedir.ScanOptions) ([]zonedir.Result, error) {
	before := ld.Snapshot.Load().Zones
	results, err := ld.Load(Options{ScanOptions: o})
	if err != nil {
		return results, err
	}
	return ld.loadOutdated(results, slices.AppendSeq(slices.Collect(before.Each), ld.Snapshot.Load().Zones.Each))
}

// loadWatched is like loadChanged for the files that the watcher reports. It examines only the zones
// that depend on them.
func (ld *Loader) loadWatched(o Options) ([]zonedir.Result, error) {
	before := ld.Snapshot.Load().Zones
	results, err := ld.Load(o)
	if err != nil {
		return results, err
	}
	var dependents []*snapshot.Served
	for i := range results {
		for _, name := range ld.Publisher.Programs.Dependents(results[i].Apex) {
			apex := zonefile.Apex(name)
			dependents = append(dependents, before.Named(apex), ld.Snapshot.Load().Zones.Named(apex))
		}
	}
	return ld.loadOutdated(results, dependents)
}

// loadOutdated rereads the zones whose policies are outdated and appends them to results, skipping
// those already there.
func (ld *Loader) loadOutdated(results []zonedir.Result, versions []*snapshot.Served) ([]zonedir.Result, error) {
	zones := map[wire.Domain]bool{}
	for _, s := range versions {
		if s != nil && s.Steering != nil && len(s.Steering.With()) > 0 && slices.ContainsFunc(s.Steering.Rules(), (*steer.Rule).Outdated) {
			zones[s.Domain()] = true
		}
	}
	if len(zones) == 0 {
		return results, nil
	}
	for i := range results {
		if apex := results[i].Apex; apex != "" {
			delete(zones, apex)
		}
	}
	files := []string{} // nil would mean all files
	for _, s := range ld.Dir.States() {
		if zones[zonefile.Apex(s.Zone)] {
			files = append(files, ld.Dir.Name(s.File))
		}
	}
	more, err := ld.Load(Options{ScanOptions: zonedir.ScanOptions{All: true, Names: files}})
	return append(results, more...), err
}

// affectedFiles returns the files that a reload must read even if they are unchanged, so that the result is the same as
// after a restart.
func (ld *Loader) affectedFiles(before *settings.Zones) map[string]bool {
	now := ld.Settings.Zones()
	files := map[string]bool{}
	gated := ld.isGated()
	for _, s := range ld.Dir.States() {
		apex := zonefile.Apex(s.Zone)
		conflicted := ld.zones.Get(apex).conflict != "" || s.First.Rule == zonedir.RuleMerged
		unpublished := s.First.Rule == zonedir.RuleVersion
		relisted := s.Zone != "" && before.Lists(apex) != now.Lists(apex)
		keepsList := s.Zone != "" && ld.keepsList(ld.Snapshot.Load().Zones.Named(apex))
		reconfigured := before.Settings(apex) != now.Settings(apex)
		untested := gated && ld.hasNewTests(s.File, apex)
		hasOtherSettings := relisted || keepsList || reconfigured
		if conflicted || unpublished || hasOtherSettings || untested {
			files[ld.Dir.Name(s.File)] = true
		}
	}
	return files
}

// ReloadZones reads the zone files selected by o.
func (ld *Loader) ReloadZones(o Options) control.Reload {
	return ld.Serially(false, func(*control.Reload) ([]zonedir.Result, error) { return ld.Load(o) })
}

// Serially runs one reload at a time and records its outcome.
func (ld *Loader) Serially(asked bool, do func(*control.Reload) ([]zonedir.Result, error)) control.Reload {
	ld.reloading.Lock()
	defer ld.reloading.Unlock()
	start := time.Now()
	r := control.Reload{Changed: []control.Zone{}, Gone: []string{}, Warnings: []string{}, Keys: []string{}, Restart: []string{}}
	results, err := do(&r)
	if err != nil {
		r.Error = err.Error()
	}
	ld.listChanges(&r, results)
	r.At, r.Seconds = time.Now(), time.Since(start).Seconds()
	if asked || r.Error != "" || len(results) > 0 {
		ld.History.note(r, asked)
	}
	return r
}

// listChanges lists the changes from a scan and all broken files, including those from earlier
// scans.
func (ld *Loader) listChanges(r *control.Reload, results []zonedir.Result) {
	back := map[wire.Domain]bool{}
	for i := range results {
		if res := &results[i]; res.Zone != nil {
			back[res.Apex] = true
		}
	}
	for i := range results {
		switch res := &results[i]; {
		case res.Gone && back[res.Apex], ld.replaced(res):
			// The zone is still served, from another file or from its primaries.
		case res.Gone:
			r.GoneAll++
			r.Gone = append(r.Gone, res.Apex.String())
		case res.Zone != nil:
			r.ChangedAll++
			if len(r.Changed) < maxReported {
				r.Changed = append(r.Changed, ld.changedZone(res))
			}
		}
	}
	r.Gone = r.Gone[:min(len(r.Gone), maxReported)]
	r.Broken = ld.Broken()
	r.BrokenAll = len(r.Broken)
	r.Broken = slices.Clone(r.Broken[:min(len(r.Broken), maxReported)])
	for i := range r.Broken {
		ld.FillFromServed(&r.Broken[i])
	}
}
