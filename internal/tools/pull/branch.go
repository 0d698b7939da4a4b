//go:build linux

package pull

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/change/gitdir"
)

// A checkout of geodns join follows the repository's default branch, because a rebuilt server would get that branch too.

const (
	// DefaultBranchSetting, in git's settings, names the branch that geodns has chosen. Any other is the operator's choice.
	DefaultBranchSetting = "geodns.defaultBranch"
	// keepBranchSetting lets the operator choose the very branch that geodns has chosen.
	keepBranchSetting = "geodns.keepBranch"

	remoteBranches = "refs/remotes/origin/"
)

// Refs is what a repository offers.
type Refs struct {
	Head     string // the default branch, which may not exist
	Branches []string
	Commit   string // of any branch
}

// ParseRefs parses the output of git ls-remote --symref.
func ParseRefs(out string) (r Refs) {
	for line := range strings.Lines(out) {
		value, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		target, symbolic := strings.CutPrefix(value, "ref: refs/heads/")
		if symbolic && name == "HEAD" {
			r.Head = target
		} else if branch, ok := strings.CutPrefix(name, "refs/heads/"); ok && !symbolic {
			r.Branches = append(r.Branches, branch)
			r.Commit = value
		}
	}
	return r
}

// findNewDefault returns the fetched branch to which the checkout must switch, or "". It refuses a switch that would lose a commit.
func (r repository) findNewDefault(ctx context.Context) (string, error) {
	if !gitdir.MadeByJoin(r.dir) {
		return "", nil
	}
	chosen, err := r.readChosenBranch(ctx)
	if err != nil {
		return "", err
	}
	fetched, err := r.git(ctx, "for-each-ref", "--format=%(refname:lstrip=3)", remoteBranches)
	others := slices.DeleteFunc(strings.Fields(fetched), func(name string) bool { return name == chosen || name == "HEAD" })
	if len(others) == 0 || !r.followsDefault(ctx, chosen) {
		return "", err // this spares the git server a second connection
	}
	out, err := r.git(ctx, "ls-remote", "--symref", "origin", "HEAD")
	if err != nil {
		return "", r.explainFetch(err)
	}
	head := ParseRefs(out).Head
	if !slices.Contains(others, head) {
		return "", nil
	}
	lacking, err := r.git(ctx, "rev-list", "-1", remoteBranches+head+"..HEAD")
	if err != nil {
		return "", err
	}
	if lacking != "" {
		return "", failure{
			fmt.Sprintf("the repository's default branch is now %s, which lacks commit %.8s of %s", head, lacking, chosen),
			fmt.Sprintf("merge %s into %s and push, or keep the old branch with git -C %s config %s true", chosen, head, r.top, keepBranchSetting),
		}
	}
	return head, nil
}

// followsDefault reports whether the operator has left the choice of the branch to geodns.
func (r repository) followsDefault(ctx context.Context, chosen string) bool {
	keep, _ := r.git(ctx, "config", "--bool", keepBranchSetting)
	// Unlike @{upstream}, this also names a branch that the remote has deleted.
	upstream, _ := r.git(ctx, "for-each-ref", "--format=%(if)%(HEAD)%(then)%(upstream)%(end)", "refs/heads/")
	return keep != "true" && strings.TrimSpace(upstream) == remoteBranches+chosen
}

var (
	// firstCheckout matches the entry with which a new clone's reflog begins. git itself parses this text, for @{-1}.
	firstCheckout = regexp.MustCompile(`\A0+ .*\tcheckout: moving from \S+ to (\S+)`)
	// firstBranch matches the oldest branch in a list of git's settings.
	firstBranch = regexp.MustCompile(`(?m)^branch\.(\S+)\.merge=`)
)

// readChosenBranch returns DefaultBranchSetting. Release 1.3.0 did not write it, so it is then set to the checkout's first branch.
func (r repository) readChosenBranch(ctx context.Context) (string, error) {
	if branch, _ := r.git(ctx, "config", DefaultBranchSetting); branch != "" {
		return branch, nil
	}
	reflog, _ := os.ReadFile(filepath.Join(r.dir, "logs", "HEAD"))
	found := firstCheckout.FindStringSubmatch(string(reflog))
	if found == nil { // the entry expires after 90 days
		settings, err := r.git(ctx, "config", "--local", "--list")
		if found = firstBranch.FindStringSubmatch(settings); found == nil {
			return "", err
		}
	}
	_, _ = r.git(ctx, "config", DefaultBranchSetting, found[1]) // after a failure, the next pull tries again
	return found[1], nil
}

// switchToDefault moves the checkout to a new default branch, if that branch passes the checks.
func (j *Job) switchToDefault(ctx context.Context, branch string) error {
	upstream := remoteBranches + branch
	commit, err := j.git(ctx, "rev-parse", "--verify", upstream)
	if err != nil {
		return err
	}
	if err := j.advanceTo(ctx, commit); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // half of the switch would look like the operator's choice
	if _, err := j.git(ctx, "branch", "--set-upstream-to="+upstream); err != nil {
		return err
	}
	if _, err := j.git(ctx, "config", DefaultBranchSetting, branch); err != nil {
		return err
	}
	_, _ = j.git(ctx, "branch", "--move", "--", branch) // the local name is only for people, and may be taken
	j.Note("following the repository's new default branch, " + branch)
	return nil
}
