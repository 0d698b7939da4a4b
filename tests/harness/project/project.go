// Package project finds the files of the source tree, so that a test does not depend on the depth of its folder.
package project

import (
	"os"
	"path/filepath"
)

// Root returns the nearest directory with a go.mod, at or above the working directory. The path is relative, so it
// also works in a test that has mounted something over a parent of the tree.
func Root() string {
	root := "."
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
		root = filepath.Join(root, "..")
	}
	return root
}

// Path returns the path of a file such as "docs/grafana.json". It keeps a trailing slash.
func Path(name string) string { return Root() + "/" + name }
