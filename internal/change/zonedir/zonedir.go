// Package zonedir owns the directory of zone files. It tracks which files exist, which zones they
// define, which have changed and when to scan again.
//
// Invariant: a file that is broken, half written or vanishes during a read never removes its
// previous version; it is reported as a Result with findings. Files must not change during a read,
// so a zone and its includes are consistent. A zone belongs to one file. $INCLUDE opens only files
// inside the directory.
package zonedir

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/osfile"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
	"geodns/internal/steer/sourcepos"
)

// Suffix is the extension of zone files.
const Suffix = ".zone"

// Default values for the fields of Dir.
const (
	DefaultShrinkLimit = 50
	DefaultPatience    = 5 * time.Second
	DefaultQuiet       = 100 * time.Millisecond
	DefaultMaxSize     = 1 << 30
)

// Dir is a directory of zone files. It is not safe for concurrent use, except for States, Counts,
// Reads and Stale.
type Dir struct {
	// ShrinkLimit is the maximum percentage of records that a new version may remove from a zone
	// with at least riskychange.ShrinkFrom records. It also limits the percentage of zones removed at once.
	// Zero disables the limit. It may be changed between scans.
	ShrinkLimit int
	// RiskyChanges decides whether an included file beyond ShrinkLimit is refused. It may be changed between scans.
	RiskyChanges riskychange.Level
	// KeepZones means that removing any zone requires Force. It may be changed between scans.
	KeepZones bool
	// KeepMissing means that the previous run kept zones because too many files were missing. If it is
	// set, the first scan keeps the zones of all missing files, regardless of ShrinkLimit's
	// threshold.
	KeepMissing bool
	// NeedsNoFile, if not nil, reports whether a zone is served from another source, or not at all.
	// apex is in lower-case wire form.
	NeedsNoFile func(apex wire.Domain) bool
	// Undecided, if not nil, reports whether NeedsNoFile may be about to change. Missing files then
	// keep their zones until a later scan.
	Undecided func() bool
	// Dependants, if not nil, returns the apexes of the zones that depend on apex. Removing a zone
	// requires Force while any dependent zone's file is unchanged.
	Dependants func(apex wire.Domain) []wire.Domain
	// HasDS, if not nil, reports whether the parent of a zone that is signed here has a DS record.
	// Removing such a zone requires Force.
	HasDS func(apex wire.Domain) bool
	// Serving, if not nil, returns the served version of a zone, or nil. The next version shares its unchanged
	// names. It is called concurrently.
	Serving func(apex wire.Domain) *zone.Zone
	// MaxSize limits the expanded size of one file, in octets (see zonefile.Options). It may be
	// changed between scans.
	MaxSize int64
	// Patience limits the total time that a scan waits before it refuses the files that are open for writing. It is
	// also the timeout for a git lock without any sign of activity.
	Patience time.Duration
	// Quiet is how long a file must stay unchanged before it is read, if writers can't be detected.
	// It is also how long a file must be missing to count as deleted. The first scan doesn't wait.
	Quiet time.Duration

	// Pulled is true if the files come from geodns pull. A zone is then removed only while no other is held.
	Pulled bool
	// Postpone, if not nil, is called when a scan has found changes. If it returns true, the scan ends with ErrPostponed.
	Postpone func() bool
	// Accept, if not nil, is called to validate the zone versions that a scan has read. It may set
	// Steering, add findings, or refuse a version by setting Zone to nil. After a refusal, it is called again for
	// the remaining versions.
	Accept func(list []*Result, rest publish.Rest)
	// EstimateIncluded, if not nil, stands in for the sizes of a file's includes until this Dir has accepted a version of it.
	EstimateIncluded func(*Result) map[string]int
	// CompareWithAccepted, if not nil, is the Publisher's method. Without it, sizes alone decide.
	CompareWithAccepted func(publish.Change, func() *snapshot.Table) (publish.FileLoss, bool)

	// Finder decides which files are zone files.
	Finder *Finder

	path      string
	files     map[string]*file       // by file name
	owners    map[wire.Domain]string // the file that defines each zone, by apex
	waiting   map[string]wire.Domain // the apex of each file that was rejected as a duplicate, by file name
	scanned   bool                   // a scan has completed
	size      int64                  // the value of MaxSize during the last scan
	preloaded []reading              // see Preload
	ended     atomic.Bool
	git       gitTree
	states    states
	places    places
	writers   *osfile.Writers                   // nil unless a Watcher has set it
	forServer bool                              // see WatchOptions.Writers
	tryLease  func(*os.File) (open, known bool) // tests replace osfile.Writing
}

// file is the tracked state of one zone file.
type file struct {
	stamps      []stamp            // metadata of the file and its includes; nil forces a read
	apex        wire.Domain        // the zone assigned to this file, or ""
	records     int                // records in the accepted version
	included    map[string]int     // zonefile.Stats.Included of the accepted version
	measured    bool               // included is known
	policy      riskychange.Policy // the settings with which its size was last judged
	names       int                // names in the accepted version, or 0 if unknown
	reported    readResult         // the last outcome reported
	loaded      bool               // a valid version has been loaded
	waits       bool               // the file is refused, and Result.Needs names other zones
	unfinished  bool               // a writer had the file or an include open at the last read
	nameDiffers bool               // the file is not named after its zone
}

