package gitdir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/osfile"
)

// LockFile is the file in the git directory that geodns pull locks while it runs.
const LockFile = "geodns-pull.lock"

// AwaitLock locks the open LockFile until it is closed. It fails with EWOULDBLOCK if ctx ends first.
func AwaitLock(ctx context.Context, f *os.File, shared bool) error {
	for {
		err := osfile.TryLock(f, shared)
		if !errors.Is(err, syscall.EWOULDBLOCK) || !due.Sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// IsPulled reports whether geodns pull or geodns join has ever run for the checkout that contains path.
func IsPulled(path string) bool {
	_, dir := Locate(path)
	_, err := os.Lstat(filepath.Join(dir, LockFile))
	return dir != "" && (err == nil || MadeByJoin(dir))
}
