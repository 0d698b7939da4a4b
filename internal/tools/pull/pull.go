//go:build linux

// Package pull owns geodns pull, which brings a server's git checkout up to date.
//
// It runs outside the server. The checkout only moves forward, to a commit whose settings have passed the checks.
// The primary judges the zones, and the pull reports its verdict.
package pull

import (
	"bytes"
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

	"geodns/internal/analyze/offline"
	"geodns/internal/base/humanize"
	"geodns/internal/change/gitdir"
	"geodns/internal/config"
	"geodns/internal/control"
)

const raiseTimeout = "raise --timeout, which limits every step"

// Job is one run of geodns pull.
type Job struct {
	Config string // an absolute path
	// GitTimeout limits each git command. Timeout limits each other step: the wait for another run, the checks,
	// and each request to the server.
	GitTimeout, Timeout time.Duration
	// User is the server's user ID, followed by its group IDs. If it is nil, the checks run as the caller.
	User []int
	Note func(text string)

	repository
	zones string
	// parsed is the last result of settings, for the text parsedFrom.
	parsed     *config.Config
	parsedFrom []byte
	// warnings are those of the reload. They are printed last, because acceptHeld may remove their cause.
	warnings []string
	// unswitched is why the checkout cannot follow the default branch. The run fails, but still applies the old branch.
	unswitched error
	// stale is true if the checkout may be behind the repository.
	stale bool
	// changed and reloaded are for Result.
	changed, reloaded bool
	// triedHeld is set if the server has judged the files that were held since a promotion.
	triedHeld bool
	// status is what acceptHeld has read from a member of a fleet. It is kept, because a status takes long with many zones.
	status   control.Status
	unserved unserved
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
	j.timeout = j.GitTimeout
	lock, err := j.lock(ctx, j.Timeout)
	last := gitdir.Read(j.top)
	if err == nil {
		defer lock.Close()
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		err = j.update(ctx)
		j.stale = err != nil || j.unswitched != nil
		if err == nil {
			mended := last.Failure != "" // perhaps by restoring the configuration
			if err = j.reload(ctx, mended); err == nil {
				err = j.acceptHeld(ctx)
			}
		} else {
			err = errors.Join(j.diagnose(ctx, err), j.reload(ctx, false))
		}
		err = errors.Join(j.unswitched, err)
		for _, text := range j.warnings {
			j.Note(text)
		}
		j.noteUnserved(ctx)
		if ctx.Err() != nil {
			return errors.New("interrupted; run it again")
		}
	}
	if err != nil {
		text := humanize.Clip(humanize.Text(strings.ReplaceAll(err.Error(), "\n", "; ")), 1000, "...")
		return errors.Join(err, gitdir.Record(j.dir, text, cmp.Or(last.Since, time.Now())))
	}
	return cmp.Or(gitdir.Record(j.dir, "", time.Time{}), j.asServer(j.readable), j.reportRefused(ctx))
}

// settings returns the configuration as it is now. It parses each text once, because that takes long with many zones.
func (j *Job) settings() (*config.Config, error) {
	data, err := os.ReadFile(j.Config)
	if err != nil {
		return nil, fmt.Errorf("%w; specify the configuration with --config", err)
	}
	if j.parsed != nil && bytes.Equal(data, j.parsedFrom) {
		return j.parsed, nil
	}
	cfg, err := config.Parse(j.Config, data)
	if err == nil {
		j.parsed, j.parsedFrom = cfg, data
	}
	return cfg, err
}

// update fetches, checks and fast-forwards.
func (j *Job) update(ctx context.Context) error {
	if err := j.followFleetKey(); err != nil {
		return err
	}
	if err := j.fetch(ctx); err != nil {
		return err
	}
	j.hideLogin(ctx)
	var branch string
	if branch, j.unswitched = j.findNewDefault(ctx); branch != "" {
		return j.switchToDefault(ctx, branch)
	}
	commit, err := j.resolveUpstream(ctx)
	if err != nil {
		return err
	}
	return j.advanceTo(ctx, commit)
}

// advanceTo checks a commit, and fast-forwards to it.
func (j *Job) advanceTo(ctx context.Context, commit string) error {
	local, err := j.localEdits(ctx, commit)
	if err != nil || commit == j.resolve(ctx, "HEAD") {
		return err
	}
	if err := j.judge(ctx, commit); err != nil {
		return err
	}
	if err := j.leadsTo(ctx, commit, local); err != nil {
		return err
	}
	if err := j.announceReplaced(ctx, commit); err != nil {
		return err
	}
	if err := j.fastForward(context.WithoutCancel(ctx), commit, local); err != nil {
		return err
	}
	j.changed = true
	j.Note(fmt.Sprintf("checked out commit %.8s", commit))
	return nil
}

// withCopy runs checks on a copy of a commit. An error of type failure means that they could not be completed.
func (j *Job) withCopy(ctx context.Context, commit string, checks func(offline.Candidate) error) error {
	temp, err := os.MkdirTemp("", "geodns-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	git := func(env []string, args ...string) (string, error) { return j.gitWith(ctx, env, args...) }
	candidate, err := offline.Stage(git, j.top, j.dir, commit, j.zones, temp)
	if errors.As(err, new(gitError)) {
		return failure{
			fmt.Sprintf("cannot copy commit %.8s for the checks (%v)", commit, err),
			"check the free space in " + lastingTempDir() + ", and any filter such as Git LFS; after a timeout, " + raiseTimeout,
		}
	}
	if err == nil && j.User != nil {
		err = cmp.Or(os.Chown(temp, -1, j.User[1]), os.Chmod(temp, 0o750))
	}
	if err != nil {
		return err
	}
	return j.asServer(func() error {
		return j.await(ctx, commit, func() error { return checks(candidate) })
	})
}

// await returns the result of a commit's checks, unless they take too long. They cannot be interrupted, so
// they then end with the process.
func (j *Job) await(ctx context.Context, commit string, checks func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, j.Timeout, timeoutError(j.Timeout))
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- checks() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return failure{fmt.Sprintf("the checks of commit %.8s %v", commit, context.Cause(ctx)), raiseTimeout}
	}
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
