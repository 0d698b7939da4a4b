package harness

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"geodns/tests/harness/project"
)

// sourcesNoted is set by the first call of NoteSources. The cache keeps one list for all tests of a package.
var sourcesNoted atomic.Bool

// NoteSources makes the go test cache depend on geodns's source files and on the environment
// variables that select the server. The cache only tracks what a test accesses, so it would
// otherwise miss changes to geodns. Call NoteSources from within a test.
func NoteSources() error {
	if sourcesNoted.Swap(true) {
		return nil
	}
	_, _, _ = os.Getenv(EnvServer), os.Getenv(EnvBuildFlags), os.Getenv(EnvBinary)
	for _, dir := range []string{"cmd", "internal", "go.mod", "go.sum"} {
		err := filepath.WalkDir(project.Path(dir), func(path string, d fs.DirEntry, err error) error {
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
