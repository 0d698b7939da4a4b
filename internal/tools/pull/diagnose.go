//go:build linux

package pull

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/osfile"
	"geodns/internal/change/gitdir"
)

// failure is a step that git could not take, with its usual remedy.
type failure struct{ what, remedy string }

func (f failure) Error() string { return f.what + "; " + f.remedy }

// diagnose replaces the remedy of a git step if the state of the repository stands in the way. The usual remedy
// would then fail too, and git's own message rarely names the cause.
func (r repository) diagnose(ctx context.Context, err error) error {
	f, isStep := errors.AsType[failure](err)
	if failed, bare := errors.AsType[gitError](err); bare {
		f = failure{fmt.Sprintf("git failed (%v)", failed), "run git status in " + r.top}
	} else if !isStep {
		return err
	}
	if obstacle := r.obstacle(ctx); obstacle != "" {
		f.remedy = obstacle
	}
	return f
}

// obstacle returns what is wrong with the repository and how to mend it, or "".
func (r repository) obstacle(ctx context.Context) string {
	found := r.inspect()
	switch {
	case found.foreign != "":
		return found.foreign + " belongs to another user, as after sudo git; " + r.ownerRemedy(os.Geteuid())
	case len(found.leftovers) > 0:
		return "an interrupted git command or a power cut has left files behind; if no git command is running, delete " +
			humanize.List(found.leftovers, 3)
	case found.emptyObject || r.damaged(ctx):
		return r.dir + " is damaged; follow docs/git.md#repair-a-damaged-checkout"
	case r.has("rebase-merge") || r.has("rebase-apply"):
		return "a rebase is unfinished; run git rebase --abort in " + r.top
	}
	if conflicts, _ := r.git(ctx, "ls-files", "--unmerged"); conflicts != "" || r.has("MERGE_HEAD") || r.has("CHERRY_PICK_HEAD") {
		return "a merge or git stash pop is unfinished; finish it, or drop it with git reset --merge in " + r.top
	}
	return ""
}

// ownerRemedy returns how to give git's files back to a user. Untracked files, such as the server's secrets,
// must keep their owner.
func (r repository) ownerRemedy(user int) string {
	return fmt.Sprintf("run sudo chown -R %d %s, and then in %s: git ls-tree -rtz --name-only HEAD | xargs -0 sudo chown -h %[1]d",
		user, r.dir, r.top)
}

func (r repository) has(name string) bool {
	_, err := os.Lstat(filepath.Join(r.dir, name))
	return err == nil
}

// damaged reports whether git cannot read the index, a reference, or an object that a reference needs. git fsck
// would also fail for harmless flaws in old commits.
func (r repository) damaged(ctx context.Context) bool {
	_, err := r.run(ctx, nil, "rev-list", "--quiet", "--objects", "--all", "--indexed-objects", "--missing=allow-promisor")
	if _, slow := errors.AsType[timeoutError](err); err == nil || slow {
		return false
	}
	// This command needs nothing from the repository. If it fails too, git is missing or its settings are invalid.
	_, err = r.run(ctx, nil, "hash-object", "--stdin")
	return err == nil
}

// findings holds the suspicious files of a git directory.
type findings struct {
	foreign     string   // a file of another user
	leftovers   []string // files that block git, and that it can do without
	emptyObject bool
}

// inspect looks at each file in the git directory.
func (r repository) inspect() (found findings) {
	_ = fs.WalkDir(os.DirFS(r.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // the directory itself has been judged already
		}
		full := filepath.Join(r.dir, name)
		info, err := e.Info()
		if err != nil {
			return nil
		}
		owner, _, _ := osfile.Owner(info)
		looseObject, _ := path.Match("objects/??/[0-9a-f]*", name)
		switch {
		case owner != os.Geteuid() && os.Geteuid() != 0:
			found.foreign = full
		case e.IsDir():
		case strings.HasSuffix(name, ".lock") && name != gitdir.LockFile:
			found.leftovers = append(found.leftovers, full)
		case (name == "ORIG_HEAD" || strings.HasPrefix(name, "refs/remotes/")) && isBlank(full):
			found.leftovers = append(found.leftovers, full)
		case looseObject && info.Size() == 0:
			found.emptyObject = true
		}
		return nil
	})
	return found
}

// isBlank reports whether a file is empty or has only zeros, as file systems leave it after a power cut.
func isBlank(file string) bool {
	data, err := os.ReadFile(file)
	return err == nil && len(bytes.Trim(data, "\x00")) == 0
}
