//go:build linux

package pull

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"geodns/internal/analyze/offline"
)

// Checkout lets geodns join run git, and check a commit, in the same way as a pull.
type Checkout struct {
	Top, GitDir string
	Timeout     time.Duration // for each step
	User        []int         // as in Job
}

func (c Checkout) job() *Job {
	return &Job{
		Timeout: c.Timeout, User: c.User,
		repository: repository{top: c.Top, dir: c.GitDir, timeout: c.Timeout},
		zones:      filepath.Join(c.Top, "zones"),
	}
}

// Git returns the output of a git command that has further environment variables. Its error has no credentials.
func (c Checkout) Git(ctx context.Context, env []string, args ...string) (string, error) {
	out, err := c.job().gitWith(ctx, env, args...)
	return strings.TrimSuffix(out, "\n"), err
}

// Lock waits for a running pull, and keeps others out until the file is closed.
func (c Checkout) Lock(ctx context.Context) (*os.File, error) { return c.job().lock(ctx, c.Timeout) }

// AsServer calls f with the server's access to files.
func (c Checkout) AsServer(f func() error) error { return c.job().asServer(f) }

// WithCopy runs checks on a copy of a commit, with the server's access to files. zones is the zones directory.
func (c Checkout) WithCopy(ctx context.Context, commit, zones string, checks func(offline.Candidate) error) error {
	j := c.job()
	j.zones = zones
	return j.withCopy(ctx, commit, checks)
}
