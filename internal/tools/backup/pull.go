package backup

import (
	"context"
	"path/filepath"
	"time"

	"geodns/internal/base/osfile"
	"geodns/internal/change/gitdir"
)

// pullWait is how long a backup waits for a pull. One that takes longer usually waits for the git host, and changes nothing.
const pullWait = 30 * time.Second

// pausePulls keeps geodns pull out of the checkout that holds the zones. Otherwise the backup could
// get half a commit, or git's lock files. If that fails, the backup is still worth trying.
func pausePulls(ctx context.Context, zones string) (resume func()) {
	_, dir := gitdir.Locate(zones)
	if dir == "" {
		return func() {}
	}
	lock, err := osfile.OpenWithoutLinks(filepath.Join(dir, gitdir.LockFile))
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, pullWait)
	defer cancel()
	_ = gitdir.AwaitLock(ctx, lock, true)
	return func() { _ = lock.Close() }
}
