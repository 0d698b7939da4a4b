package needs

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"geodns/tests/harness/project"
)

// SkipsPackage reports whether TestMain should skip a package of black-box tests, and if so prints why.
// They need root and the programs in .ci/packages. Tests that are chosen by name always run, since
// most of them need only one or two programs.
func SkipsPackage() bool {
	flag.Parse()
	if strict() {
		return false
	}
	for _, name := range []string{"test.run", "test.bench", "test.fuzz", "test.list"} {
		if flag.Lookup(name).Value.String() != "" {
			return false
		}
	}
	what := unmetByMachine()
	if what == "" {
		return false
	}
	UnmetByPackage(what + "; run make test as root, or choose tests with -run")
	return true
}

// UnmetByPackage is like Unmet for TestMain, which must then run no test. It returns the exit code.
func UnmetByPackage(what string) int {
	flag.Parse()
	reason := "the whole package needs " + what
	if strict() {
		fmt.Printf("FAIL: %s, and %s forbids skipping it\n", reason, EnvStrict)
		return 1
	}
	announce(reason)
	// The second line makes go test add "[no tests to run]" to the package's result.
	fmt.Printf("SKIP: %s\ntesting: warning: no tests to run\n", reason)
	return 0
}

// unmetByMachine returns the first thing that the black-box tests lack, or "".
func unmetByMachine() string {
	if testing.Short() {
		return "more time than -short allows"
	}
	if !isRoot() {
		return "root"
	}
	for _, entry := range entries(project.Path(".ci/packages")) {
		if !installed(entry[1]) {
			return entry[1]
		}
	}
	return ""
}

// entries returns the pairs in a list of packages. An unreadable list has none, so the tests run.
func entries(path string) (pairs [][]string) {
	text, _ := os.ReadFile(path)
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) == 2 && line[0] != '#' {
			pairs = append(pairs, words)
		}
	}
	return pairs
}
