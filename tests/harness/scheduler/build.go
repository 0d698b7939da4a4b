//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"geodns/tests/harness"
	"geodns/tests/harness/builder"
)

// builds owns the programs of one run. They are in a directory of their own, so that the tree can change meanwhile.
type builds struct {
	dir       string
	server    string
	test2json string

	mu    sync.Mutex
	tests map[string]func() (string, error) // by package
}

// newBuilds installs and builds what every part needs.
func newBuilds(ctx context.Context) (*builds, error) {
	if err := install(ctx, "scripts/deps"); err != nil {
		return nil, err
	}
	converter, err := builder.Output(ctx, ".", "go", "tool", "-n", "test2json")
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "conformance")
	if err != nil {
		return nil, err
	}
	b := &builds{dir: dir, test2json: strings.TrimSpace(string(converter)), tests: map[string]func() (string, error){}}
	if b.server, err = b.buildServer(ctx); err != nil {
		b.remove()
		return nil, err
	}
	return b, nil
}

func (b *builds) remove() { _ = os.RemoveAll(b.dir) }

// buildServer uses the profile, as a release does. make test does without it.
func (b *builds) buildServer(ctx context.Context) (string, error) {
	// Some tests run programs from here as another user.
	if err := os.Chmod(b.dir, 0o755); err != nil {
		return "", err
	}
	if given := os.Getenv(harness.EnvBinary); given != "" {
		return filepath.Abs(given)
	}
	path := filepath.Join(b.dir, "geodns")
	_, err := builder.Output(ctx, ".", "go", "build", "-pgo=auto", "-ldflags=-w", "-o", path, "./cmd/geodns")
	return path, err
}

// testsOf returns the test binary of a package, which it builds once.
func (b *builds) testsOf(ctx context.Context, pkg string) (string, error) {
	b.mu.Lock()
	if b.tests[pkg] == nil {
		b.tests[pkg] = sync.OnceValues(func() (string, error) {
			path := filepath.Join(b.dir, pkg, filepath.Base(pkg)+".test")
			_, err := builder.Output(ctx, ".", "go", "test", "-c", "-vet=off", "-ldflags=-w", "-o", path, "./"+pkg)
			return path, err
		})
	}
	build := b.tests[pkg]
	b.mu.Unlock()
	return build()
}

// install runs a script, and shows what it prints. It lets the script finish, because a killed apt needs repair by hand.
func install(ctx context.Context, command ...string) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("no time is left for %s: %w", command[0], err)
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(command, " "), err)
	}
	return nil
}
