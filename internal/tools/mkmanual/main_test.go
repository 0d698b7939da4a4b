package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// People try their own zones and keys in zones/, and the copy is readable by all.
func TestPrivateFilesStayBehind(t *testing.T) {
	t.Chdir(t.TempDir())
	files := []struct {
		name   string
		mode   fs.FileMode
		copied bool
	}{
		{"README.md", 0o644, true},
		{"zones/sample.zone", 0o644, true},
		{"zones/mine.zone", 0o600, false},
		{"zones/acme.key", 0o644, false},
		{"zones/.sample.zone.swp", 0o644, false},
	}
	for _, f := range files {
		if err := errors.Join(os.MkdirAll("zones", 0o755), os.WriteFile(f.name, nil, f.mode), os.Chmod(f.name, f.mode)); err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	if err := copyManual(dir); err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if _, err := os.Stat(filepath.Join(dir, f.name)); (err == nil) != f.copied {
			t.Errorf("%s with mode %o: copied is %v, want %v", f.name, f.mode, err == nil, f.copied)
		}
	}
}
