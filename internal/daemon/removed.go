package daemon

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/health"
	"geodns/internal/server/control"
	"geodns/internal/zonestore"
)

const (
	// removedShown is how long geodns status lists a removed zone.
	removedShown = 24 * time.Hour
	// removedRetention is how long the store retains a removed zone's last version and history.
	removedRetention = 30 * 24 * time.Hour
)

// removals records when each zone's file or "secondary" entry was deleted, by apex. The store keeps
// the zone's last version for geodns zone restore.
type removals struct {
	mu   sync.Mutex
	list map[string]time.Time
	// held is true while zone removal is blocked because too many files disappeared at once. The
	// block survives a restart, even if only a few files are still missing.
	held bool
}

// heldKey is the store key for removals.held.
var heldKey = zonestore.Key{Subject: "directory", Name: "zones", Kind: "missing"}

// heldBefore returns the stored value of removals.held.
func (d *instance) heldBefore() bool {
	states, _ := d.store.Entries() // any error was reported when drains were loaded
	return slices.ContainsFunc(states, func(s zonestore.Entry) bool { return s.Key == heldKey })
}

// noteHeld stores removals.held when it changes.
func (d *instance) noteHeld() {
	held := d.zones.Counts().Missing > 0
	if d.store == nil || held == d.removed.held {
		return
	}
	var err error
	if held {
		err = d.store.PutEntry(zonestore.Entry{Key: heldKey})
	} else {
		err = d.store.ReplaceEntries(nil, []zonestore.Key{heldKey})
	}
	if err != nil {
		d.storeErrors.Add(1)
		d.log.Warn("cannot save to the store whether zone files are missing: after a restart, zones without a file may no longer be served", "event", "missing-files-store-failed", "error", err,
			"remedy", "fix the store error and restore any missing zone files before restarting")
		return
	}
	d.removed.held = held
}

// expectZones registers the zone files from the previous run, so that missing ones are detected. It
// runs before any file is read, and returns the previous run's secondary zones.
func (d *instance) expectZones() (copies [][]byte) {
	d.removed.list = map[string]time.Time{}
	if d.store == nil {
		return nil
	}
	zones, err := d.store.Zones()
	if err != nil {
		d.storeErrors.Add(1)
		d.log.Warn("cannot read the zone list from the store: deleted zone files will not be detected", "event", "zone-list-read-failed", "error", err)
	}
	d.removed.held = d.heldBefore()
	d.zones.KeepMissing = d.removed.held
	rules := d.sync.rules.Load()
	for i := range zones {
		switch z := &zones[i]; {
		case !z.Removed.IsZero():
			d.removed.list[string(z.Apex)] = z.Removed
		case wasTransferred(z):
			copies = append(copies, z.Apex)
			if !rules.secondary(z.Apex) {
				d.restoreDrains(z.Apex)
			}
		case z.Newest.At.IsZero(), rules.lists(string(z.Apex)), z.Newest.Origin == zonestore.FromCommand && z.Newest.By == byCatalog:
		default:
			if publish.SourceOf(z).Modified {
				d.sync.rolledBack.Store(string(z.Apex), nil)
			}
			d.zones.Expect(d.guessFileName(z), z.Apex, d.recordsOfFile(z))
		}
	}
	return copies
}

// restoreDrains restores the drains of a former secondary zone, which may now have a file.
func (d *instance) restoreDrains(apex []byte) {
	if z, err := d.store.LoadZone(apex); err == nil { // errors are reported when the zone is served
		program, _ := d.publisher.Compile(z, nil)
		name := wire.NameString(apex)
		d.conditions.SetForeign(name, publish.DrainsOf(program, name))
	}
}

// leavingCopy reports whether a served zone is an unwanted copy or still has its former primary's
// drains, which happens during a reload. Its _state records must be preserved for inheritDrains.
func (d *instance) leavingCopy(z *zone.Zone) bool {
	if z != d.publisher.Serving(z.Apex()) {
		return false
	}
	if d.isUnwanted(z.Apex()) {
		return true
	}
	_, foreign := d.conditions.Drains()
	name := wire.NameString(z.Apex())
	return slices.ContainsFunc(foreign, func(x health.Drain) bool { return x.Zone == name })
}

// inheritDrains adopts the drains of a removed secondary zone that is now served from a file.
func (d *instance) inheritDrains(apex []byte) {
	if !d.wasRemoved(apex) {
		return
	}
	if info, err := d.store.Zone(apex); err == nil && wasTransferred(&info) {
		d.restoreDrains(apex)
		d.conditions.TakeOver(wire.NameString(apex))
	}
}

// recordsOfFile returns the record count of a zone's last accepted file, or 0 if unknown.
func (d *instance) recordsOfFile(z *zonestore.ZoneInfo) int {
	switch {
	case z.Seed != nil && z.Seed.Source == zonestore.Hash{}: // the merge baseline still matches the file (no rollback)
		return z.Seed.Records
	case z.Current == nil, publish.SourceOf(z).Modified:
		return 0
	case z.Current.Serial == z.Newest.Serial:
		return z.Current.Records
	}
	n, _ := d.store.Records(z.Apex) // 0 on error
	return n
}

