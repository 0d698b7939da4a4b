// Command mkmanual copies the manual and the sample zones from the current directory, for the packages, the site and make install.
// A link to a file that stays behind becomes text that names the file, so the copy has no dead links.
package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var shipped = []string{"CHANGELOG.md", "LICENSE", "NOTICE", "README.md", "SECURITY.md", "docs", "zones"}

// kinds are the endings of the files in the manual and the samples.
var kinds = []string{".csv", ".expect", ".json", ".md", ".png", ".svg", ".yaml", ".yml", ".zone"}

// link matches a relative link, with its text and its file. Absolute URLs have a colon.
var link = regexp.MustCompile(`\[([^][]*)\]\(([^):#]+)(?:#[^)]*)?\)`)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: mkmanual DIRECTORY")
		os.Exit(2)
	}
	if err := copyManual(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "mkmanual:", err)
		os.Exit(1)
	}
}

// copyManual sets each mode itself, so that all users can read the copy whatever the umask is.
func copyManual(dir string) error {
	return fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		target := filepath.Join(dir, name)
		switch wanted := name == "." || isShipped(name); {
		case err != nil:
			return err
		case !wanted && entry.IsDir():
			return fs.SkipDir
		case !wanted:
			return nil
		case entry.IsDir():
			return cmp.Or(os.MkdirAll(target, 0o755), os.Chmod(target, 0o755))
		case isPrivate(name):
			return nil
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if path.Ext(name) == ".md" {
			data = []byte(withoutSourceLinks(name, string(data)))
		}
		return cmp.Or(os.WriteFile(target, data, 0o644), os.Chmod(target, 0o644))
	})
}

// isPrivate reports whether a file is one that its owner has put beside the samples, such as a key. The mode of README.md
// shows how readable the checkout's own files are.
func isPrivate(name string) bool {
	const readableByAll = 0o004
	file, err := os.Stat(name)
	readme, errReadme := os.Stat("README.md")
	restricted := err == nil && errReadme == nil && file.Mode()&readableByAll < readme.Mode()&readableByAll
	known := slices.Contains(shipped, name) || slices.Contains(kinds, path.Ext(name))
	return restricted || !known
}

func isShipped(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	return slices.Contains(shipped, top)
}

func withoutSourceLinks(page, text string) string {
	return link.ReplaceAllStringFunc(text, func(whole string) string {
		m := link.FindStringSubmatch(whole)
		label, file := m[1], path.Join(path.Dir(page), m[2])
		// Code can look like a link, but it names no file.
		if _, err := os.Stat(file); err != nil || isShipped(file) {
			return whole
		}
		if strings.Trim(label, "`") == file {
			return fmt.Sprintf("`%s` in the source", file)
		}
		return fmt.Sprintf("%s (`%s` in the source)", label, file)
	})
}
