package zonestore

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// A killed server still looks like a running one until the kernel has closed its files.
func TestLockOutwaitsKilledOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "geodns.db")
		must(t, os.WriteFile(path, nil, fileMode))
		killed, err := openLocked(path, os.O_RDWR, 0)
		must(t, err)
		markRunning(killed, true)
		time.AfterFunc(300*time.Millisecond, func() { killed.Close() })
		f, err := openLocked(path, os.O_RDWR, lockWait)
		must(t, err)
		must(t, f.Close())
	})
}
