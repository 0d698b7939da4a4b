package files

import (
	"errors"
	"fmt"
	"slices"

	"geodns/internal/change/gitdir"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/zonestore"
)

// geodns pull checks out a commit without judging its zones, so a mistake in one zone cannot block the others. The files
// that it brings pass the stricter gate of publish.Gate here.

// scanState is what the Loader knows about the scan in progress.
type scanState struct {
	gated bool // see isGated
	// tests has the identifyTests of the files that were read.
	tests map[wire.Domain]string
}

func (ld *Loader) beginScan() {
	ld.scan = scanState{gated: ld.isGated(), tests: map[wire.Domain]string{}}
}

// isGated reports whether the files come from geodns pull, and this server has zones already. A server without any cannot tell
// a new zone from one that clients rely on, and a zone with a fault serves them better than none.
func (ld *Loader) isGated() bool {
	if !gitdir.IsPulled(ld.Settings.Start.Zones) {
		return false
	}
	cfg := ld.Settings.Config()
	catalogs := []wire.Domain{zonefile.Apex(cfg.Fleet.Catalog), zonefile.Apex(cfg.Catalog.Produce)}
	hasFile := func(apex wire.Domain) bool {
		return !slices.Contains(catalogs, apex) && !ld.Settings.Zones().Lists(apex)
	}
	for s := range ld.Snapshot.Load().Zones.Each {
		if s.Zone != nil && hasFile(s.Domain()) {
			return true
		}
	}
	return !ld.Serving.Load() && slices.ContainsFunc(ld.store.PreviousZones(), func(z zonestore.ZoneInfo) bool { return hasFile(z.Apex) })
}

// chooseGate returns the gate for a file that has just been read.
func (ld *Loader) chooseGate(r *zonedir.Result) publish.Gate {
	tests := identifyTests(r.File, r.Apex)
	ld.scan.tests[r.Apex] = tests
	s := ld.Snapshot.Load().Zones.Named(r.Apex)
	lacksData := ld.store.Lost(r.Apex) != nil || (s != nil && s.Zone == nil) // any version is better than SERVFAIL
	if !ld.scan.gated || r.Uncommitted || lacksData {
		return publish.Unpulled
	}
	accepted := ld.zones.Get(r.Apex).tests
	if accepted == "" && ld.store.DB != nil {
		accepted = ld.store.DB.Tested(r.Apex)
	}
	switch {
	case accepted == tests, tests == noTests:
		return publish.SameTests
	case accepted == "":
		return publish.UnknownTests
	}
	return publish.NewTests
}

// noTests identifies the absence of an expectation file.
const noTests = "none"

// identifyTests returns a text that changes with the expectations beside a zone's file. git writes only the files that it changes.
func identifyTests(file string, apex wire.Domain) string {
	_, info := zonedir.FindExpectations(file, apex)
	if info == nil {
		return noTests
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
}

// noteTests notes the expectations with which a file has been accepted. Publishing saves the note.
func (ld *Loader) noteTests(apex wire.Domain) {
	tests := ld.scan.tests[apex]
	ld.zones.Edit(apex, func(z *zoneState) { z.tests = tests })
	if ld.store.DB != nil {
		ld.store.DB.NoteTested(apex, tests)
	}
}

// hasNewTests reports whether the expectations of an accepted file have changed since.
func (ld *Loader) hasNewTests(file string, apex wire.Domain) bool {
	accepted := ld.zones.Get(apex).tests
	return accepted != "" && accepted != identifyTests(file, apex)
}

// staysOut reports whether a zone whose file is refused leaves no trace in the answers, because a commit has only just added it.
// Any other zone without data gets SERVFAIL, which would also hide the names that a parent zone has for it.
func (ld *Loader) staysOut(apex wire.Domain) bool {
	if !ld.scan.gated || ld.store.Lost(apex) != nil || ld.Snapshot.Load().Zones.Named(apex) != nil {
		return false
	}
	if ld.store.DB == nil {
		return true
	}
	info, err := ld.store.DB.Zone(apex)
	return errors.Is(err, zonestore.ErrNotFound) || !info.Removed.IsZero()
}
