package zonedir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/garbage"
	"geodns/internal/base/lowpriority"
)

// retryEvery is how often a scan checks whether a writer has finished.
const retryEvery = 2 * time.Millisecond

// maxIdleTime limits how long a large read runs at idle CPU priority.
const maxIdleTime = 5 * time.Second

// scan is one pass over the directory.
type scan struct {
	*Dir
	o        ScanOptions
	root     *os.Root
	start    time.Time
	deadline time.Time // when to stop waiting for writers
	quiet    time.Duration
	serving  bool            // zones from an earlier scan are being served
	names    map[string]bool // o.Names as a set; nil for all files
	released map[string]bool // the files that only o.Waiting lists
	done     map[string]bool // files that were read in this pass
	gitBusy  bool            // git was busy while the files were listed
	listed   gitState        // git's state when the files were listed
}

// begin opens the directory and starts a scan.
func (d *Dir) begin(o ScanOptions) (*scan, error) {
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the zones directory: %w", err)
	}
	now := time.Now()
	s := &scan{Dir: d, o: o, root: root, start: now, deadline: now.Add(d.Patience), done: map[string]bool{}}
	if d.scanned {
		s.serving = true
		s.quiet = d.Quiet
	}
	if o.Names != nil {
		s.names = make(map[string]bool, len(o.Names))
		for _, name := range o.Names {
			// A zone may be kept although the configuration no longer names its file.
			if d.places.named().mayBeZone(name) || (o.Force && d.files[name] != nil) {
				s.names[name] = true
			}
		}
		s.released = map[string]bool{}
		for _, name := range o.Waiting {
			s.released[name] = !s.names[name]
			s.names[name] = true
		}
	}
	d.places.setRoot(d.path)
	d.git.find(d.places.real())
	return s, nil
}

// forces reports whether the scan accepts a file's change, or its absence, without a guard.
func (s *scan) forces(name string) bool { return s.o.Force && !s.released[name] }

// readChanged lists the files and reads those that changed. If git modifies the work tree
// meanwhile, the affected files are read again, so that all results come from one commit.
func (s *scan) readChanged() (there []string, readings []reading, err error) {
	// Expect may have been called since Preload.
	readings = slices.DeleteFunc(s.preloaded, func(r reading) bool {
		f := s.files[r.Name]
		unexpectedZone := f != nil && f.apex != r.Apex
		return r.Zone == nil || unexpectedZone || r.unfinished != ""
	})
	s.preloaded = nil
	for again := false; ; again = true {
		if there, err = s.list(); err != nil {
			return nil, nil, err
		}
		readings = slices.DeleteFunc(readings, func(r reading) bool { return !s.unchanged(r.stamps) || !s.Finder.isZone(r.Name) })
		clear(s.done)
		for i := range readings {
			s.done[readings[i].Name] = true
		}
		kept := readings
		readings = append(s.read(s.todo(there)), kept...)
		if len(kept) > 0 {
			slices.SortFunc(readings, func(a, b reading) int { return strings.Compare(a.File, b.File) })
		}
		if s.git.state() == s.listed || (again && !s.waitsForGit()) {
			return there, readings, nil
		}
	}
}

// listBetweenCheckouts lists the files while git is idle, because git replaces a file by deleting
// it first. If git stays busy, missing files are left to a later scan.
func (s *scan) listBetweenCheckouts() ([]string, error) {
	for {
		before := s.awaitGit()
		s.coverCheckout(before)
		names, err := s.listOnce()
		if err != nil || (!s.git.locked(before) && s.git.state() == before) {
			return names, err
		}
		if !s.waitsForGit() {
			s.gitBusy = true
			return names, nil
		}
	}
}

func (s *scan) listOnce() (names []string, err error) {
	if s.names != nil && s.o.extends() && !s.Finder.current(s.names) {
		s.names = nil // a change to one file can decide whether others are zone files
	}
	if s.names != nil {
		for name := range s.names {
			if info, err := os.Lstat(filepath.Join(s.path, name)); err == nil && !info.IsDir() && s.Finder.isZone(name) {
				names = append(names, name)
			} else if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
				return nil, fmt.Errorf("cannot read the zones directory: %w", err)
			}
		}
		slices.Sort(names)
		return names, nil
	}
	return s.Finder.files(s.files)
}

// list returns the existing zone files that the scan covers, sorted. It lists them again if some have only
// just disappeared, because many programs delete a file before writing its replacement.
func (s *scan) list() ([]string, error) {
	names, err := s.listBetweenCheckouts()
	if err != nil {
		return nil, err
	}
	var wait time.Duration
	for _, name := range s.missingFiles(names) {
		if info, err := os.Stat(nearest(filepath.Dir(filepath.Join(s.path, name)))); err == nil {
			dir := stampOf("", info)
			wait = max(wait, s.quiet-dir.age(time.Now()))
		}
	}
	if wait == 0 {
		return names, nil
	}
	time.Sleep(wait)
	return s.listBetweenCheckouts()
}

