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

	"geodns/tests/harness/needs"
)

// Regression: exporting to another user's file failed with a bare "operation not permitted" error
// for a temporary file.
func TestExportToForeignFile(t *testing.T) {
	const owner, server = 1234, 1235
	t.Chdir(t.TempDir()) // other users may have no access to the directories above it
	const dir = "zones"
	path, old := filepath.Join(dir, "a.zone"), []byte("old\n")
	if err := errors.Join(os.Chmod(".", 0o755), os.Mkdir(dir, 0o755), os.WriteFile(path, old, 0o644), os.Chmod(path, 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(path, owner, owner); err != nil {
		needs.Unmet(t, "root, to create a file of another user")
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
		if err := <-result; err == nil || !strings.Contains(err.Error(), want) {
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

// Regression: after a byte order mark, an $INCLUDE was reported as an edit in progress.
func TestIncludesAreKept(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.zone")
	for _, text := range []string{"$INCLUDE b\n", "; a\r\n$include b\r\n", "\ufeff$INCLUDE b\n"} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := replaceFile(path, xxhash.Sum64String(text+"included\n"), []byte("new\n")); err == nil || !strings.Contains(err.Error(), "$INCLUDE") {
			t.Errorf("replacing a file that starts with %q returned %v, want an error about $INCLUDE", text, err)
		}
	}
}
