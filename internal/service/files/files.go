// Package files owns the zone files of a running server: when they are read, which versions are
// accepted, and what is reported about them.
package files

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/garbage"
	"geodns/internal/base/lasting"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/secondary"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// Loader keeps the served zones in line with the zone files.
type Loader struct {
	*service.Parts
	History *History
	// Removed is called for a zone whose file has gone, unless that was forced. It may be nil.
	Removed func(was *snapshot.Served, file string)
	// Added is called with the new zones that have a manual failover, unless the scan was forced, or is the first.
	Added func(zones []*snapshot.Served, before *snapshot.Table)
	// DescribePointers is the method of changeguard.Judge.
	DescribePointers func(
		zones *snapshot.Table, leaving []wire.Domain, refused map[wire.Domain]wire.Domain, locate func(*publish.Record) string,
	) map[wire.Domain]string
	// GaveUp is called when a held file has replaced a version whose file was in no commit. It may be nil.
	GaveUp func(was, is *zone.Zone)
	// SaveRemoved writes the last version of a removed zone to a file.
	SaveRemoved func(*zone.Zone) (path string, err error)

	store     *persist.Store
	primary   *primary.Primary
	secondary *secondary.Secondary
	watcher   *zonedir.Watcher
	broken    atomic.Pointer[brokenFiles]
	zones     service.Notes[zoneState]
	copies    heldSince
	// unread is set while every scan since this server was promoted has failed.
	unread atomic.Bool
	// accepting holds the names of the zones whose files are being validated. Dir lists a new file only afterwards.
	accepting sync.Map
	// retry holds the names of the files whose with= zone has changed, and retrying signals additions.
	retry    sync.Map
	retrying due.Signal

	// reloading is held while zone files are read and published, so that an older version never
	// replaces a newer one.
	reloading  sync.Mutex
	config     *configFile
	warned     map[string][]string // the last warnings for each file
	ignored    []string            // the last warnings about files that zone-files: detect passed over
	stale      string              // the stale git lock that was last logged
	reapplying bool                // the scan in progress is that of geodns zone reload
	confirming bool                // and has --force
	scan       scanState           // of the scan in progress
	first      *snapshot.Snapshot  // the zones after the first scan, until Run
}

// zoneState holds the warnings about a zone that outlast a scan.
type zoneState struct {
	conflict, dropped, kept string // from merging the file with dynamic updates
	droppedFrom             uint32 // the last serial with the dropped records
	merged                  *mergedRecords
	ineffective             string // truncated or misnamed steering records
	opening                 string // what became of the updates when the zone was opened
	tests                   tests  // see noteTests
	held                    hold
	vouched                 [2]zone.Digest // see Vouch
	committed               zone.Digest    // see Committed
	// chosen is the held file that was preferred to the former primary's, until it is accepted.
	chosen zone.Digest
	// wasMissing is true from the loss of the file until another is accepted.
	wasMissing bool
	// shrinks is true if the file that is held would exceed the shrink limit.
	shrinks    bool
	rolledBack bool // the zone may still differ from its file
	// followed is set if rolledBack dates from before this server started as a follower, which may be promoted.
	followed bool
}

// New returns a Loader. It reads nothing yet.
func New(
	parts *service.Parts, c Configuration, history *History, store *persist.Store, pr *primary.Primary, sec *secondary.Secondary,
) *Loader {
	ld := &Loader{
		Parts: parts, History: history, store: store, primary: pr, secondary: sec, retrying: due.NewSignal(), warned: map[string][]string{},
		config: newConfigFile(c), copies: heldSince{zones: map[wire.Domain]time.Time{}},
	}
	ld.Dir.Postpone = func() bool { return ld.Serving.Load() && ld.config.comesFirst(ld.Settings.Start.Zones) }
	ld.broken.Store(&brokenFiles{list: []control.Zone{}})
	ld.Dir.Accept, ld.Dir.Dependants = ld.accept, ld.replicatedDependents
	ld.Dir.EstimateIncluded = ld.estimateIncluded
	ld.Dir.CompareWithAccepted = func(c publish.Change, others func() *snapshot.Table) (publish.FileLoss, bool) {
		return ld.Publisher.CompareWithAccepted(c, others)
	}
	ld.Dir.NeedsNoFile = func(apex wire.Domain) bool {
		isLeftOut := ld.Serving.Load() && ld.Snapshot.Load().Zones.Named(apex) == nil // its file was held at a promotion
		return isLeftOut || ld.Settings.Zones().Lists(apex) || sec.Catalogued(apex)
	}
	ld.Dir.Serving = func(apex wire.Domain) *zone.Zone { return ld.Publisher.Serving(apex) } // the Publisher is made later
	ld.Dir.Undecided = func() bool { return sec.AwaitedCatalog() != "" }
	return ld
}

