package harness

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// notedRoots holds the roots that this process has noted. The cache keeps one list for all tests of a package.
var notedRoots sync.Map

// NoteSources makes the go test cache depend on geodns's source files and on the environment
// variables that select the server. The cache only tracks what a test accesses, so it would
// otherwise miss changes to geodns. root is relative to the test's directory. Call NoteSources from
// within a test.
func NoteSources(root string) error {
	if _, noted := notedRoots.LoadOrStore(root, true); noted {
		return nil
	}
	_, _, _ = os.Getenv(EnvServer), os.Getenv(EnvBuildFlags), os.Getenv(EnvBinary)
	for _, dir := range []string{"cmd", "internal", "go.mod", "go.sum"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			if strings.HasSuffix(path, ".go") || filepath.Base(filepath.Dir(path)) == "assets" || strings.HasPrefix(filepath.Base(path), "go.") {
				_, err = os.Stat(path)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
