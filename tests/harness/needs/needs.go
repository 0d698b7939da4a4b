// Package needs decides what happens to a test that needs more than Go: a program, or root.
//
// Invariant: with EnvStrict set, as in make test, nothing here skips. The test fails instead.
package needs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// EnvStrict is the environment variable that turns an unmet need into a failure.
const EnvStrict = "GEODNS_TEST_STRICT"

// Programs skips the test unless all the programs, or files with an absolute path, are installed.
// It also skips with -short, so that make test-quick runs the same tests on every machine.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	if testing.Short() && !strict() {
		t.Skipf("-short omits tests that run %s", strings.Join(names, ", "))
	}
	for _, name := range names {
		if !installed(name) {
			Unmet(t, name+" in PATH (scripts/deps installs it)")
		}
	}
}

// Root skips the test unless it runs as a root that can become other users.
func Root(t testing.TB) {
	t.Helper()
	if !isRoot() {
		Unmet(t, "root")
	}
}

// Unmet skips a test that lacks something, such as "network namespaces".
func Unmet(t testing.TB, what string) {
	t.Helper()
	if strict() {
		t.Fatalf("this test needs %s, and %s forbids skipping it; make test-quick needs only Go", what, EnvStrict)
	}
	announce(t.Name() + " needs " + what)
	t.Skip("needs " + what)
}

func strict() bool { return os.Getenv(EnvStrict) != "" }

func installed(name string) bool {
	_, err := exec.LookPath(name)
	if filepath.IsAbs(name) {
		_, err = os.Stat(name)
	}
	return err == nil
}

// isRoot is false in a user namespace that maps a single user.
func isRoot() bool {
	users, _ := os.ReadFile("/proc/self/uid_map")
	return os.Geteuid() == 0 && !strings.HasSuffix(string(users), " 1\n")
}

// announce writes to the terminal, because go test hides the output of a package that passes.
func announce(reason string) {
	if testing.Verbose() {
		return
	}
	terminal, err := os.OpenFile("/dev/tty", os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer terminal.Close()
	fmt.Fprintf(terminal, "skip\t%s: %s\n", strings.TrimSuffix(filepath.Base(os.Args[0]), ".test"), reason)
}
