//go:build linux

package pull

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/osfile"
	"geodns/internal/base/plain"
)

// repository is a work tree and its git directory.
type repository struct{ top, dir string }

// remoteAddress matches whole URLs and logins, because any part of them may be a password or a token.
var remoteAddress = regexp.MustCompile(`\S*(://|@)\S*`)

// git returns the output of a git command, or its message.
func (r repository) git(ctx context.Context, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir, cmd.Stderr = r.top, &stderr
	cmd.Env = append(cmd.Environ(), "GIT_DIR="+r.dir, "GIT_WORK_TREE="+r.top, "GIT_TERMINAL_PROMPT=0")
	// In its own session, ssh cannot prompt, and ends with git. SIGTERM lets git remove its locks.
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setsid: true}, 5*time.Second
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) { // a shared ssh connection may outlive git
		text := remoteAddress.ReplaceAllString(cmp.Or(stderr.String(), err.Error()), "(remote)")
		return "", errors.New(strings.Join(strings.Fields(text), " "))
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}

// resolve returns the ID of a revision, or "".
func (r repository) resolve(ctx context.Context, revision string) string {
	id, _ := r.git(ctx, "rev-parse", "--verify", revision)
	return id
}

// lock waits until no other run uses the checkout. Only its owner may pull: anyone else would run the
// owner's hooks, and leave files that the owner cannot replace.
func (r repository) lock() (*os.File, error) {
	for _, path := range []string{r.top, r.dir} {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if uid, _, _ := osfile.Owner(info); uid != os.Geteuid() {
			return nil, fmt.Errorf("%s belongs to user %d; pull as that user (User= in geodns-pull.service), or change the owner", path, uid)
		}
	}
	f, err := os.OpenFile(filepath.Join(r.dir, "geodns-pull.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%w; the checkout must be writable (ReadWritePaths= in geodns-pull.service)", err)
	}
	return f, syscall.Flock(int(f.Fd()), syscall.LOCK_EX)
}

// readable returns an error if the caller could not see the job's result.
func (r repository) readable() error {
	if _, err := os.ReadFile(filepath.Join(r.dir, "HEAD")); err != nil {
		return fmt.Errorf("geodns status cannot show failed pulls: %w; let the server's user read %s", err, r.dir)
	}
	return nil
}

// fetch returns the newest commit of the upstream branch.
func (r repository) fetch(ctx context.Context, timeout time.Duration) (string, error) {
	limited, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout))
	defer cancel()
	// systemd would kill a garbage collection in the background.
	if _, err := r.git(limited, "-c", "gc.autoDetach=false", "fetch", "--quiet", "--prune", "--no-tags"); err != nil {
		return "", fmt.Errorf("cannot fetch (%w); check the remote and the credentials with git fetch in %s",
			cmp.Or(context.Cause(limited), err), r.top)
	}
	commit := r.resolve(ctx, "@{upstream}")
	if commit == "" {
		return "", fmt.Errorf("%s follows no remote branch; there, run git switch BRANCH and git branch -u origin/BRANCH", r.top)
	}
	return commit, nil
}

// leadsTo returns an error unless a commit contains the checkout's. The remedy is to take it, so check it first.
func (r repository) leadsTo(ctx context.Context, commit string) error {
	extra, err := r.git(ctx, "rev-list", "-1", commit+"..HEAD")
	if extra != "" {
		err = fmt.Errorf("the remote branch lacks commit %.8s: its history was rewritten, or the commit is local; "+
			"push it, or drop it with git reset --keep %.8s in %s", extra, commit, r.top)
	}
	return err
}

// localEdits returns the edited files. It fails unless the commit has the same contents for each.
func (r repository) localEdits(ctx context.Context, commit string) ([]string, error) {
	edited, err := r.differing(ctx, "HEAD")
	if len(edited) == 0 {
		return nil, err
	}
	own, err := r.differing(ctx, commit)
	if own = slices.DeleteFunc(own, func(name string) bool { return !slices.Contains(edited, name) }); len(own) > 0 {
		err = fmt.Errorf("%s has local edits in %s; push the same contents, or set them aside there with git stash",
			r.top, plain.List(own, 3))
	}
	return edited, err
}

func (r repository) differing(ctx context.Context, commit string) ([]string, error) {
	out, err := r.git(ctx, "diff", "--name-only", "--no-renames", "-z", commit, "--")
	return strings.FieldsFunc(out, func(c rune) bool { return c == 0 }), err
}

// fastForward checks out a commit. pushed lists the edited files that already have its contents.
func (r repository) fastForward(ctx context.Context, commit string, pushed []string) error {
	if _, err := r.git(ctx, append([]string{"update-index", "--remove", "--"}, pushed...)...); err != nil {
		return err
	}
	// By default, git overwrites ignored files, such as keys.
	_, err := r.git(ctx, "-c", "merge.autoStash=false", "merge", "--quiet", "--ff-only", "--no-overwrite-ignore", commit)
	return err
}
