//go:build linux

package pull

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"geodns/internal/base/osfile"
)

// A scratch directory is the TMPDIR of one pull of a Loop. A pull that is killed cannot remove its copy of a commit,
// so the loop removes the whole directory.
//
// Invariant: a scratch directory is locked from before its first file is written until its pull has ended.
const scratchPrefix = "geodns-pull-tmp-"

// newScratch creates and locks a scratch directory.
func newScratch() (*os.File, error) {
	path, err := os.MkdirTemp("", scratchPrefix)
	if err != nil {
		return nil, err
	}
	dir, err := os.Open(path)
	if err != nil {
		_ = os.Remove(path)
		return nil, err
	}
	// The checks may run as the server's user. The copies inside have their own, stricter modes.
	if err := cmp.Or(dir.Chmod(0o755), syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)); err != nil {
		removeScratch(dir)
		return nil, err
	}
	return dir, nil
}

func removeScratch(dir *os.File) {
	_ = os.RemoveAll(dir.Name()) // removeAbandoned tries again
	_ = dir.Close()
}

// removeAbandoned removes the scratch directories of loops that were killed.
func removeAbandoned() {
	entries, _ := os.ReadDir(os.TempDir())
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), scratchPrefix) {
			continue
		}
		dir, err := os.OpenFile(filepath.Join(os.TempDir(), entry.Name()), os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
		if err != nil {
			continue
		}
		if isAbandoned(dir) {
			_ = os.RemoveAll(dir.Name())
		}
		_ = dir.Close()
	}
}

// isAbandoned reports whether a scratch directory belongs to this user and to no running pull. It may lock the directory.
func isAbandoned(dir *os.File) bool {
	info, err := dir.Stat()
	if err != nil {
		return false
	}
	if uid, _, _ := osfile.Owner(info); uid != os.Geteuid() {
		return false
	}
	if inUse := osfile.TryLock(dir, false) != nil; inUse {
		return false
	}
	names, _ := dir.Readdirnames(1)
	return len(names) > 0 // another loop may be about to lock an empty directory
}

// lastingTempDir returns the directory for temporary files that a message should name. A scratch directory is gone
// when the message is read, and its random name would make every failure look new.
func lastingTempDir() string {
	dir := os.TempDir()
	if strings.HasPrefix(filepath.Base(dir), scratchPrefix) {
		return filepath.Dir(dir)
	}
	return dir
}
