//go:build linux

// Package pull owns geodns pull, which brings a server's git checkout up to date.
//
// It runs outside the server. The checkout only moves forward, to a commit that has passed the checks.
package pull

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/change/gitdir"
	"geodns/internal/config"
	"geodns/internal/operate/offline"
)

// Job is one run of geodns pull.
type Job struct {
	Config  string        // an absolute path
	Timeout time.Duration // for the fetch
	// User is the server's user ID, followed by its group IDs. If it is nil, the checks run as the caller.
	User []int
	Note func(text string)

	repository
	zones string
}

// Run pulls, and records the result for the status. It waits for any other run to end.
func (j *Job) Run(ctx context.Context) error {
	cfg, invalid := j.settings()
	if j.zones = filepath.Dir(j.Config); invalid == nil { // otherwise the next commit may mend it
		j.zones = cfg.Zones
	}
	if j.top, j.dir = gitdir.Locate(j.zones); j.dir == "" || errors.Is(invalid, os.ErrNotExist) {
		return cmp.Or(invalid, fmt.Errorf("%s is not in a git checkout; see docs/git.md", j.zones))
	}
	defer syscall.Umask(syscall.Umask(0o022)) // the server must be able to read what git writes
	lock, err := j.lock()
	last := gitdir.Read(j.top)
	if err == nil {
		defer lock.Close()
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		if err = j.update(ctx); err == nil {
			mended := last.Failure != "" // perhaps by restoring the configuration
			if err = j.reload(ctx, mended); err == nil {
				err = j.acceptHeld(ctx)
			}
		} else {
			err = errors.Join(err, j.reload(ctx, false))
		}
		if ctx.Err() != nil {
			return errors.New("interrupted; run it again")
		}
	}
	if err != nil {
		failure := plain.Clip(plain.Text(strings.ReplaceAll(err.Error(), "\n", "; ")), 1000, "...")
		return errors.Join(err, gitdir.Record(j.dir, failure, cmp.Or(last.Since, time.Now())))
	}
	return cmp.Or(gitdir.Record(j.dir, "", time.Time{}), j.asServer(j.readable))
}

func (j *Job) settings() (*config.Config, error) {
	data, err := os.ReadFile(j.Config)
	if err != nil {
		return nil, fmt.Errorf("%w; specify the configuration with --config", err)
	}
	return config.Parse(j.Config, data)
}

// update fetches, checks and fast-forwards.
func (j *Job) update(ctx context.Context) error {
	commit, err := j.fetch(ctx, j.Timeout)
	if err != nil {
		return err
	}
	pushed, err := j.localEdits(ctx, commit)
	if err != nil || commit == j.resolve(ctx, "HEAD") {
		return err
	}
	if err := j.verify(commit); err != nil {
		return fmt.Errorf("commit %.8s is rejected, so the checkout is unchanged: %w", commit, err)
	}
	if err := j.leadsTo(ctx, commit); err != nil {
		return err
	}
	if err := j.fastForward(context.WithoutCancel(ctx), commit, pushed); err != nil {
		return fmt.Errorf("cannot check out commit %.8s in %s: %w", commit, j.top, err)
	}
	j.Note(fmt.Sprintf("checked out commit %.8s", commit))
	return nil
}

func (j *Job) verify(commit string) error {
	temp, err := os.MkdirTemp("", "geodns-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	candidate, err := offline.Stage(j.top, j.dir, commit, j.zones, temp)
	if err == nil && j.User != nil {
		err = cmp.Or(os.Chown(temp, -1, j.User[1]), os.Chmod(temp, 0o750))
	}
	if err != nil {
		return err
	}
	return j.asServer(func() error { return candidate.Verify(j.Config) })
}

// asServer calls f with the server's access to files.
func (j *Job) asServer(f func() error) (err error) {
	if j.User == nil || j.User[0] == os.Geteuid() {
		return f()
	}
	groups, err := os.Getgroups()
	defer func() {
		err = cmp.Or(err, syscall.Seteuid(os.Getuid()), syscall.Setegid(os.Getgid()), syscall.Setgroups(groups))
	}()
	if err = cmp.Or(err, syscall.Setgroups(j.User[1:]), syscall.Setegid(j.User[1]), syscall.Seteuid(j.User[0])); err != nil {
		return fmt.Errorf("cannot switch to the server's user: %w", err)
	}
	return f()
}
