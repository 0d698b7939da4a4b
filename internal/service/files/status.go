package files

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// ZoneOf converts a zone file's state to a control.Zone.
func (ld *Loader) ZoneOf(s *zonedir.State) control.Zone {
	z := control.Zone{
		Name: s.Zone, File: s.File, State: control.StateServing,
		Serial: s.Serial, Records: s.Records, Loaded: s.Loaded, Since: s.Broken,
		Findings: []control.Finding{}, FindingsAll: s.Findings, Missing: s.Missing, Faulty: s.Faulty, Notified: []control.NotifyStatus{},
	}
	if ld.Settings.Zones().Lists(zonefile.Apex(z.Name)) {
		// The configuration overrides this file.
		z.Name = ""
		z.Serial, z.Records = 0, 0
		z.Loaded = time.Time{}
	}
	served := ld.FillFromServed(&z)
	if s.Held && z.Name != "" {
		z.Confirm = s.Confirm
	}
	for _, p := range ld.rollbackWarning(zonefile.Apex(z.Name)) {
		z.Differs = p.String()
	}
	if s.Findings > 0 {
		z.Findings = append(z.Findings, findingOf(s.First))
	}
	held := ld.zones.Get(zonefile.Apex(z.Name)).held
	if held != notHeld {
		z.Differs = ld.heldProblem(zonefile.Apex(z.Name), held, ld.Settings.Workflows().Zones).String()
		path, _ := filepath.Abs(s.File) // the server's working directory is not the client's
		z.Held = &control.Hold{Path: path}
	}
	isLeftOut := z.Name != "" && ld.Snapshot.Load().Zones.Named(zonefile.Apex(z.Name)) == nil
	switch {
	case s.Broken.IsZero() && held == heldUnlisted:
		z.State = control.StateWaiting
		z.Serial, z.Records = 0, 0
	case s.Broken.IsZero() && !served:
		ld.describeUnavailable(&z)
	case s.Broken.IsZero():
	case isLeftOut: // a file that was held at a promotion counts as loaded
		z.State, z.New = control.StateBroken, true
		z.Serial, z.Records = 0, 0
	case z.Loaded.IsZero() && !served:
		z.State = control.StateBroken
	default:
		z.State = control.StateKept
	}
	return z
}

// FillFromServed fills in z from the served version and reports whether there is one. The served serial
// may differ from the file's, and the record count may differ after updates, a rollback or a failed
// load.
func (ld *Loader) FillFromServed(z *control.Zone) bool {
	apex := zonefile.Apex(z.Name)
	if z.Name == "" || apex == "" {
		return false
	}
	have := ld.Publisher.Serving(apex)
	if have == nil {
		return false
	}
	z.Serial, z.Records = have.Serial(), have.Records()
	return true
}

// changedZone returns the status of a zone whose file was just reloaded.
func (ld *Loader) changedZone(r *zonedir.Result) control.Zone {
	z := control.Zone{
		Name: r.Apex.String(), File: r.File, State: control.StateServing,
		Serial: r.Zone.Serial(), Records: r.Stats.Records,
		Findings: findingsOf(r), FindingsAll: len(r.Findings), Notified: []control.NotifyStatus{},
	}
	ld.FillFromServed(&z)
	return z
}

func findingOf(f zonefile.Finding) control.Finding {
	return control.Finding{At: f.Pos.String(), Severity: f.Severity.String(), Message: f.Message, Remedy: f.Remedy, Rule: f.Rule}
}

// findingsOf returns up to humanize.MaxListed findings, errors first.
func findingsOf(r *zonedir.Result) []control.Finding {
	sorted := slices.Clone(r.Findings)
	slices.SortStableFunc(sorted, func(a, b zonefile.Finding) int { return cmp.Compare(a.Severity, b.Severity) })
	out := []control.Finding{}
	for _, f := range sorted[:min(len(sorted), humanize.MaxListed)] {
		out = append(out, findingOf(f))
	}
	return out
}

// brokenFiles is immutable.
type brokenFiles struct {
	list  []control.Zone
	needs map[string][]wire.Domain // zonedir.Result.Needs, by file
}

