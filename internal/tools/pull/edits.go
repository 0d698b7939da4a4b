//go:build linux

package pull

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
)

// edits lists the files that git reports as edited, but that a new commit can replace without a loss.
type edits struct {
	// pushed files already have the commit's contents.
	pushed []string
	// converted files hold what was committed, and the commit changes them. They only seem edited because
	// .gitattributes asks for a conversion that the author skipped, such as from CR LF. git stash cannot end that.
	converted []string
}

// localEdits returns the edited files. It fails if the commit would discard an edit.
func (r repository) localEdits(ctx context.Context, commit string) (local edits, err error) {
	fromHead, err := r.differing(ctx, "HEAD")
	if len(fromHead) == 0 {
		return local, err
	}
	fromCommit, err := r.differing(ctx, commit)
	if err != nil {
		return local, err
	}
	var own []string
	for _, name := range slices.Sorted(maps.Keys(fromHead)) {
		old := fromHead[name]
		next, differs := fromCommit[name]
		switch {
		case !differs:
			local.pushed = append(local.pushed, name)
		case !r.holds(ctx, name, old) && !r.holds(ctx, name, next):
			own = append(own, name)
		case old != next:
			local.converted = append(local.converted, name)
		}
	}
	if len(own) > 0 {
		err = failure{r.top + " has local edits in " + humanize.List(own, 3), "push the same contents, or set them aside there with git stash"}
	}
	return local, err
}

// differing returns the files that differ from a commit, with the ID of their blob there. The ID is "" if a file
// was added or removed, or its mode differs.
func (r repository) differing(ctx context.Context, commit string) (map[string]string, error) {
	out, err := r.git(ctx, "diff", "--raw", "--no-abbrev", "--no-renames", "-z", commit, "--")
	blobs := map[string]string{}
	for entry := range slices.Chunk(nulFields(out), 2) {
		var oldMode, newMode, blob string
		if _, err := fmt.Sscanf(entry[0], ":%s %s %s", &oldMode, &newMode, &blob); err != nil || oldMode != newMode {
			blob = ""
		}
		blobs[entry[len(entry)-1]] = blob
	}
	return blobs, err
}

// holds reports whether a file has the contents of a blob, either as they are or as git would check them out.
func (r repository) holds(ctx context.Context, name, blob string) bool {
	data, err := os.ReadFile(filepath.Join(r.top, name))
	if err != nil || blob == "" {
		return false
	}
	// Hashing here saves a process for each file, in every run, if a whole repository has CR LF.
	id := sha1.New()
	if len(blob) == hex.EncodedLen(sha256.Size) {
		id = sha256.New()
	}
	fmt.Fprintf(id, "blob %d\x00%s", len(data), data)
	if hex.EncodeToString(id.Sum(nil)) == blob {
		return true
	}
	checkedOut, err := r.gitWith(ctx, nil, "cat-file", "--filters", "--path="+name, blob)
	return err == nil && checkedOut == string(data)
}

// stage gives the edited files their state in a commit, because git merge refuses any other edited file.
func (r repository) stage(ctx context.Context, commit string, local edits) error {
	_, err := r.git(ctx, append([]string{"update-index", "--remove", "--"}, local.pushed...)...)
	if err == nil && len(local.converted) > 0 {
		restore := []string{"--literal-pathspecs", "restore", "--source", commit, "--staged", "--worktree", "--"}
		_, err = r.git(ctx, append(restore, local.converted...)...)
	}
	return err
}

// checkoutRemedy returns what to do if git refuses to check out a commit. git advises git stash for a file that
// is marked as unchanged, but then finds nothing to stash.
func (r repository) checkoutRemedy(ctx context.Context, commit string) string {
	changed, _ := r.git(ctx, "diff", "--name-only", "--no-renames", "-z", "HEAD", commit, "--")
	changes := nulFields(changed)
	tagged, _ := r.git(ctx, "ls-files", "-v", "-z")
	for _, entry := range nulFields(tagged) {
		tag, name, _ := strings.Cut(entry, " ")
		mark := map[string]string{"h": "assume-unchanged", "s": "assume-unchanged", "S": "skip-worktree"}[tag]
		if mark != "" && slices.Contains(changes, name) {
			return fmt.Sprintf("git overlooks edits in %s; run git update-index --no-%s on that file", name, mark)
		}
	}
	return "move away any untracked file that git names; after a timeout, look for a hook or filter that hangs, " +
		"or raise --timeout, which limits every step"
}
