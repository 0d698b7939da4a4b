package versions

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"
)

// Regression: exporting to another user's file failed with a bare "operation not permitted" error
// for a temporary file.
func TestExportToForeignFile(t *testing.T) {
	const owner, server = 1234, 1235
	dir := t.TempDir()
	path, old := filepath.Join(dir, "a.zone"), []byte("old\n")
	if err := errors.Join(os.WriteFile(path, old, 0o644), os.Chmod(path, 0o644), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(path, owner, owner); err != nil {
		t.Skip("only root can create a file of another user")
	}
	for mode, want := range map[os.FileMode]string{0o777: "is owned by 1234:1234", 0o755: "write access to " + dir} {
		if err := os.Chmod(dir, mode); err != nil {
			t.Fatal(err)
		}
		result := make(chan error)
		go func() {
			runtime.LockOSThread() // never unlocked, so that no other goroutine runs as this user
			err := unix.Setfsuid(server)
			if err == nil {
				_, err = replaceFile(path, xxhash.Sum64(old), []byte("new\n"))
			}
			result <- errors.Join(err, unix.Setfsuid(os.Geteuid()))
		}()
		err := <-result
		if pe := new(os.PathError); errors.As(err, &pe) && pe.Op == "lstat" {
			t.Skip("other users can't reach the temporary directory")
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
		if files, _ := os.ReadDir(dir); len(files) != 1 {
			t.Errorf("files are left behind: %v", files)
		}
	}
}

// Regression: geodns zone export --write overwrote an edit that was saved after the server had read
// the file.
func TestEditedFileIsKept(t *testing.T) {
	path, edited := filepath.Join(t.TempDir(), "a.zone"), []byte("edited\n")
	if err := os.WriteFile(path, edited, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := replaceFile(path, xxhash.Sum64String("read\n"), []byte("new\n")); !errors.Is(err, errEdited) {
		t.Errorf("replacing it: %v", err)
	}
	if err := writeAtomically(path, nil, nil); !errors.Is(err, os.ErrExist) {
		t.Errorf("creating it again: %v", err)
	}
	if text, _ := os.ReadFile(path); !bytes.Equal(text, edited) {
		t.Error("the edit is gone")
	}
}
