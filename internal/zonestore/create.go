package zonestore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"geodns/internal/base/osfile"
)

// openFile opens an existing regular file. Root does not follow a link in a directory that others can
// write to, because it may lead to a file that they must not read or change.
func openFile(path string, flag int) (*os.File, error) {
	// Check the file type first, because opening a device or pipe can block or have side effects.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file; set \"store\" to another path in geodns.yaml", filepath.Base(path))
	}
	if os.Geteuid() == 0 && !rootOnly(filepath.Dir(path)) {
		flag |= osfile.NoFollow
	}
	f, err := os.OpenFile(path, flag, fileMode)
	if errors.Is(err, syscall.ELOOP) {
		err = fmt.Errorf("refusing to follow the symbolic link %s; remove it, or set \"store\" to the real path", path)
	}
	return f, err
}

// rootOnly reports whether only root can write to a directory.
func rootOnly(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	uid, _, known := osfile.Owner(info)
	return known && uid == 0 && info.Mode()&0o022 == 0
}

// createBeside creates the file store+suffix, which must not exist. When run as root, it sets the
// owner to that of the store, or else of the directory, so that the service is not locked out. That
// user may plant links, so the file and its owner come from the same open directory.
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
			uid, gid, _ := osfile.Owner(info)
			_ = f.Chown(uid, gid) // the file is usable even if this fails
			break
		}
	}
	return f, nil
}

// createDraft creates and locks the file that will replace a store. It returns errReopen if another
// process was faster.
func createDraft(store string, wait time.Duration) (*os.File, error) {
	// A leftover is never reused, because it may be a link to another file.
	if left, err := os.Lstat(store + ".new"); err == nil {
		// Neither a symbolic link nor a hard link to the open store can be locked.
		if db, _ := os.Stat(store); !left.Mode().IsRegular() || os.SameFile(left, db) {
			_ = os.Remove(store + ".new")
		}
	}
	old, err := openLocked(store+".new", os.O_RDWR|osfile.NoFollow, wait)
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
	return lockOrClose(f, false, wait)
}