// missingFiles returns the known files that are missing from the listing.
func (s *scan) missingFiles(there []string) (names []string) {
	if s.gitBusy {
		return nil
	}
	covered := maps.Keys(s.files)
	if s.names != nil {
		covered = maps.Keys(s.names)
	}
	for name := range covered {
		if _, found := slices.BinarySearch(there, name); !found && s.files[name] != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *scan) todo(there []string) (names []string) {
	for _, name := range there {
		if !s.done[name] && s.needsRead(name) {
			names = append(names, name)
		}
	}
	return names
}

// needsRead reports whether a file has changed, or may now be judged differently.
func (s *scan) needsRead(name string) bool {
	f := s.files[name]
	switch {
	case s.o.All, s.o.Again[name], f == nil:
		return true
	case f.reported.what == risky, f.waits:
		return true
	case f.reported.what == shrunk && (s.o.Force || f.policy != s.policy()):
		return true // the shrink limit is overridden or has changed
	case f.reported.what == broken && s.size != s.MaxSize:
		return true // the size limit has changed
	}
	return s.free(name) || s.changed(f)
}

// free reports whether a file that was rejected as a duplicate no longer conflicts with another
// file.
func (s *scan) free(name string) bool {
	apex, waits := s.waiting[name]
	_, owned := s.owners[apex]
	return waits && !owned
}

// changed reports whether a file must be read again. A refused file is retried while its timestamps
// are too recent to rule out another write.
func (s *scan) changed(f *file) bool {
	if f.reported.what != good && slices.ContainsFunc(f.stamps, func(st stamp) bool { return st.young }) {
		return true
	}
	return !s.unchanged(f.stamps)
}

// unchanged reports whether a file and its includes are unmodified since they were read. If the
// timestamps are inconclusive, it compares content hashes, which is far cheaper than parsing, and
// updates the stamps.
func (s *scan) unchanged(stamps []stamp) bool {
	now := time.Now()
	if len(stamps) == 0 || !s.steady(stamps) {
		return false
	}
	for i, st := range stamps {
		if st.young && !s.sameContent(st, i > 0) {
			return false
		}
		stamps[i].young = st.young && st.readAt(now).young
	}
	return true
}

// sameContent reports whether a file's content still matches the hash recorded in st.
func (s *scan) sameContent(st stamp, included bool) bool {
	open, name := os.OpenFile, filepath.Join(s.path, st.name)
	if included {
		open, name = s.root.OpenFile, st.name
	}
	f, err := open(name, OpenFlags, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	if _, err := Regular(f); err != nil {
		return false
	}
	hash := xxhash.New()
	_, err = io.CopyN(hash, f, st.size)
	return err == nil && hash.Sum64() == st.sum
}

// steady reports whether the files' metadata still matches stamps. stamps[0] describes the zone
// file, which may be a symbolic link to any path; the rest describe its includes.
func (s *scan) steady(stamps []stamp) bool {
	for i, old := range stamps {
		var now stamp
		if i == 0 {
			info, err := os.Stat(filepath.Join(s.path, old.name))
			if err != nil {
				return false
			}
			now = stampOf(old.name, info)
		} else {
			now = stampWithin(s.root, old.name)
		}
		if !now.same(old) {
			return false
		}
	}
	return true
}

// read loads the named files in parallel. Files that are being written are retried in a second
// pass, which waits for the writers.
func (s *scan) read(names []string) []reading {
	readings := make([]reading, len(names))
	yield := s.serving && s.takesLong(names)
	s.each(len(names), yield, func(l *loader, i int) { readings[i] = l.load(names[i], time.Time{}) })
	var busy []int
	for i := range readings {
		s.done[names[i]] = true
		if readings[i].busy {
			busy = append(busy, i)
		}
	}
	if len(busy) > 0 {
		s.awaitGit()
		s.each(len(busy), yield, func(l *loader, i int) { readings[busy[i]] = l.load(names[busy[i]], s.deadline) })
	}
	return readings
}

// each calls f for every i in [0, n), in parallel. If yield is set, the workers run at low
// priority.
func (s *scan) each(n int, yield bool, f func(l *loader, i int)) {
	next := make(chan int)
	work := func() {
		l := newLoader(s)
		for i := range next {
			f(l, i)
		}
	}
	if yield && n > 0 {
		defer garbage.Hold()()
	}
	var wg sync.WaitGroup
	for range min(runtime.NumCPU(), n) {
		if yield {
			wg.Go(func() { lowpriority.Run(maxIdleTime, work) })
		} else {
			wg.Go(work)
		}
	}
	for i := range n {
		next <- i
	}
	close(next)
	wg.Wait()
}
