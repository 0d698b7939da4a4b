package daemon

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/server/control"
	"geodns/internal/zonestore"
)

const (
	kindIneffective = "ineffective"
	maxIneffective  = 1024 // bytes in a warning; the store refuses longer values
)

// ineffectiveSteering tracks the served zone files that have truncated or misnamed steering
// records. The warnings that status shows are also stored, because a restart may serve the stored
// version of a file that has since become unreadable.
type ineffectiveSteering struct {
	byZone map[string]string // warnings by zone name; guarded by d.reloading
	stored []zonestore.Key   // guarded by d.reloading
	shown  atomic.Pointer[[]zonestore.Entry]
}

// restoreIneffective loads the previous run's warnings, before any file is read.
func (d *instance) restoreIneffective() {
	x := &d.ineffective
	x.byZone = map[string]string{}
	if d.store == nil {
		return
	}
	states, _ := d.store.Entries() // any error was reported when drains were loaded
	states = slices.DeleteFunc(states, func(s zonestore.Entry) bool { return s.Kind != kindIneffective })
	for _, s := range states {
		x.byZone[s.Zone] = s.Value
		x.stored = append(x.stored, s.Key)
	}
	x.shown.Store(&states)
}

// noteIneffective updates the warnings after a scan. A refused file changes nothing, because the
// previous version is still served.
func (d *instance) noteIneffective(results []zonedir.Result) {
	x, changed := &d.ineffective, false
	if x.byZone == nil {
		return // reading files without a server
	}
	for i := range results {
		r := &results[i]
		if r.Broken() {
			continue
		}
		name, text := wire.NameString(r.Apex), ineffectiveText(r)
		changed = changed || x.byZone[name] != text
		if x.byZone[name] = text; text == "" {
			delete(x.byZone, name)
		}
	}
	if changed {
		d.publishIneffective()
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

// publishIneffective shows the warnings, and stores the first maxReasons.
func (d *instance) publishIneffective() {
	x := &d.ineffective
	var shown []zonestore.Entry
	var keys []zonestore.Key
	names := slices.Sorted(maps.Keys(x.byZone))
	for _, name := range names {
		key := zonestore.Key{Zone: name, Subject: "file", Name: "steering", Kind: kindIneffective}
		shown, keys = append(shown, zonestore.Entry{Key: key, Value: x.byZone[name]}), append(keys, key)
	}
	x.shown.Store(&shown)
	if d.store == nil {
		return
	}
	keys = keys[:min(len(keys), maxReasons)]
	if err := d.store.ReplaceEntries(shown[:len(keys)], x.stored); err != nil {
		d.storeErrors.Add(1)
		d.log.Warn("cannot store steering warnings: geodns status may omit them after a restart", "event", "steering-warnings-store-failed", "error", err)
		return
	}
	x.stored = keys
}

// unsteered lists the served zones whose steering does not work as written.
func (d *instance) unsteered() []control.Unsteered {
	w, transferred := d.holder.Load(), d.sync.rules.Load().secondary
	var fromFiles []control.Unsteered
	if shown := d.ineffective.shown.Load(); shown != nil {
		for _, s := range *shown {
			if apex := []byte(apexOf(s.Zone)); w.Zones.Get(apex) != nil && !transferred(apex) {
				fromFiles = append(fromFiles, control.Unsteered{Zone: s.Zone, Reason: s.Value})
			}
		}
	}
	return d.totals.alarms.Unsteered(w, fromFiles, transferred)
}
