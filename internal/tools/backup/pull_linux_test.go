package backup

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"geodns/internal/base/osfile"
	"geodns/internal/config"
)

// beginPull leaves a checkout as it is in the middle of a pull, and returns an archive for it.
func beginPull(t *testing.T) (a *archive, top string, lock *os.File) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err = cmp.Or(err, os.Mkdir(top+"/.git", 0o700), os.WriteFile(top+"/.git/index.lock", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	lock, err = os.Create(top + "/.git/geodns-pull.lock")
	if err = cmp.Or(err, osfile.TryLock(lock, false)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lock.Close() })
	return &archive{config: &config.Config{Zones: top}, paths: []string{top}, added: map[string]bool{}}, top, lock
}

func TestBackupWaitsForPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, top, lock := beginPull(t)
		done := make(chan error, 1)
		go func() { done <- a.fill(t.Context(), io.Discard, nil) }()
		synctest.Wait()

		if err := cmp.Or(os.Rename(top+"/.git/index.lock", top+"/.git/index"), osfile.Unlock(lock)); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil || !a.added[top+"/.git/index"] || a.added[top+"/.git/index.lock"] {
			t.Errorf("the backup has %v (%v), want the checkout as the pull has left it", a.added, err)
		}
		if err := osfile.TryLock(lock, false); err != nil {
			t.Errorf("the next pull got %v, want the lock", err)
		}
	})
}

// A pull hangs while the git host is down, which is no time to go without a backup.
func TestBackupOutlastsHangingPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, top, _ := beginPull(t)
		if err := a.fill(t.Context(), io.Discard, nil); err != nil || !a.added[top+"/.git"] {
			t.Errorf("the backup has %v (%v), want the checkout", a.added, err)
		}
	})
}
