//go:build linux

package join

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"geodns/internal/base/humanize"
	"geodns/internal/change/gitdir"
	"geodns/internal/tools/pull"
)

// CheckURL rejects what cannot be the address of a repository.
func CheckURL(text string) error {
	if text == "" || text[0] == '-' || strings.ContainsFunc(text, unicode.IsControl) {
		return errors.New("the URL is invalid: expected one such as git@git.example:dns.git")
	}
	return nil
}

// origin returns the URL as the checkout stores it. A relative path would lead elsewhere from there.
func (j *Job) origin() string {
	if path, err := filepath.Abs(j.URL); err == nil && !filepath.IsAbs(j.URL) && exists(path) {
		return path
	}
	return j.URL
}

// clone checks out the newest commit in the scratch directory.
func (j *Job) clone(ctx context.Context) (pull.Checkout, error) {
	c := pull.Checkout{Top: filepath.Join(j.scratch, "clone"), Timeout: stepTimeout}
	c.GitDir = filepath.Join(c.Top, ".git")
	if _, err := exec.LookPath("git"); err != nil {
		return c, errors.New("git is not installed; install it, for example with apt-get install git")
	}
	if u, err := url.Parse(j.URL); err == nil && u.User != nil {
		if _, has := u.User.Password(); has {
			return c, errors.New("the URL has a password, which all local users could read; remove it, or use an HTTPS URL")
		}
	}
	if err := os.Mkdir(c.Top, 0o755); err != nil {
		return c, err
	}
	if err := gitSteps(ctx, c, nil, []string{"init", "--quiet"}, []string{"remote", "add", "--", "origin", j.origin()}); err != nil {
		return c, err
	}
	if err := gitdir.RecordJoin(c.GitDir); err != nil {
		return c, err
	}
	if err := c.SaveLogin(ctx, j.login); err != nil {
		return c, err
	}
	r, err := j.findRemote(ctx, c, filepath.Join(c.GitDir, pull.SSHDir))
	if err != nil {
		return c, err
	}
	if err := j.connect(ctx, r, nil); err != nil {
		return c, err
	}
	branch, err := chooseBranch(r.refs)
	if err != nil {
		return c, err
	}
	steps := [][]string{
		{"fetch", "--quiet", "--no-tags", "origin"},
		{"checkout", "--quiet", "--track", "-B", branch, "refs/remotes/origin/" + branch, "--"},
		{"config", pull.DefaultBranchSetting, branch},
	}
	if r.overSSH() {
		steps = append(steps, []string{"config", "core.sshCommand", r.command(filepath.Join(j.checkout().GitDir, pull.SSHDir))})
	}
	if err := gitSteps(ctx, c, r.env(), steps...); err != nil {
		return c, err
	}
	j.reportLogin(ctx, c)
	j.result.Commit, err = c.Git(ctx, nil, "rev-parse", "HEAD")
	return c, err
}

func gitSteps(ctx context.Context, c pull.Checkout, env []string, steps ...[]string) error {
	for _, args := range steps {
		if _, err := c.Git(ctx, env, args...); err != nil {
			return fmt.Errorf("cannot clone the repository: git %s failed (%w)", args[0], err)
		}
	}
	return nil
}

// checkOrigin returns an error unless the existing checkout is one of this repository.
func (j *Job) checkOrigin(ctx context.Context) (err error) {
	c := j.checkout()
	if j.result.Commit, err = c.Git(ctx, nil, "rev-parse", "--verify", "HEAD"); err != nil {
		return fmt.Errorf("%s has no usable commit (%w); move it away, and join again", c.GitDir, err)
	}
	// Neither URL is printed, because it may hold a token.
	if origin, _ := c.ReadOrigin(ctx); origin != j.origin() {
		return fmt.Errorf("%s is a checkout of another URL, which git -C %[1]s remote -v shows; "+
			"use that URL, or change it with git remote set-url if the repository has moved", j.top)
	}
	return nil
}

// chooseBranch returns the branch to follow. After git init --bare, the default is often master, although only main was pushed.
func chooseBranch(r pull.Refs) (string, error) {
	switch {
	case len(r.Branches) == 0:
		return "", errors.New("the repository is empty; run geodns init in your clone, commit the files, and push them")
	case slices.Contains(r.Branches, r.Head):
		return r.Head, nil
	case len(r.Branches) == 1:
		return r.Branches[0], nil
	case slices.Contains(r.Branches, "main"):
		return "main", nil
	}
	return "", fmt.Errorf("the repository has no default branch; on the git server, choose one of %s", humanize.List(r.Branches, 3))
}
