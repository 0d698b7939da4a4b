package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"geodns/internal/base/osfile"
)

// checkStore reports an unusable store path. The default path is exempt: if it is unusable, the
// server warns and uses a temporary store in memory.
func (r *reader) checkStore(file string) {
	if _, given := r.places["store"]; !given || file == "" || r.failed["store"] || skips(r, "store", file) {
		return
	}
	info, err := os.Stat(file)
	switch {
	case err == nil && !info.Mode().IsRegular():
		r.failKey("store", "%s: not a regular file; specify the database file, or leave the setting empty (\"\") to disable the store",
			file)
	case err == nil, errors.Is(err, fs.ErrPermission):
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		r.checkCreatable(filepath.Dir(file))
	default:
		r.failKey("store", "%s: %v", file, fileError(err, ""))
	}
}

// checkCreatable reports a directory that does not exist and cannot be created.
func (r *reader) checkCreatable(dir string) {
	for at := dir; ; at = filepath.Dir(at) {
		info, err := os.Stat(at)
		switch {
		case err == nil && !info.IsDir():
			r.failKey("store", "%s: not a directory; choose another path for the database", at)
		case err == nil && at != dir:
			if err := osfile.Writable(at); err != nil {
				r.failKey("store",
					"%s: directory does not exist and cannot be created in %s (%v); create it, or choose another path for the database",
					dir, at, err)
			}
		// A permission error suggests that the server will run as a different user.
		case err != nil && !errors.Is(err, fs.ErrPermission) && at != filepath.Dir(at):
			continue
		}
		return
	}
}
