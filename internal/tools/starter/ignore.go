package starter

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/atomicfile"
)

// Ignore adds the patterns of keys and state that .gitignore lacks. Only a fleet gets a new file.
func (s *Setup) Ignore() error {
	_, err := s.ignore()
	return err
}

// ignore is Ignore, and also returns a function that undoes it.
func (s *Setup) ignore() (restore func() error, err error) {
	restore = func() error { return nil }
	path := filepath.Join(s.Dir, ".gitignore")
	patterns := []string{"*.key", "*.private", "*.secret", "key.pem", "etcd.pem"} // each server has its own etcd.pem
	if s.Git {
		patterns = append(patterns, "!*.age") // a global pattern such as *.secret* would hide sealed files
	} else if !s.System {
		patterns = append(patterns, "/state/", "/control.sock")
	}
	var old []byte
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && len(s.Servers) == 0:
		return restore, nil
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err == nil && info.Mode().IsRegular():
		old, err = os.ReadFile(path)
	default: // git does not follow a link here
		err = cmp.Or(err, errors.New("not a regular file"))
	}
	lines := strings.Split(strings.ReplaceAll(string(old), "\r\n", "\n"), "\n")
	patterns = slices.DeleteFunc(patterns, func(p string) bool { return slices.Contains(lines, p) })
	if err == nil && len(patterns) > 0 {
		// The last match wins, so the user's exceptions stay below.
		err = atomicfile.Replace(path, info, atomicfile.Bytes(append([]byte(strings.Join(patterns, "\n")+"\n"), old...)))
		restore = func() error {
			if info == nil {
				return os.Remove(path)
			}
			return atomicfile.Replace(path, info, atomicfile.Bytes(old))
		}
	}
	if err != nil && s.Git {
		return nil, fmt.Errorf("cannot update %s: %w; nothing was written, because git would not ignore fleet.key", path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot update %s: %w; keep these out of git yourself: %s", path, err, strings.Join(patterns, " "))
	}
	return restore, nil
}
