package offline

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/changeguard"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// This file loads a version beside an older one, and compiles only the zones that the differences can affect.

// Unaffected lists the zones of an older version that no difference from a newer one can affect. The zero value has none.
type Unaffected struct {
	old   *Files
	zones map[wire.Domain]bool
}

// UnaffectedSince returns the zones that f has taken from old. There are none unless old was its Source.Like.
func (f *Files) UnaffectedSince(old *Files) Unaffected {
	if f.unaffected.old != old {
		return Unaffected{}
	}
	return f.unaffected
}

// Has reports whether a zone is unaffected.
func (u Unaffected) Has(apex wire.Domain) bool { return u.zones[apex] }

// Len returns the number of unaffected zones.
func (u Unaffected) Len() int { return len(u.zones) }

// Serve puts the unaffected zones into a Snapshot, as they were compiled for the older version.
func (u Unaffected) Serve(k *conditions.SnapshotKeeper) {
	var c snapshot.Change
	for apex := range u.zones {
		was := u.old.Snapshot().Zones.Named(apex)
		s := snapshot.Serve(was.Zone)
		if program := was.Program(); program != nil {
			s = snapshot.Steered(program)
		}
		s.Access = was.Access
		c.Put = append(c.Put, s)
	}
	k.Serve(c)
}

// loadChanges is like loadAll, but takes the unaffected zones from old. It gives up if a file of either version has an
// error, because the zones that need a broken one fare differently beside a served version of it.
func (f *Files) loadChanges(old *Files) (ok bool) {
	if !f.readsLike(old) || !old.servesAll() {
		return false
	}
	dir := newDir(f.config)
	results, changed, ok := f.readChanges(dir, old)
	if !ok {
		return false
	}
	var unchanged []*zone.Zone
	for i := range results {
		if r := &results[i]; !changed[r.Apex] {
			unchanged = append(unchanged, r.Zone)
		}
	}
	affected := changeguard.FindAffected(slices.Collect(maps.Keys(changed)), unchanged)
	u := Unaffected{old, map[wire.Domain]bool{}}
	var list []*zonedir.Result
	for i := range results {
		if r := &results[i]; affected[r.Apex] {
			list = append(list, r)
		} else {
			u.zones[r.Apex] = true
		}
	}
	keeper, p := f.newPublisher()
	u.Serve(keeper)
	zonedir.Check(p, list, publish.Rest{})
	if slices.ContainsFunc(list, (*zonedir.Result).Broken) {
		return false
	}
	p.Publish(lists.Map(list, (*zonedir.Result).Change))
	f.Results = results
	f.finder = dir.Finder
	f.unaffected = u
	return true
}

// readsLike reports whether the settings that concern all zones are the same as in old.
func (f *Files) readsLike(old *Files) bool {
	return f.rankings == old.rankings && f.config.DetectZones == old.config.DetectZones && f.MaxSize() == old.MaxSize()
}

// servesAll reports whether every file has given a zone that is served.
func (f *Files) servesAll() bool {
	return !slices.ContainsFunc(f.Results, func(r zonedir.Result) bool {
		s := f.Snapshot().Zones.Named(r.Apex)
		return r.Zone == nil || s == nil || s.Zone == nil
	})
}

// readChanges returns a result for each file, of which it parses only those that may differ from old's. The others
// have no findings. changed has the zones that are added or removed, or have other files or settings.
func (f *Files) readChanges(dir *zonedir.Dir, old *Files) (results []zonedir.Result, changed map[wire.Domain]bool, ok bool) {
	names, err := dir.Finder.Files()
	if err != nil {
		return nil, nil, false
	}
	former := map[string]*zonedir.Result{}
	changed = map[wire.Domain]bool{}
	for i := range old.Results {
		r := &old.Results[i]
		former[r.Name] = r
		changed[r.Apex] = true // until its file turns out the same
	}
	origins, formerOrigins := f.config.FileNames(), old.config.FileNames()
	toParse := []string{} // nil would stand for all files
	for _, name := range names {
		was, path := former[name], filepath.Join(f.Dir(), name)
		if was == nil || origins[name] != formerOrigins[name] || !was.HasCopyAt(path) {
			toParse = append(toParse, name)
			continue
		}
		results = append(results, zonedir.Result{
			File: path, Name: name, Apex: was.Apex, Zone: was.Zone, Places: was.Places, Source: was.Source, Stats: was.Stats,
		})
	}
	parsed, err := dir.Scan(zonedir.ScanOptions{All: true, Names: toParse})
	if results = append(results, parsed...); err != nil || len(results) != len(names) {
		return nil, nil, false
	}
	slices.SortFunc(results, func(a, b zonedir.Result) int { return strings.Compare(a.File, b.File) })
	defined := map[wire.Domain]bool{}
	for i := range results {
		r := &results[i]
		if r.Zone == nil || defined[r.Apex] {
			return nil, nil, false
		}
		defined[r.Apex] = true
		was := former[r.Name]
		sameFile := was != nil && (was.Zone == r.Zone || zonedir.SameInput(was, old.Dir(), r, f.Dir()))
		if changed[r.Apex] = true; sameFile && (fileRules{f.config}).agree(fileRules{old.config}, r.Apex) {
			delete(changed, r.Apex)
		}
	}
	return results, changed, true
}
