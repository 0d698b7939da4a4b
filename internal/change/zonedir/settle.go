package zonedir

import (
	"cmp"
	"path/filepath"
	"slices"

	"geodns/internal/dns/wire"
)

// reconciler is the phase of a scan that assigns zones to the files just read.
type reconciler struct {
	*scan
	freed map[wire.Domain]string // the file that each detached zone belonged to, by apex
	held  map[string]file        // state of each file before its zone was detached
}

// settle compares the files just judged with their previous state and returns the results to report.
// Each zone belongs to one file. If that file is refused, the zone keeps its last good version.
func (t *reconciler) settle(readings []reading) (results []Result) {
	order := make([]*reading, 0, len(readings))
	for i := range readings {
		r := &readings[i]
		if r.absent {
			t.forget(r.Name)
			continue
		}
		t.validate(r)
		order = append(order, r)
	}
	// A zone's current file comes first, then files with a valid version.
	slices.SortStableFunc(order, func(a, b *reading) int { return cmp.Compare(t.rank(a), t.rank(b)) })
	for _, r := range order {
		if t.take(r) {
			results = append(results, r.Result)
		}
	}
	return results
}

// gone returns a result for each zone that no file defines any more.
func (t *reconciler) gone() (results []Result) {
	for apex, name := range t.freed {
		if _, again := t.owners[apex]; !again {
			results = append(results, Result{File: filepath.Join(t.path, name), Name: name, Apex: apex, Gone: true})
		}
	}
	return results
}

// rank returns a file's precedence among files that define the same zone; lower wins. The file
// named after the zone is preferred, so that write access to another file is not enough to hijack
// the zone.
func (s *scan) rank(r *reading) int {
	f := s.files[r.Name]
	rank := 3
	switch mine := f.apex != "" && f.apex == r.Apex; {
	case mine && (f.loaded || r.Zone != nil):
		rank = 0
	case r.Zone != nil:
		rank = 1
	case mine:
		return 2
	}
	if f.nameDiffers {
		rank += 2
	}
	return rank
}

// release detaches a zone from its file.
func (t *reconciler) release(name string) {
	f := t.files[name]
	t.held[name] = *f
	t.freed[f.apex] = name
	delete(t.owners, f.apex)
	f.apex = ""
	f.loaded = false
	f.records = 0
}

// forget discards the state of a deleted file.
func (t *reconciler) forget(name string) {
	f := t.files[name]
	if f == nil {
		return
	}
	if f.apex != "" {
		t.release(name)
	}
	delete(t.files, name)
	delete(t.waiting, name)
	t.places.set(name, nil)
	t.states.remove(name)
}

// file returns the state of a file, which it adds if the file is new.
func (t *reconciler) file(name string) *file {
	if t.files[name] == nil {
		t.files[name] = &file{}
	}
	return t.files[name]
}

// validate records whether a version is accepted, ignoring conflicts with other files.
func (t *reconciler) validate(r *reading) {
	name := r.Name
	f := t.file(name)
	f.waits = r.Zone == nil && r.Needs != nil
	f.stamps = r.stamps
	f.unfinished = r.unfinished != ""
	f.nameDiffers = !t.places.named().Implies(name, []byte(r.Apex))
	t.places.set(name, r.deps)
	if r.Zone == nil && f.loaded {
		r.Apex, r.Kept = f.apex, true
		if t.NeedsNoFile != nil && t.NeedsNoFile(f.apex) {
			f.records = 0 // the file's last version is no longer served
		}
	}
	if f.apex != "" && f.apex != r.Apex {
		t.release(name)
	}
}

// take assigns a zone to the file that defines it. It returns false if the outcome need not be
// reported again.
func (t *reconciler) take(r *reading) bool {
	name := r.Name
	f := t.files[name]
	now := readResult{sum: r.sum, what: good}
	delete(t.waiting, name)
	switch other, owned := t.owners[r.Apex]; {
	case r.Apex == "":
		now.what = broken
	case owned && other != name && !t.takeOver(other, r):
		now.what, now.conflict = taken, other
		t.waiting[name] = r.Apex
		t.refuse(f, r, other)
	case r.Shrunk:
		now.what = shrunk
	case r.Zone == nil && r.Risk != nil:
		now.what, now.harm = risky, r.Risk.Harm
	case r.Zone == nil:
		now.what = broken
	}
	now.partial = now.what.isRefusal() && r.isWaiting()
	if r.Apex != "" {
		t.owners[r.Apex] = name
		f.apex = r.Apex
	}
	if f.reported == now && !t.o.All && !t.o.Again[name] {
		return false
	}
	f.reported = now
	if r.Zone != nil {
		f.loaded = true
		f.records = r.Stats.Records
		f.names = r.Zone.Names()
		f.included = r.Stats.Included
		f.measured = true
	}
	t.states.note(name, &r.Result)
	return true
}

// takeOver detaches a zone from its current file if the file read in r takes precedence, and reports
// whether it did. A file takes precedence if it is the only one with a valid version, or the only
// one named after the zone.
func (t *reconciler) takeOver(owner string, r *reading) bool {
	if r.Zone == nil {
		return false
	}
	f := t.files[owner]
	betterNamed := f.nameDiffers && !t.files[r.Name].nameDiffers
	if f.loaded && !betterNamed {
		return false
	}
	t.release(owner)
	f.stamps = nil // The next scan reports the conflict.
	return true
}

// refuse rejects a file whose zone is already defined by another file. As with a broken file, any
// zone that it previously defined is still served.
func (t *reconciler) refuse(f *file, r *reading, other string) {
	r.problem("zone-twice",
		"zone "+r.Apex.String()+" is already defined by "+filepath.Join(t.path, other),
		"remove one of the two files")
	r.Zone, r.Apex = nil, ""
	r.Shrunk, r.Kept = false, false
	r.Held = false
	had, ok := t.held[r.Name]
	if _, gone := t.owners[had.apex]; !ok || gone || !had.loaded {
		return
	}
	r.Apex, r.Kept = had.apex, true
	f.loaded, f.records = had.loaded, had.records
}

// freed returns the files that were rejected as duplicates and no longer conflict with another
// file, except those already read in this pass.
func (s *scan) freed() (names []string) {
	for name := range s.waiting {
		if s.free(name) && !s.done[name] {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