// Lock holds back all loading, until Unlock.
func (ld *Loader) Lock() { ld.reloading.Lock() }

// Unlock undoes Lock.
func (ld *Loader) Unlock() { ld.reloading.Unlock() }

// Watch begins to watch the zones directory. Call it before LoadAll, so that no change is missed.
func (ld *Loader) Watch() *zonedir.Watcher {
	ld.watcher = ld.Dir.Watch(zonedir.WatchOptions{
		Mode: zonedir.Mode(ld.Settings.Start.Watch), Log: ld.Log, Reached: ld.Reached, Writers: true,
	})
	return ld.watcher
}

// LoadAll publishes the first Snapshot: the stored copies, the zone files and the catalogs.
func (ld *Loader) LoadAll() error {
	defer garbage.Start()()
	ld.store.ForgetUnpublished()
	ld.secondary.Restore()
	ld.restoreIneffective()
	ld.restoreVacated()
	copies := ld.expectZones()
	restored := ld.restoreMembers()
	end := ld.Publisher.BeginFirstLoading()
	_, err := ld.Load(Options{ScanOptions: zonedir.ScanOptions{All: true}})
	end()
	if err != nil {
		return err
	}
	ld.store.ForgetRemoved()
	ld.primary.Catalog.Produce(false)
	if err := ld.secondary.Follow(ld.Settings.Start); err != nil {
		return err
	}
	ld.secondary.DropLeaving(false)
	ld.store.NoteFormerCopies(copies)
	if restored && ld.Settings.Start.Fleet.Follows() {
		ld.Publisher.Programs.SetRankings(ld.Publisher.Programs.Rankings()) // they were compiled as local zones
	}
	ld.Publisher.Programs.ApplyAccess() // only now is it known which zones are copies
	ld.store.NoteUnconfigured()
	ld.first = ld.Snapshot.Load()
	return nil
}

// Run reloads files as they, or the zones that they wait for, change, until ctx is done.
func (ld *Loader) Run(ctx context.Context) {
	for s := range ld.Snapshot.Load().Zones.Each {
		if was := ld.first.Zones.Get(s.Apex()); was == nil || was.Zone != s.Zone {
			ld.Served(s.Domain()) // this zone was transferred after the files were read
		}
	}
	ld.first = nil
	var fault lasting.Fault
	for {
		select {
		case <-ctx.Done():
			return
		case <-ld.retrying:
			var names []string
			for name := range ld.retry.Range {
				ld.retry.Delete(name)
				names = append(names, name.(string))
			}
			if names != nil {
				ld.ReloadZones(Options{ScanOptions: zonedir.ScanOptions{All: true, Names: names}})
			}
		case <-ld.Conditions.Pending.Switched:
			ld.rereadRefused(zonedir.RuleRisky) // with another active choice, an edit may be harmless
		case <-ld.secondary.Listed:
			ld.reviewAbsent()
		case b := <-ld.watcher.Batches():
			ld.loadBatch(Options{ScanOptions: b}, &fault)
		}
	}
}

// loadBatch loads what the watcher has reported. The watcher also polls, so fault keeps an error from being logged each time.
func (ld *Loader) loadBatch(o Options, fault *lasting.Fault) {
	var err error
	ld.Serially(false, func(*control.Reload) (results []zonedir.Result, _ error) {
		results, err = ld.loadWatched(o)
		return results, err
	})
	kind := lasting.KindOf(err)
	if file, changed := ld.config.findChange(); err != nil && changed {
		kind += lasting.Kind(file.ModTime().String()) // each version of the configuration has its own errors
	}
	switch fault.Update(kind) {
	case lasting.Began:
		ld.Log.Error("cannot read zone files: still serving the previous versions", "event", "zone-files-read-failed", "error", err)
	case lasting.Ended:
		ld.Log.Info("zone files can be read again", "event", "zone-files-read-recovered")
	}
}