// readResult identifies the outcome of a read, so that it is reported only once.
type readResult struct {
	sum      uint64 // hash of the input and the findings
	what     outcome
	conflict string // the other file that defines the same zone, if any
	harm     string // of a Risk, which can change although the file does not
	partial  bool   // see Result.isWaiting
}

type outcome uint8

const (
	unread outcome = iota
	good
	broken
	shrunk    // refused by the shrink limit
	risky     // refused for its Result.Risk, which also depends on other files
	missing   // the file is missing, but its zone is kept as a precaution
	postponed // the file is missing, and its zone may be about to get another source
	taken     // refused since the zone belongs to another file
)

func (o outcome) isRefusal() bool { return o == broken || o == shrunk || o == risky }

// New returns a Dir for path without reading it.
func New(path string) *Dir {
	return &Dir{
		ShrinkLimit: DefaultShrinkLimit, MaxSize: DefaultMaxSize, Patience: DefaultPatience, Quiet: DefaultQuiet,
		Finder: NewFinder(path, Layout{}), path: path, files: map[string]*file{}, owners: map[wire.Domain]string{}, waiting: map[string]wire.Domain{},
		places: places{rescanned: due.NewSignal()}, tryLease: osfile.Writing,
	}
}

// Configure applies the settings for zone files.
func (d *Dir) Configure(cfg *config.Config) {
	d.ShrinkLimit = cfg.ShrinkLimit
	d.MaxSize = cfg.Limits.ZoneFile
	d.KeepZones = cfg.RefusesRisky()
	d.RiskyChanges = cfg.RiskyChanges
	d.SetLayout(Layout{Names: cfg.FileNames(), Detect: cfg.DetectZones})
}

// Expect records a file's zone and greatest possible size (0 if unknown) from the previous run, so that the
// first scan can detect a deleted file or identify a broken file's zone. Call it before the first
// scan.
func (d *Dir) Expect(name string, apex wire.Domain, records int) {
	if d.files[name] == nil && d.owners[apex] == "" {
		d.files[name] = &file{apex: apex, loaded: true, records: records}
		d.owners[apex] = name
	}
}

// FindZone returns the zone that is served from a file, or that Expect has named for it, or else "".
func (d *Dir) FindZone(name string) wire.Domain {
	if f := d.files[name]; f != nil && d.owners[f.apex] == name {
		return f.apex
	}
	return ""
}

// Adopt is like Expect for a file that was accepted in another directory.
func (d *Dir) Adopt(r *Result, dir string) {
	f := &file{apex: r.Apex, loaded: true, records: r.Stats.Records, included: map[string]int{}, measured: true}
	for path, records := range r.Stats.Included {
		f.included[filepath.Join(d.path, Within(dir, path))] = records
	}
	d.files[r.Name] = f
	d.owners[r.Apex] = r.Name
}

// Result is the outcome of scanning one zone file.
type Result struct {
	File string // the path used in findings
	Name string // the path from the zones directory
	// Apex is the owner of the file's SOA record. If there is no SOA, it is the zone implied by the
	// file name and $ORIGIN. It is "" if no zone is assigned to the file.
	Apex wire.Domain
	// Zone is the version loaded from the file, or nil.
	Zone *zone.Zone
	// Steering is the program that Accept compiled from the steering records. Places holds the file
	// positions of those records.
	Steering *steer.Program
	Places   *sourcepos.Places
	// Needs lists the other zones of which another version may cure the file's problems, such as those in with=.
	Needs []wire.Domain
	// Ineffective repeats the warnings about truncated or misnamed steering records.
	Ineffective []zonefile.Finding
	// Source is a hash of the file and its includes. It is stable across processes.
	Source uint64
	// Uncommitted is true if the file or an include was written after git last changed the checkout.
	Uncommitted bool
	// Gate, Awaited and WasMissing are as in publish.Change. Accept may set them.
	Gate       publish.Gate
	Awaited    *snapshot.Access
	WasMissing bool
	// Replaces is the number of served records that the file would replace. Accept may set it, so
	// that the shrink limit covers those records too.
	Replaces int
	// Released is true if the file is read only because of ScanOptions.Waiting.
	Released bool
	// Reapply is passed to Check; see publish.Change.
	Reapply bool
	// Risk, which Accept may set, refuses the version unless the scan is forced. Served is publish.Checked.Served.
	Risk   *publish.RiskError
	Served func()
	// Gone means that the file was deleted or now defines a different zone.
	Gone bool
	// Kept means that the file was refused, but its zone has an older good version.
	Kept bool
	// Held means that the refused change only waits for publish.ConfirmCommand.
	Held bool
	// Shrunk means that the shrink limit refused the change; Force overrides it. Missing means that
	// the file is missing, but its zone is kept as a precaution.
	Shrunk   bool
	Missing  bool
	Findings []zonefile.Finding
	Stats    zonefile.Stats
	Took     time.Duration

	others    func() *snapshot.Table // see publish.Checked
	reviewed  bool                   // see publish.Checked
	knockOn   bool                   // see State
	onlyWaits bool                   // it was not refused until another file was
}

