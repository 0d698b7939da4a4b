// Package tests runs black-box scenarios against a server process over real sockets. Each scenario
// is a txtar file, organised by RFC in dig/scenarios and by bug in dig/bugs. See README.md for how to
// write one.
package tests

import (
	"os"
	"path/filepath"
	"testing"

	"geodns/tests/harness"

	"github.com/rogpeppe/go-internal/testscript"
)

// target is the server under test: TestMain builds it once.
var target harness.Target

func TestMain(m *testing.M) { os.Exit(harness.Main(m, &target)) }

func TestScenarios(t *testing.T) {
	runScripts(t, "dig/scenarios", 1)
}

// TestBugs runs the regression scenarios, if there are any.
func TestBugs(t *testing.T) {
	runScripts(t, "dig/bugs", 0)
}

func runScripts(t *testing.T, dir string, least int) {
	if err := harness.NoteSources(); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < least {
		t.Fatalf("no scenarios in %s", dir)
	}
	if len(files) == 0 {
		return
	}
	p := harness.Params(target)
	p.Files = files
	p.Cmds["tinygeo"] = func(ts *testscript.TestScript, _ bool, _ []string) {
		harness.WriteTinyDatabase(t, ts.MkAbs("world.mmdb"))
	}
	testscript.Run(t, p)
}