// cacheBroken caches the broken files and their findings after each scan, so that frequent readiness
// checks don't walk 100,000 zones.
func (ld *Loader) cacheBroken(results []zonedir.Result) {
	now, needs := brokenFiles{[]control.Zone{}, map[string][]wire.Domain{}}, map[string][]wire.Domain{}
	if ld.Dir.Counts().Broken > 0 {
		known := map[string][]control.Finding{}
		for _, z := range ld.broken.Load().list {
			known[z.File] = z.Findings
		}
		maps.Copy(needs, ld.broken.Load().needs)
		for i := range results {
			known[results[i].File], needs[results[i].File] = findingsOf(&results[i]), results[i].Needs
		}
		refused := lists.Filter(ld.Dir.States(), func(s zonedir.State) bool { return !s.Broken.IsZero() })
		slices.SortStableFunc(refused, func(a, b zonedir.State) int { return cmp.Compare(rankRefusal(&a), rankRefusal(&b)) })
		pointers := ld.DescribePointers(ld.Snapshot.Load().Zones, listMissing(refused), findAwaitedRemovals(refused, needs), ld.Dir.Locate)
		for _, s := range refused {
			z := ld.ZoneOf(&s)
			if s.Missing { // other zones change while the removal is held
				z.Findings[0].Message += pointers[zonefile.Apex(s.Zone)]
			} else if f := known[s.File]; len(f) > 0 {
				z.Findings = f
			}
			now.list, now.needs[s.File] = append(now.list, z), needs[s.File]
		}
	}
	ld.broken.Store(&now)
}

// listMissing returns the zones whose removal is held.
func listMissing(states []zonedir.State) (apexes []wire.Domain) {
	for i := range states {
		if states[i].Missing {
			apexes = append(apexes, zonefile.Apex(states[i].Zone))
		}
	}
	return apexes
}

// findAwaitedRemovals returns the zones of some refused files, each with the removal whose confirmation is all that it needs, or "".
func findAwaitedRemovals(refused []zonedir.State, needs map[string][]wire.Domain) map[wire.Domain]wire.Domain {
	awaited := map[wire.Domain]wire.Domain{}
	for i := range refused {
		awaited[zonefile.Apex(refused[i].Zone)] = ""
	}
	isRefused := func(apex wire.Domain) bool {
		_, found := awaited[apex]
		return found
	}
	for _, s := range refused {
		obstacles := lists.Filter(needs[s.File], isRefused)
		slices.Sort(obstacles)
		obstacles = slices.Compact(obstacles)
		if len(obstacles) == 1 && s.Confirm == publish.ConfirmCommand(obstacles[0].String()) {
			awaited[zonefile.Apex(s.Zone)] = obstacles[0]
		}
	}
	return awaited
}

// rankRefusal puts the causes before the files that may only wait for them.
func rankRefusal(s *zonedir.State) int {
	switch {
	case s.Faulty && !s.KnockOn:
		return 0
	case !s.KnockOn:
		return 1
	}
	return 2
}

// Broken returns the broken files, and the copies with a held change. The caller must not modify the list.
func (ld *Loader) Broken() []control.Zone {
	return append(slices.Clip(ld.broken.Load().list), ld.heldCopies()...)
}

// Watching returns how changes to files are detected.
func (ld *Loader) Watching() string { return ld.watcher.How() }

// ZoneList returns the states of the files selected by want, sorted by file.
func (ld *Loader) ZoneList(want func(*zonedir.State) bool) []control.Zone {
	out := []control.Zone{}
	for _, s := range ld.Dir.States() {
		if want(&s) {
			out = append(out, ld.ZoneOf(&s))
		}
	}
	return out
}

// Counts returns the totals for zone files, including zones that are served from the store
// because their files have been broken since startup.
func (ld *Loader) Counts() zonedir.Counts {
	c := ld.Dir.Counts()
	c.Zones += len(ld.Fileless())
	for apex := range ld.zones.Where(func(z zoneState) bool { return z.held == heldUnlisted }) {
		if ld.Dir.HasZone(apex.String()) {
			c.Zones--
		}
	}
	for _, z := range ld.broken.Load().list {
		if z.Loaded.IsZero() && ld.FillFromServed(&z) {
			c.Zones++
		}
	}
	return c
}

// describeUnavailable sets the state and error of z if its dynamic updates can't be loaded.
func (ld *Loader) describeUnavailable(z *control.Zone) {
	if err := ld.store.Unavailable(zonefile.Apex(z.Name)); err != nil && z.State == control.StateServing {
		z.State = control.StateUnavailable
		z.Findings = []control.Finding{{At: ld.Settings.Start.Store, Severity: "error", Message: err.Error(), Rule: "store"}}
	}
}