// noteFormerCopies handles zones that were secondary zones in the previous run but no longer are.
func (d *instance) noteFormerCopies(copies [][]byte) {
	for _, apex := range copies {
		if d.sync.rules.Load().secondary(apex) {
			continue
		}
		name := wire.NameString(apex)
		if d.holder.Load().Zones.Get(apex) != nil {
			d.conditions.TakeOver(name)
		}
		d.conditions.SetForeign(name, nil)
	}
	d.noteRemoved(time.Now(), slices.DeleteFunc(copies, func(apex []byte) bool {
		return d.holder.Load().Zones.Get(apex) != nil
	})...)
}

// guessFileName returns the most likely name of a zone's file.
func (d *instance) guessFileName(z *zonestore.ZoneInfo) string {
	if c := d.config.Load().ZoneOf(wire.NameString(z.Apex)); c != nil && c.File != "" {
		return c.File
	}
	if z.Newest.Origin == zonestore.FromFile && z.Newest.By != "" {
		return z.Newest.By
	}
	name := zoneFileName(wire.NameString(z.Apex))
	list, _ := d.store.History(z.Apex, allVersions) // on error, use the default name
	for i := range list {
		if v := &list[i]; v.Origin == zonestore.FromFile && v.By != "" {
			// The file may have been renamed since that version.
			if d.hasFile(v.By) || !d.hasFile(name) {
				return v.By
			}
			break
		}
	}
	return name
}

func (d *instance) hasFile(name string) bool {
	_, err := os.Stat(filepath.Join(d.startConfig.Zones, name))
	return err == nil
}

// zonesRemoved records removed zones, and logs the reason and how to restore them.
func (d *instance) zonesRemoved(apexes [][]byte, why, back string) {
	if len(apexes) == 0 {
		return
	}
	for i, apex := range apexes {
		if i == maxLogged {
			d.log.Warn("more zones were removed: see geodns status", "event", "more-zones-removed", "zones", len(apexes)-i)
			break
		}
		name := wire.NameString(apex)
		remedy := "if that was a mistake, " + back
		if d.store != nil {
			remedy += ", or run geodns zone restore " + name
		}
		attrs := []any{"zone", name, "remedy", remedy}
		if list := d.publisher.Dependents(apex); len(list) > 0 {
			attrs = append(attrs, "still used by (with=)", strings.Join(list[:min(len(list), maxReasons)], " "))
		}
		d.log.With("event", "zone-removed").Warn("zone removed: "+why+", so its names are no longer served", attrs...)
	}
	cfg := d.config.Load()
	for _, text := range zonedir.IgnoredFileWarnings(cfg.Zones, fileNames(cfg)) {
		d.log.Warn(text, "event", "zone-file-ignored", "remedy", "if you have added the file to the configuration, run geodns reload")
	}
	d.noteRemoved(time.Now(), apexes...)
	d.forgetRemoved()
}

// noteRemoved records when zones were removed. The zero time marks them as served again.
func (d *instance) noteRemoved(at time.Time, apexes ...[]byte) {
	if d.store == nil || len(apexes) == 0 {
		return
	}
	d.removed.mu.Lock()
	for _, apex := range apexes {
		if at.IsZero() {
			delete(d.removed.list, string(apex))
		} else {
			d.removed.list[string(apex)] = at
		}
	}
	d.removed.mu.Unlock()
	if err := d.store.SetRemoved(at, apexes...); err != nil {
		d.storeErrors.Add(1)
		d.log.Warn("cannot record removed zones in the store", "event", "removal-store-failed", "zones", len(apexes), "error", err)
	}
}

// zoneServed takes a zone off the removed list once it is served again.
func (d *instance) zoneServed(apex []byte) {
	if d.wasRemoved(apex) && d.publisher.Serving(apex) != nil {
		d.noteRemoved(time.Time{}, apex)
	}
}

// wasRemoved reports whether a zone was removed but is still in the store.
func (d *instance) wasRemoved(apex []byte) bool {
	d.removed.mu.Lock()
	defer d.removed.mu.Unlock()
	_, ok := d.removed.list[string(apex)]
	return ok
}

// forgetRemoved deletes zones from the store after removedRetention, unless other zones still depend on
// them.
func (d *instance) forgetRemoved() {
	d.removed.mu.Lock()
	var old [][]byte
	for apex, at := range d.removed.list {
		if time.Since(at) > removedRetention {
			old = append(old, []byte(apex))
		}
	}
	d.removed.mu.Unlock()
	for _, apex := range old {
		if len(d.publisher.Dependents(apex)) > 0 || d.publisher.Serving(apex) != nil {
			continue
		}
		if err := d.store.Forget(apex); err != nil {
			d.storeErrors.Add(1)
			d.log.Warn("cannot delete a removed zone's history", "event", "history-delete-failed", "zone", wire.NameString(apex), "error", err)
			continue
		}
		d.conditions.ForgetSides(apex)
		d.removed.mu.Lock()
		delete(d.removed.list, string(apex))
		d.removed.mu.Unlock()
	}
}

// removedSince returns the zones removed after t, most recent first.
func (d *instance) removedSince(t time.Time) []control.Removed {
	list := []control.Removed{}
	d.removed.mu.Lock()
	defer d.removed.mu.Unlock()
	for apex, at := range d.removed.list {
		if at.After(t) {
			list = append(list, control.Removed{Name: wire.NameString([]byte(apex)), At: at})
		}
	}
	slices.SortFunc(list, func(a, b control.Removed) int {
		if c := b.At.Compare(a.At); c != 0 {
			return c
		}
		return strings.Compare(a.Name, b.Name)
	})
	return list
}
