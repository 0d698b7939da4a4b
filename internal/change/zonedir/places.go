package zonedir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/osfile"
)

// places maps resolved paths to the zone files that depend on them. Scans write it and the Watcher
// reads it.
type places struct {
	mu    sync.Mutex
	root  string   // the zones directory, with symbolic links resolved
	links []string // symbolic links followed to reach root

	// uses maps a path to the zone files that depend on it. The path is an included file, or a
	// symbolic link followed to reach an included file or a zone file.
	uses map[string][]string
	deps map[string][]string // the paths that each zone file depends on
	dirs map[string]int      // how many tracked paths each directory contains

	names   Layout
	folders map[string]string // names of the subfolders in which a zone file may appear, by real path

	took      time.Duration // duration of the last scan
	rescanned due.Signal    // wakes the Watcher after each scan
}

// real returns the zones directory with symbolic links resolved.
func (p *places) real() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.root
}

// setRoot resolves the symbolic links in the zones directory's path and records the result.
func (p *places) setRoot(path string) {
	abs, err := filepath.Abs(path)
	if err != nil {
		abs = path
	}
	links, root := hops("/", strings.TrimPrefix(abs, "/"))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.links, p.root = links, root
}

// setFolders records the subfolders to watch, given by their paths from the zones directory.
func (p *places) setFolders(names []string) {
	root := p.real()
	folders := map[string]string{}
	for _, name := range names {
		_, end := hops(root, name)
		folders[end] = name
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.folders = folders
}

// set records the paths that a zone file depends on.
func (p *places) set(name string, deps []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.deps[name]
	if slices.Equal(old, deps) {
		return
	}
	for _, at := range old {
		p.drop(at, name)
	}
	if p.deps == nil {
		p.deps = map[string][]string{}
		p.uses = map[string][]string{}
		p.dirs = map[string]int{}
	}
	for _, at := range deps {
		if len(p.uses[at]) == 0 {
			p.dirs[filepath.Dir(at)]++
		}
		p.uses[at] = append(p.uses[at], name)
	}
	p.deps[name] = deps
	if deps == nil {
		delete(p.deps, name)
	}
}

func (p *places) drop(at, name string) {
	if i := slices.Index(p.uses[at], name); i >= 0 {
		p.uses[at] = slices.Delete(p.uses[at], i, i+1)
	}
	if len(p.uses[at]) > 0 {
		return
	}
	delete(p.uses, at)
	dir := filepath.Dir(at)
	if p.dirs[dir]--; p.dirs[dir] == 0 {
		delete(p.dirs, dir)
	}
}

// Reads reports whether the last scan depended on a file or directory. path must be absolute and free of
// symbolic links. Reads is safe for concurrent use.
func (d *Dir) Reads(path string) bool {
	p := &d.places
	p.mu.Lock()
	root := p.root
	tracked := len(p.uses[path]) > 0 || p.dirs[path] > 0 || p.folders[path] != ""
	p.mu.Unlock()
	if tracked || path == root {
		return true
	}
	name, err := filepath.Rel(root, path)
	d.states.mu.RLock()
	defer d.states.mu.RUnlock()
	return err == nil && d.states.byFile[name] != nil
}

// scanned notifies the Watcher that paths may have changed.
func (p *places) scanned(took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.took = took
	p.rescanned.Wake()
}

func (p *places) lastTook() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.took
}

// affected returns the zone files that depend on path. The second result is true if a change to
// path could affect every file.
func (p *places) affected(path string) (names []string, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if path == p.root || slices.Contains(p.links, path) || p.dirs[path] > 0 || p.folders[path] != "" {
		return nil, true
	}
	names = slices.Clone(p.uses[path])
	dir := filepath.Dir(path)
	name := filepath.Join(p.folders[dir], filepath.Base(path))
	inside := dir == p.root || p.folders[dir] != ""
	if inside && p.names.mayBeZone(name) && !slices.Contains(names, name) {
		if info, err := os.Lstat(path); p.names.Detect && err == nil && !info.Mode().IsRegular() {
			return nil, true
		}
		names = append(names, name)
	}
	if names != nil || (!inside && p.dirs[dir] == 0) {
		return names, false
	}
	// An untracked link or directory may provide a file that previously could not be opened.
	// Untracked regular files are assumed to be temporary.
	info, err := os.Lstat(path)
	return nil, err == nil && !info.Mode().IsRegular()
}

// watched lists the existing directories in which a change can affect zones.
func (p *places) watched() (dirs []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	dirs = append(dirs, nearest(p.root), nearest(filepath.Dir(p.root)))
	for _, l := range p.links {
		dirs = append(dirs, nearest(filepath.Dir(l)))
	}
	for dir := range p.dirs {
		dirs = append(dirs, nearest(dir))
	}
	for dir := range p.folders {
		dirs = append(dirs, nearest(dir))
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// nearest returns dir if it exists, or else its closest existing ancestor.
func nearest(dir string) string {
	for dir != filepath.Dir(dir) && !osfile.IsDir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// maxHops is how many symbolic links Linux follows (path_resolution(7)).
const maxHops = 40

// hops resolves path relative to from, which must be free of symbolic links. It returns the links
// followed and the final path. Missing components are kept as written.
func hops(from, path string) (links []string, end string) {
	end = from
	for rest := path; rest != ""; {
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		at := filepath.Join(end, part)
		to, err := os.Readlink(at)
		if err != nil || len(links) == maxHops {
			end = at
			continue
		}
		links = append(links, at)
		if filepath.IsAbs(to) {
			end = "/"
		}
		rest = to + "/" + rest
	}
	return links, end
}

// depsOf returns the sorted paths that a zone file in root depends on, through symbolic links or
// $INCLUDE. The paths in includes are relative to root.
func depsOf(root, name string, includes []string) (deps []string) {
	if links, end := hops(root, name); len(links) > 0 {
		deps = append(append(deps, links...), end)
	}
	for _, inc := range includes {
		links, end := hops(root, inc)
		deps = append(append(deps, links...), end)
	}
	slices.Sort(deps)
	return slices.Compact(deps)
}
