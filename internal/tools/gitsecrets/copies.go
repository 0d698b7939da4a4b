package gitsecrets

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/base/fleetkey"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/sealed"
)

// Protect makes git ignore the key of the fleet in dir, and its copies. It changes no tracked file, because that would
// stop the pulls of a server's checkout.
func Protect(dir string) (warnings []string) {
	exclude, err := Git(dir, "rev-parse", "--git-path", "info/exclude")
	if err != nil {
		return nil // this is not a clone
	}
	if !filepath.IsAbs(exclude) {
		exclude = filepath.Join(dir, exclude)
	}
	patterns := append(CopyPatterns(), fleetkey.KeyFile)
	tracked := findCopies(dir, "--cached")
	for _, file := range findCopies(dir, "--untracked") {
		if !slices.Contains(tracked, file) {
			patterns = append(patterns, "/"+wildcards.ReplaceAllString(file, `\$0`))
		}
	}
	_ = os.Mkdir(filepath.Dir(exclude), 0o755) // most clones have it
	if _, err := AddPatterns(exclude, patterns); err != nil {
		warnings = append(warnings, fmt.Sprintf("cannot update %s: %v; keep copies of fleet.key out of git yourself", exclude, err))
	}
	// No pattern helps against an exception in .gitignore, or a key that was pasted into a tracked file.
	for _, file := range findCopies(dir, "--untracked") {
		tracked = lists.AppendNew(tracked, file)
	}
	return append(warnings, lists.Map(tracked, describeCopy)...)
}

var wildcards = regexp.MustCompile(`[*?\[\\ ]`)

// CheckIndex warns of tracked files that hold the key of the fleet in dir. It returns an error only in a hook of
// git commit, if the commit would add such a file. That is the last moment at which the key is still secret.
func CheckIndex(dir string) (warnings []string, err error) {
	copies := findCopies(dir, "--cached")
	if inHook := os.Getenv("GIT_INDEX_FILE") != ""; inHook && len(copies) > 0 {
		committed := findCopies(dir, "MERGE_HEAD") // by a colleague
		out, _ := Git(dir, "diff", "--cached", "--name-only", "--find-renames", "--diff-filter=A", "-z")
		added := slices.DeleteFunc(strings.Split(out, "\x00"), func(file string) bool {
			return !slices.Contains(copies, file) || slices.Contains(committed, file)
		})
		if len(added) > 0 {
			return nil, fmt.Errorf("this commit would publish the fleet's key in %s; "+
				"unstage each file with git rm --cached, and move any copy out of the clone", humanize.List(added, humanize.MaxListed))
		}
	}
	return lists.Map(copies, describeCopy), nil
}

func describeCopy(file string) string {
	return file + " holds the fleet's key, and git does not ignore it; take it out of git, " +
		"and if it was pushed, follow docs/secrets.md#a-colleague-has-left-or-a-disk-is-lost"
}

// findCopies returns the files that hold a key of the fleet in dir, relative to the top of the clone. where is a
// revision, or a flag of git grep. It needs no secret.
func findCopies(dir, where string) (files []string) {
	to, err := sealed.ReadRecipients(filepath.Join(dir, fleetkey.RecipientsFile))
	if err != nil {
		return nil
	}
	// Each key ends with "=". git grep fails outside a clone, and if it finds nothing.
	out, _ := Git(dir, "grep", "--text", "--null", "--full-name", "--no-color", "--no-recurse-submodules", "-Fe=", where, "--", ":/")
	for line := range strings.Lines(out) {
		if file, text, _ := strings.Cut(line, "\x00"); to.HaveKeyIn(text) {
			files = lists.AppendNew(files, strings.TrimPrefix(file, where+":"))
		}
	}
	return files
}
