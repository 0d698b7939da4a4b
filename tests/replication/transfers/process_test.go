package transfers

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

// patience is the timeout when waiting for a condition.
const patience = 30 * time.Second

// until waits for a condition, and fails the test on timeout.
func until(t *testing.T, what string, is func() bool, more ...func() string) {
	t.Helper()
	// Some conditions run a command or a transfer, so the pause grows.
	if harness.Within(30*time.Millisecond, 5*time.Millisecond, is) || harness.Within(patience, 40*time.Millisecond, is) {
		return
	}
	for _, detail := range more {
		t.Log(detail())
	}
	t.Fatalf("timed out waiting until %s", what)
}

// program returns the path of a program installed by a Debian package.
func program(t *testing.T, name string) string {
	t.Helper()
	for _, p := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(p); err == nil {
			return path
		}
	}
	t.Fatalf("%s is not installed; scripts/deps installs what the tests need", name)
	return ""
}

// run runs a program that must succeed, and returns what it printed.
func run(t *testing.T, dir, input, name string, args ...string) string {
	t.Helper()
	out, err := try(t, dir, input, name, args...)
	if err != nil {
		t.Fatalf("running %s %s failed: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func try(t *testing.T, dir, input, name string, args ...string) (string, error) {
	t.Helper()
	if !filepath.IsAbs(name) {
		name = program(t, name)
	}
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// write replaces a file atomically.
func write(t *testing.T, text string, path ...string) {
	t.Helper()
	file := filepath.Join(path...)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file+"~", []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(file+"~", file); err != nil {
		t.Fatal(err)
	}
}
