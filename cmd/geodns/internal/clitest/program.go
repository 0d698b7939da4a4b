package clitest

import (
	"bytes"
	"encoding/json"
	"io"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"go.uber.org/goleak"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/help"
)

// Program runs a command line, and returns its exit code.
type Program func(args []string, stdout, stderr io.Writer) int

// NewProgram returns a geodns that has only the given commands, and no hints that lead to others.
func NewProgram(commands ...func() *cobra.Command) Program {
	return func(args []string, stdout, stderr io.Writer) int {
		root := cli.NewGroup("geodns", "")
		for _, newCommand := range commands {
			root.AddCommand(newCommand())
		}
		cmd, err := cli.Execute(root, args, stdout, stderr)
		return cli.Report(stderr, cmd, help.CorrectTypo(cmd, err))
	}
}

// RunTests runs a package's tests, and fails if they leave a goroutine. It collects garbage less often, because the
// tests run thousands of commands and keep nothing.
func RunTests(m *testing.M) {
	debug.SetGCPercent(400)
	goleak.VerifyTestMain(m)
}

// Expect runs a command, checks its exit code and matches its output against patterns.
func (run Program) Expect(t *testing.T, line string, code int, patterns ...string) (stdout string) {
	t.Helper()
	var out, errs bytes.Buffer
	got := run(strings.Fields(line), &out, &errs)
	for _, pattern := range append(patterns, "") {
		if got != code || !regexp.MustCompile(pattern).MatchString(out.String()+errs.String()) {
			t.Errorf("geodns %s: got code %d, want %d and %q:\n%s%s", line, got, code, pattern, &out, &errs)
			break
		}
	}
	return out.String()
}

// RunIn runs a command line. DIR stands for dir in both the arguments and the output.
func (run Program) RunIn(dir, line string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "DIR", dir)
	}
	code = run(args, &out, &errs)
	// The sample sources are dated 2026, and must not fail the tests as they age.
	errs = *bytes.NewBuffer(regexp.MustCompile(`warning: .* built on 2026-.*\n`).ReplaceAll(errs.Bytes(), nil))
	return code, strings.ReplaceAll(out.String(), dir, "DIR"), strings.ReplaceAll(errs.String(), dir, "DIR")
}

// ExpectIn runs a command line, and matches all its output against a pattern.
func (run Program) ExpectIn(t *testing.T, dir, line string, code int, pattern string) {
	t.Helper()
	got, out, errs := run.RunIn(dir, line)
	if got != code || !regexp.MustCompile(pattern).MatchString(out+errs) {
		t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", line, got, code, pattern, out, errs)
	}
}

// JSONOf runs a command with -o json, and returns what it prints.
func JSONOf[T any](t *testing.T, run Program, args ...string) (v T) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	run(append(args, "-o", "json"), &stdout, &stderr)
	if err := json.Unmarshal(stdout.Bytes(), &v); err != nil {
		t.Fatalf("geodns %v does not print JSON: %v\n%s", args, err, &stderr)
	}
	return v
}
