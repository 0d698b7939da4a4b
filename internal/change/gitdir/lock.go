package gitdir

import (
	"context"
	"errors"
	"os"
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
