package files

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"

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
	hasZones bool // see Loader.hasZones
	gated    bool // see isGated
	// tests has the expectations of the files that were read.
	tests map[wire.Domain]tests
	// fileless calls Loader.Fileless once for all rounds, because that walks all zones.
	fileless func() []string
}

func (ld *Loader) beginScan() {
	ld.scan = scanState{hasZones: ld.hasZones(), gated: ld.isGated(), tests: map[wire.Domain]tests{}, fileless: sync.OnceValue(ld.Fileless)}
	ld.Dir.Pulled = ld.scan.gated
}

// endScan drops the list of zones without files, because a command may scan a file without beginScan.
func (ld *Loader) endScan() { ld.scan.fileless = ld.Fileless }

// isGated reports whether the files come from geodns pull, and this server has zones already.
func (ld *Loader) isGated() bool { return gitdir.IsPulled(ld.Settings.Start.Zones) && ld.hasZones() }

// hasZones reports whether this server has zones that come from files. A server without any cannot tell
// a new zone from one that clients rely on, and a zone with a fault serves them better than none.
func (ld *Loader) hasZones() bool {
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
	accepted := ld.zones.Get(r.Apex).tests
	if accepted == "" {
		accepted = tests(ld.store.DB.Tested(r.Apex))
	}
	now := identifyTests(r.File, r.Apex, accepted)
	ld.scan.tests[r.Apex] = now
	s := ld.Snapshot.Load().Zones.Named(r.Apex)
	lacksData := ld.store.Lost(r.Apex) != nil || (s != nil && s.Zone == nil) // any version is better than SERVFAIL
	switch {
	case !ld.scan.hasZones || lacksData:
		return publish.Lenient
	case !ld.scan.gated:
		return publish.Edited
	case now == noTests, now.hash() == accepted.hash():
		return publish.SameTests
	case accepted == "":
		return publish.UnknownTests
	}
	return publish.NewTests
}

// tests identifies an expectation file as "HASH STAMP". The stamp has its size and time, and only spares reading it again.
type tests string

// noTests stands for the absence of the file.
const noTests tests = "none"

func (t tests) hash() string {
	hash, _, _ := strings.Cut(string(t), " ")
	return hash
}

// identifyTests identifies the expectations beside a zone's file. last is an earlier result, or "".
func identifyTests(file string, apex wire.Domain, last tests) tests {
	path, info := zonedir.FindExpectations(file, apex)
	if info == nil {
		return noTests
	}
	stamp := fmt.Sprintf(" %d %d", info.Size(), info.ModTime().UnixNano())
	if strings.HasSuffix(string(last), stamp) {
		return last
	}
	sum := xxhash.New()
	if f, err := zonedir.Open(path); err == nil { // the judge reports a file that cannot be read
		_, _ = io.Copy(sum, f)
		_ = f.Close()
	}
	return tests(fmt.Sprintf("%x%s", sum.Sum64(), stamp))
}

// noteTests notes the expectations with which a file has been accepted. Publishing saves the note.
func (ld *Loader) noteTests(apex wire.Domain) {
	accepted := ld.scan.tests[apex]
	ld.zones.Edit(apex, func(z *zoneState) { z.tests = accepted })
	ld.store.DB.NoteTested(apex, string(accepted))
}

// hasNewTests reports whether the expectations of an accepted file have been written since.
func (ld *Loader) hasNewTests(file string, apex wire.Domain) bool {
	accepted := ld.zones.Get(apex).tests
	return accepted != "" && accepted != identifyTests(file, apex, accepted)
}

// staysOut reports whether a zone whose file is refused leaves no trace in the answers, because it is known to be new.
// Any other zone without data gets SERVFAIL, which would also hide the names that a parent zone has for it.
func (ld *Loader) staysOut(apex wire.Domain) bool {
	return ld.wasNeverServed(apex) && (ld.scan.gated || ld.hadParent(apex))
}

// isLeftOut is like staysOut for a file that has just been read. A held new zone stays out on every route,
// because its very name may be private.
func (ld *Loader) isLeftOut(r *zonedir.Result) bool {
	isHeld := r.Risk != nil
	return ld.staysOut(r.Apex) || (isHeld && ld.wasNeverServed(r.Apex))
}

func (ld *Loader) wasNeverServed(apex wire.Domain) bool {
	return ld.store.Lost(apex) == nil && ld.Snapshot.Load().Zones.Named(apex) == nil && !ld.isStored(apex)
}

// hadParent reports whether a zone above apex is served, or was before the start.
func (ld *Loader) hadParent(apex wire.Domain) bool {
	for above := wire.Parent([]byte(apex)); above != nil; above = wire.Parent(above) {
		if ld.Publisher.Serving(wire.Domain(above)) != nil || ld.isStored(wire.Domain(above)) {
			return true
		}
	}
	return false
}

// isStored reports whether the store has a zone that was not removed.
func (ld *Loader) isStored(apex wire.Domain) bool {
	info, err := ld.store.DB.Zone(apex)
	return !errors.Is(err, zonestore.ErrNotFound) && info.Removed.IsZero()
}
