package starter

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"geodns/internal/tools/gitsecrets"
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
		patterns = append(patterns, gitsecrets.CopyPatterns()...)
		patterns = append(patterns, "!*.age") // a global pattern such as *.secret* would hide sealed files
	} else if !s.System {
		patterns = append(patterns, "/state/", "/control.sock")
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && len(s.Servers) == 0 {
		return restore, nil
	}
	restore, err = gitsecrets.AddPatterns(path, patterns)
	if err != nil && s.Git {
		return nil, fmt.Errorf("cannot update %s: %w; nothing was written, because git would not ignore fleet.key", path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot update %s: %w; keep these out of git yourself: %s", path, err, strings.Join(patterns, " "))
	}
	return restore, nil
}
