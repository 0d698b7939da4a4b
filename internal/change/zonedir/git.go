package zonedir

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"geodns/internal/base/osfile"
	"geodns/internal/change/gitdir"
)

// gitTree tracks the git work tree that contains the directory, if any. Git holds index.lock while
// it changes the work tree, then renames the lock to index. If there is no lock and the index does
// not change, all files read come from the same commit.
//
// A gitTree must not be modified while a scan's loaders are running.
type gitTree struct {
	dir     string // the directory that contains git's index; "" outside a work tree
	stale   stamp  // a lock that timed out, probably left by a crashed git
	scanned stamp  // git's index file as of the last fully scanned checkout
}

// gitState is a snapshot of git's lock and index.
type gitState struct{ lock, index stamp }

// precedes reports whether git last wrote its index before one of the files was written.
func (s gitState) precedes(files []stamp) bool {
	return s.index != stamp{} && slices.ContainsFunc(files, func(f stamp) bool { return f.mtime > s.index.mtime })
}

// find locates the work tree that contains path, which must be free of symbolic links.
func (g *gitTree) find(path string) { _, g.dir = gitdir.Find(path) }

func (g *gitTree) state() (s gitState) {
	if g.dir == "" {
		return s
	}
	if info, err := os.Lstat(filepath.Join(g.dir, "index.lock")); err == nil {
		s.lock = stampOf("index.lock", info)
	}
	if info, err := os.Lstat(filepath.Join(g.dir, "index")); err == nil {
		s.index = stampOf("index", info)
	}
	return s
}

// locked reports whether git holds a lock that is not stale.
func (g *gitTree) locked(s gitState) bool { return s.lock != stamp{} && s.lock != g.stale }

// gitPatience is how long a scan waits while git is making progress, as a multiple of Patience. On
// a busy machine, just reading the files can use up Patience.
const gitPatience = 4

// waitsForGit reports whether the scan still has time to wait for git.
func (s *scan) waitsForGit() bool {
	return time.Since(s.start) <= gitPatience*s.Patience && !s.ended.Load()
}

// Maximum waits for one git lock, as multiples of Patience. checkoutPatience applies while the
// directory keeps changing, and runningPatience while git is known to be running.
const (
	checkoutPatience = 12
	runningPatience  = 120
)

// running reports whether a process is known to have the lock open, as git does during a checkout.
func (g *gitTree) running() bool {
	f, err := os.OpenFile(filepath.Join(g.dir, "index.lock"), OpenFlags, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	open, _ := osfile.Writing(f)
	return open
}

// awaitGit waits for git to finish and returns the last observed state. If git shows no sign of
// activity for Patience, the lock is considered stale and ignored from then on.
func (s *scan) awaitGit() gitState {
	var last gitState
	var dir stamp
	var since, progress time.Time
	for ; ; time.Sleep(retryEvery) {
		now := s.git.state()
		if !s.git.locked(now) {
			return now
		}
		if st := stampWithin(s.root, "."); st != dir || now != last {
			dir, progress = st, time.Now()
		}
		// Git finishes by writing the new index into the lock file, so a modified lock file is
		// still the same lock.
		another := now.lock.inode != last.lock.inode || now.index != last.index || since.IsZero()
		last = now
		switch {
		case s.ended.Load(), another && !since.IsZero() && !s.waitsForGit():
			return now
		case another:
			since = time.Now()
		case time.Since(progress) > s.Patience, time.Since(since) > checkoutPatience*s.Patience:
			if time.Since(since) < runningPatience*s.Patience && s.git.running() {
				progress = time.Now()
				continue
			}
			s.git.stale = now.lock
			return now
		}
	}
}

// coverCheckout extends the scan to all files if a git checkout may have changed more than the
// requested ones.
func (s *scan) coverCheckout(now gitState) {
	s.listed = now
	if s.o.extends() && now.index != s.git.scanned && now.index != s.o.index {
		s.names = nil
	}
}

// staleLock returns the path of the stale lock if it still exists, or "".
func (g *gitTree) staleLock() string {
	if g.stale == (stamp{}) || g.state().lock != g.stale {
		return ""
	}
	return filepath.Join(g.dir, "index.lock")
}
