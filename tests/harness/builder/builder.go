//go:build linux

// Package builder builds the server of an earlier release, for the programs that compare it with this tree.
package builder

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Release builds the server of a commit or tag below dir, and returns its path.
func Release(ctx context.Context, dir, revision string) (string, error) {
	dir, err := os.MkdirTemp(dir, "release") // a run may build several
	if err != nil {
		return "", err
	}
	tree := filepath.Join(dir, "previous")
	archive := tree + ".tar"
	if _, err := Output(ctx, ".", "git", "archive", "--prefix=previous/", "--output="+archive, "--end-of-options", revision); err != nil {
		return "", fmt.Errorf("%w\nthe clone needs the previous release: run git fetch --unshallow, or set PREVIOUS", err)
	}
	if _, err := Output(ctx, dir, "tar", "-xf", archive); err != nil {
		return "", err
	}
	path := filepath.Join(tree, "geodns")
	return path, Server(ctx, tree, path)
}

// Server builds the server of a source tree, with the GOFLAGS of the environment.
func Server(ctx context.Context, tree, path string) error {
	_, err := Output(ctx, tree, "go", "build", "-ldflags=-w", "-o", path, "./cmd/geodns")
	return err
}

// Output runs a command in a directory, and returns its standard output.
func Output(ctx context.Context, dir string, command ...string) ([]byte, error) {
	var complaints strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Stderr = &complaints
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // go's compilers too
	out, err := cmd.Output()
	switch {
	case err == nil:
		return out, nil
	case ctx.Err() != nil:
		return nil, fmt.Errorf("the run ended during %s: %w", strings.Join(command, " "), context.Cause(ctx))
	}
	return nil, fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, &complaints)
}
