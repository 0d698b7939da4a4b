// Package gitsecrets owns what keeps secrets out of git in an operator's clone: the ignored patterns, and the search for
// copies of the fleet's key.
//
// Invariant: it never changes git's index or history.
package gitsecrets

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/child"
	"geodns/internal/base/humanize"
)

// CopyPatterns match the copies that editors, people and interrupted writes make of a secret. A pattern such as *.key*
// would also hide the zone file of shop.keys.example.
func CopyPatterns() []string {
	return []string{"fleet.key[!a-z]*", "*~", `\#*#`, ".*.sw?", ".*.tmp", "*.bak", "*.old", "*.orig", "*.save"}
}

// Git runs git in a directory, and returns its output or its message.
func Git(dir string, args ...string) (string, error) {
	var stdout, stderr strings.Builder
	cmd := exec.Command("git", append([]string{"-C", dir}, args...)...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := child.Run(cmd)
	if message := strings.TrimSpace(stderr.String()); err != nil && message != "" {
		err = errors.New("git: " + humanize.Text(message))
	}
	return strings.TrimSpace(stdout.String()), err
}

// Contains reports whether a directory is in a git work tree.
func Contains(dir string) bool {
	out, _ := Git(dir, "rev-parse", "--is-inside-work-tree") // it fails elsewhere
	return out == "true"
}

// AddPatterns adds the patterns that a file such as .gitignore lacks, and returns a function that undoes that.
func AddPatterns(path string, patterns []string) (restore func() error, err error) {
	var old []byte
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err == nil && info.Mode().IsRegular():
		old, err = os.ReadFile(path)
	default: // git does not follow a link here
		err = cmp.Or(err, errors.New("not a regular file"))
	}
	lines := strings.Split(strings.ReplaceAll(string(old), "\r\n", "\n"), "\n")
	patterns = slices.DeleteFunc(slices.Clone(patterns), func(p string) bool { return slices.Contains(lines, p) })
	if err != nil || len(patterns) == 0 {
		return func() error { return nil }, err
	}
	restore = func() error {
		if info == nil {
			return os.Remove(path)
		}
		return atomicfile.Replace(path, info, atomicfile.Bytes(old))
	}
	// The last match wins, so the user's exceptions stay below.
	return restore, atomicfile.Replace(path, info, atomicfile.Bytes(append([]byte(strings.Join(patterns, "\n")+"\n"), old...)))
}
