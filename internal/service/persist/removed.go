package persist

import (
	"cmp"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/zonestore"
)

// removedRetention is how long the store retains a removed zone's last version and history, for
// geodns zone restore.
const removedRetention = 30 * 24 * time.Hour

// PreviousZones returns the zones of the previous run that were in service, and notes the removed
// ones. It runs before any file is read.
func (st *Store) PreviousZones() []zonestore.ZoneInfo {
	zones, err := st.DB.Zones()
	if err != nil {
		st.CountError()
		st.Log.Warn("cannot read the zone list from the store: deleted zone files will not be detected",
			"event", "zone-list-read-failed", "error", err)
	}
	return slices.DeleteFunc(zones, func(z zonestore.ZoneInfo) bool {
		st.zones.Edit(z.Apex, func(x *zoneState) { x.removed = z.Removed })
		return !z.Removed.IsZero()
	})
}

// RestoreDrains restores the drains of a former secondary zone, which may now have a file.
func (st *Store) RestoreDrains(apex wire.Domain) {
	if z, err := st.DB.LoadZone(apex); err == nil { // errors are reported when the zone is served
		program, _ := st.Publisher.Programs.Compile(z, nil)
		name := apex.String()
		st.Conditions.SetForeign(name, publish.DrainsOf(program, name))
	}
}

// InheritDrains adopts the drains of a removed secondary zone that is now served from a file.
func (st *Store) InheritDrains(apex wire.Domain) {
	if !st.WasRemoved(apex) {
		return
	}
	if info, err := st.DB.Zone(apex); err == nil && publish.WasTransferred(&info) {
		st.RestoreDrains(apex)
		st.Conditions.TakeOver(nil, apex.String())
	}
}

// NoteFormerCopies handles zones that were secondary zones in the previous run but no longer are.
func (st *Store) NoteFormerCopies(copies []wire.Domain) {
	var local []string
	for _, apex := range copies {
		switch {
		case st.Settings.Secondary(apex):
		case st.Snapshot.Load().Zones.Named(apex) != nil:
			local = append(local, apex.String())
		default:
			st.Conditions.SetForeign(apex.String(), nil)
		}
	}
	st.Conditions.TakeOver(nil, local...)
	st.NoteRemoved(time.Now(), slices.DeleteFunc(copies, func(apex wire.Domain) bool {
		return st.Snapshot.Load().Zones.Named(apex) != nil
	})...)
}

// GuessFileName returns the most likely name of a zone's file.
func (st *Store) GuessFileName(z *zonestore.ZoneInfo) string {
	if c := st.Settings.Config().ZoneOf(z.Apex.String()); c != nil && c.File != "" {
		return c.File
	}
	if z.Newest.Origin == zonestore.FromFile && z.Newest.By != "" {
		return z.Newest.By
	}
	name := cmp.Or(strings.ReplaceAll(strings.TrimSuffix(z.Apex.String(), "."), "/", "_"), "root") + zonedir.Suffix
	list, _ := st.DB.History(z.Apex, math.MaxInt32) // on error, use the default name
	for i := range list {
		if v := &list[i]; v.Origin == zonestore.FromFile && v.By != "" {
			// The file may have been renamed since that version.
			if st.hasFile(v.By) || !st.hasFile(name) {
				return v.By
			}
			break
		}
	}
	return name
}

func (st *Store) hasFile(name string) bool {
	_, err := os.Stat(filepath.Join(st.Settings.Start.Zones, name))
	return err == nil
}

// ZonesRemoved records removed zones, and logs the reason and how to restore them.
func (st *Store) ZonesRemoved(apexes []wire.Domain, why, back string) {
	if len(apexes) == 0 {
		return
	}
	workflow := st.Settings.Workflows().Zones
	for i, apex := range apexes {
		if i == humanize.MaxListed {
			st.Log.Warn("more zones were removed: see geodns status", "event", "more-zones-removed", "zones", len(apexes)-i)
			break
		}
		name := apex.String()
		remedy := "if that was a mistake, " + back
		if workflow == problem.InPlace {
			remedy += ", or " + workflow.RestoreZone(name)
		}
		attrs := []any{"zone", name, "remedy", remedy}
		if list := st.Publisher.Programs.Dependents(apex); len(list) > 0 {
			attrs = append(attrs, "still used by (with=)", strings.Join(list[:min(len(list), humanize.MaxListed)], " "))
		}
		st.Log.With("event", "zone-removed").Warn("zone removed: "+why+", so its names are no longer served", attrs...)
	}
	for _, text := range st.Dir.Finder.Warnings(false) {
		st.Log.Warn(text, "event", "zone-file-ignored", "remedy", "if you have added the file to the configuration, run geodns reload")
	}
	st.NoteRemoved(time.Now(), apexes...)
	st.ForgetRemoved()
}

// NoteRemoved records when zones were removed. The zero time marks them as served again.
func (st *Store) NoteRemoved(at time.Time, apexes ...wire.Domain) {
	if len(apexes) == 0 {
		return
	}
	for _, apex := range apexes {
		st.zones.Edit(apex, func(z *zoneState) { z.removed = at })
	}
	if err := st.DB.SetRemoved(at, apexes...); err != nil {
		st.CountError()
		st.Log.Warn("cannot record removed zones in the store", "event", "removal-store-failed", "zones", len(apexes), "error", err)
	}
}

// Served takes a zone off the removed and lost lists once it is served again.
func (st *Store) Served(apex wire.Domain) {
	if st.Publisher.Serving(apex) == nil {
		return
	}
	st.Recovered(apex)
	if st.WasRemoved(apex) {
		st.NoteRemoved(time.Time{}, apex)
	}
}

// WasRemoved reports whether a zone was removed but is still in the store.
func (st *Store) WasRemoved(apex wire.Domain) bool { return !st.zones.Get(apex).removed.IsZero() }

// ForgetRemoved deletes zones from the store after removedRetention, unless other zones still depend on
// them.
func (st *Store) ForgetRemoved() {
	for apex := range st.zones.Where(func(z zoneState) bool { return !z.removed.IsZero() && time.Since(z.removed) > removedRetention }) {
		if len(st.Publisher.Programs.Dependents(apex)) > 0 || st.Publisher.Serving(apex) != nil {
			continue
		}
		if err := st.DB.Forget(apex); err != nil {
			st.CountError()
			st.Log.Warn("cannot delete a removed zone's history", "event", "history-delete-failed",
				"zone", apex.String(), "error", err)
			continue
		}
		st.Conditions.ForgetSteps(apex)
		st.clearMarks(apex)
		st.zones.Edit(apex, func(z *zoneState) { z.removed = time.Time{} })
	}
}

// RemovedSince returns the zones removed after t, most recent first.
func (st *Store) RemovedSince(t time.Time) []control.Removed {
	list := []control.Removed{}
	for apex, z := range st.zones.Where(func(z zoneState) bool { return z.removed.After(t) }) {
		list = append(list, control.Removed{Name: apex.String(), At: z.removed})
	}
	slices.SortFunc(list, func(a, b control.Removed) int {
		return cmp.Or(b.At.Compare(a.At), strings.Compare(a.Name, b.Name))
	})
	return list
}
