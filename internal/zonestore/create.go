package zonestore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// createBeside creates the file store+suffix, which must not exist. Root gives it to the owner of
// the store, or else of the directory, so that running the server by hand does not lock the service
// out. That user may plant links, so the file and its owner come from the same open directory.
func createBeside(store, suffix string, flag int) (*os.File, error) {
	dir, err := os.OpenRoot(filepath.Dir(store))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	f, err := dir.OpenFile(filepath.Base(store)+suffix, flag|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil || os.Geteuid() != 0 {
		return f, err
	}
	for _, name := range []string{filepath.Base(store), "."} {
		if info, err := dir.Stat(name); err == nil {
			owner := info.Sys().(*syscall.Stat_t)
			_ = f.Chown(int(owner.Uid), int(owner.Gid)) // the file is usable even if this fails
			break
		}
	}
	return f, nil
}

// createDraft creates and locks the file that will replace a store. It returns errReopen if another
// process was faster.
func createDraft(store string, wait time.Duration) (*os.File, error) {
	// A leftover is never reused, because it may be a link to another file.
	old, err := openLocked(store+".new", os.O_RDWR|syscall.O_NOFOLLOW, wait)
	if err == nil {
		err = errors.Join(os.Remove(old.Name()), old.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f, err := createBeside(store, ".new", os.O_RDWR)
	if errors.Is(err, fs.ErrExist) {
		err = errReopen
	}
	if err != nil {
		return nil, err
	}
	return lockOrClose(f, syscall.LOCK_EX, wait)
}