// Served retries the files that were rejected because their with= zone, which has a new version, was
// missing or incomplete.
func (ld *Loader) Served(apex wire.Domain) {
	for file, needs := range ld.broken.Load().needs {
		if slices.Contains(needs, apex) && ld.Serving.Load() && !ld.Stopping.Load() && !ld.Paused.Load() {
			ld.retry.Store(ld.Dir.Name(file), nil)
			ld.retrying.Wake()
		}
	}
}

// storeMarks stores what a scan has found. If zone removal is blocked because too many files disappeared at once, the
// block survives a restart, even if only a few files are still missing.
func (ld *Loader) storeMarks() {
	if missing := ld.store.Marks(storelayout.FilesMissing); ld.Dir.Counts().Missing > 0 {
		missing.Set(persist.AllZones, persist.Mark{})
	} else {
		missing.Clear(persist.AllZones)
	}
	ld.markVacated()
	_ = ld.store.SaveMarks() // it logs a failure
}

// expectZones registers the zone files from the previous run, so that missing ones are detected. It
// runs before any file is read, and returns the previous run's secondary zones.
func (ld *Loader) expectZones() (copies []wire.Domain) {
	zones := ld.store.PreviousZones()
	_, ld.Dir.KeepMissing = ld.store.Marks(storelayout.FilesMissing).Get(persist.AllZones)
	rules, fleet := ld.Settings.Zones(), &ld.Settings.Start.Fleet
	for i := range zones {
		switch z := &zones[i]; {
		case publish.WasTransferred(z):
			copies = append(copies, z.Apex)
			if !rules.Secondary(z.Apex) {
				ld.store.RestoreDrains(z.Apex)
			}
		case fleet.Follows():
			if publish.SourceOf(z).Modified {
				ld.zones.Edit(z.Apex, func(x *zoneState) { x.rolledBack, x.followed = true, true })
			}
		case fleet.Leads && publish.SourceOf(z).Inherited(): // no file has been loaded for it
		case z.Newest.At.IsZero(), rules.Lists(z.Apex),
			z.Newest.Origin == zonestore.FromCommand && z.Newest.By == primary.ByCatalog:
		default:
			if publish.SourceOf(z).Modified {
				ld.zones.Edit(z.Apex, func(x *zoneState) { x.rolledBack = true })
			}
			ld.Dir.Expect(ld.store.GuessFileName(z), z.Apex, ld.recordsOfFile(z))
		}
	}
	return copies
}

// recordsOfFile returns the greatest size that a zone's last accepted file can have had, or 0 if unknown. It reads
// no records, so it may count generated ones.
func (ld *Loader) recordsOfFile(z *zonestore.ZoneInfo) int {
	switch {
	case z.Seed != nil && z.Seed.Source == zonestore.Hash{}: // the merge baseline still matches the file (no rollback)
		return z.Seed.Records
	case z.Current == nil, publish.SourceOf(z).Modified:
		return 0
	case publish.SourceOf(z).Signed:
		return int(publish.SourceOf(z).Records)
	case z.Current.Serial == z.Newest.Serial:
		return z.Current.Records
	}
	n, _ := ld.store.DB.Records(z.Apex) // 0 on error
	return n
}

// replicatedDependents returns the zones that refer to apex in with=, or nil if transfers are disabled.
// Their drains reach secondaries through the zone at apex, so it must stay in service. A commit must not break them either.
func (ld *Loader) replicatedDependents(apex wire.Domain) (list []wire.Domain) {
	if ld.Settings.Zones().Shares || ld.scan.gated {
		for _, name := range ld.Publisher.Programs.Dependents(apex) {
			list = append(list, zonefile.Apex(name))
		}
	}
	return list
}