// Broken reports whether the file failed to load. A deleted file (Gone) is not broken.
func (r *Result) Broken() bool { return r.Zone == nil && !r.Gone }

// ScanOptions configures a scan.
type ScanOptions struct {
	// All reads and reports every file, changed or not.
	All bool
	// Names restricts the scan to these files, ignoring any that are not zone files. Nil means all
	// current and previously known files. Unless All or Force is set, the scan also covers the rest
	// of a git checkout.
	Names []string
	// Again lists files that are read and reported even if they are unchanged.
	Again map[string]bool
	// Force accepts changes that the shrink limit, KeepZones or a Result.Risk would refuse or has refused.
	Force bool
	// Waiting lists files that are judged together with Names, but to which Force does not apply.
	Waiting []string

	// index, if set, identifies a git checkout whose changed files are all listed in Names.
	index stamp
}

// extends reports whether a scan may go beyond Names. All and Force are meant for those files only.
func (o *ScanOptions) extends() bool { return !o.All && !o.Force }

// ErrPostponed means that a scan has changed nothing, because Dir.Postpone said so.
var ErrPostponed = errors.New("the scan was postponed")

// Scan reads changed files in parallel and returns a Result for each modified or deleted file,
// sorted by name. It may wait for writers (see Patience). If it fails, as when the directory is
// unreadable, nothing is changed.
func (d *Dir) Scan(o ScanOptions) ([]Result, error) {
	s, err := d.begin(o)
	if err != nil {
		return nil, err
	}
	defer s.root.Close()
	there, readings, err := s.readChanged()
	if err != nil {
		return nil, err
	}
	if d.ended.Load() {
		return nil, nil
	}
	missing := s.missingFiles(there)
	if d.Postpone != nil && len(readings)+len(missing) > 0 && d.Postpone() {
		return nil, ErrPostponed
	}
	for i := range readings {
		readings[i].Uncommitted = s.listed.precedes(readings[i].stamps)
		readings[i].Released = s.released[readings[i].Name]
	}
	d.size = d.MaxSize
	if s.names == nil || o.extends() {
		d.git.scanned = s.listed.index
	}
	t := &reconciler{s, map[wire.Domain]string{}, map[string]file{}}
	t.judge(readings, missing)
	away, results := t.limit(missing, readings)
	for _, name := range away {
		t.forget(name)
	}
	results = append(results, t.settle(readings)...)
	for more := s.freed(); len(more) > 0; more = s.freed() {
		readings := s.read(more)
		t.judge(readings, nil)
		results = append(results, t.settle(readings)...)
	}
	results = append(results, t.gone()...)
	d.scanned = true
	d.states.setStale(d.git.staleLock())
	d.places.setFolders(d.Finder.folders())
	d.places.scanned(time.Since(s.start))
	slices.SortStableFunc(results, func(a, b Result) int { return strings.Compare(a.File, b.File) })
	return results, nil
}

// Preload parses the files ahead of the first scan, which must cover all files. That scan has the
// same results, but only reads the files that are broken or have changed since.
func (d *Dir) Preload() error {
	s, err := d.begin(ScanOptions{All: true})
	if err != nil {
		return err
	}
	defer s.root.Close()
	_, d.preloaded, err = s.readChanged()
	return err
}

// Preloaded returns the zones that Preload has read, until the first scan. One with a broken file is nil.
func (d *Dir) Preloaded() map[wire.Domain]*zone.Zone {
	zones := map[wire.Domain]*zone.Zone{}
	for i := range d.preloaded {
		if r := &d.preloaded[i]; r.Apex != "" {
			zones[r.Apex] = r.Zone
		}
	}
	return zones
}

// End cancels the current scan and all later ones, which then return no results. It is safe for
// concurrent use.
func (d *Dir) End() { d.ended.Store(true) }

// ReadFile reads a single zone file at any path. $INCLUDE is confined to the file's directory and
// its subdirectories.
func ReadFile(path string) Result {
	dir, name := filepath.Dir(path), filepath.Base(path)
	root, err := os.OpenRoot(dir)
	if err != nil {
		r := Result{File: path}
		r.problem("unreadable", osfile.WithoutPath(err).Error(), "check the path")
		return r
	}
	defer root.Close()
	return newLoader(&scan{Dir: New(dir), root: root}).load(name, time.Now()).Result
}

// Clear forgets all files, as if the directory had never been scanned. No zone is reported as gone.
func (d *Dir) Clear() {
	for name := range d.files {
		d.states.remove(name)
	}
	clear(d.files)
	clear(d.owners)
	clear(d.waiting)
	d.scanned = false
	d.preloaded = nil
	d.KeepMissing = false
	d.git.scanned = stamp{}
}
