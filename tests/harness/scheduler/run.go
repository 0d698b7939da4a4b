//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

const (
	// hangsAfter is when a test fails for taking too long, not counting the waits that it has declared.
	hangsAfter = 10 * time.Minute
	// rapidChecks is the number of cases in one round of a property.
	rapidChecks = 300
	// shownLines is how much of each end of a failure's output is printed, and shownWidth how much of a line.
	shownLines = 15
	shownWidth = 300
)

type outcome string

const (
	passed  outcome = "passed"
	failed  outcome = "failed"
	skipped outcome = "skipped"
	// cutOff means that the budget ended first.
	cutOff outcome = "cut off"
)

type result struct {
	outcome outcome
	output  string
	events  []event
}

// event is a line from go tool test2json.
type event struct {
	Action, Test, Output, Key, Value string
}

// runner runs rounds, and keeps the logs of those that fail.
type runner struct {
	builds   *builds
	previous string
	logs     string
	record   *record
}

// sandbox starts a command without a route out, and ends all its servers with it. The shell is process 1, which
// reaps orphans; the exit keeps it from replacing itself with the command.
func sandbox() []string {
	return []string{
		"unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
		"sh", "-c", `ip link set lo up && "$@"; exit $?`, "sh",
	}
}

func (r *runner) run(ctx context.Context, x round) result {
	binary, err := r.builds.testsOf(ctx, x.test.pkg)
	if err != nil {
		return result{outcome: failed, output: err.Error() + "\n"}
	}
	// A test that is cut off cannot clean up. The name is short, because the path of a Unix socket is limited.
	scratch, err := os.MkdirTemp("", "")
	if err == nil {
		err = os.Chmod(scratch, os.ModeSticky|0o777)
	}
	if err != nil {
		return result{outcome: failed, output: err.Error() + "\n"}
	}

	command := sandbox()
	if x.part.yields {
		command = append(command, "nice")
	}
	command = append(command, r.builds.test2json, binary, "-test.v=test2json", "-test.paniconexit0",
		"-test.run="+suite.Pattern(x.test.name), fmt.Sprint("-test.timeout=", hangsAfter+x.test.waits))
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = x.test.pkg
	cmd.Env = append(r.environment(x), "TMPDIR="+scratch)
	// In its own group, the test does not take a Ctrl-C for a failure.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	printed, err := cmd.CombinedOutput()

	got := judge(printed, x.test.name, err, ctx.Err() != nil)
	if got.outcome == failed {
		_ = os.Remove(scratch) // it stays if the test has kept the logs of its servers there
	} else {
		_ = os.RemoveAll(scratch)
	}
	return got
}

func (r *runner) environment(x round) []string {
	env := append(os.Environ(),
		needs.EnvStrict+"=1",
		harness.EnvBinary+"="+r.builds.server,
		suite.EnvLong+"="+string(x.part.long),
		fmt.Sprint(suite.EnvSeed, "=", x.seed),
		fmt.Sprint("RAPID_SEED=", x.seed),
		fmt.Sprint("RAPID_CHECKS=", rapidChecks),
		"RAPID_NOFAILFILE=true", // such a file would fail every later run in this tree
	)
	return append(env, x.env...)
}

// judge reads what test2json has printed for a test. Only a test that has said so has passed.
func judge(printed []byte, name string, exit error, late bool) result {
	var got result
	var text strings.Builder
	ended, anyFailed := "", false
	for line := range bytes.Lines(printed) {
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line)} // from the sandbox
		}
		text.WriteString(e.Output)
		got.events = append(got.events, e)
		anyFailed = anyFailed || e.Action == "fail" && e.Test != ""
		if e.Test == name && (e.Action == "pass" || e.Action == "skip") {
			ended = e.Action
		}
	}
	switch {
	case exit != nil && late && !anyFailed:
		got.outcome = cutOff
	case exit != nil:
		got.outcome = failed
	case ended == "pass":
		got.outcome = passed
	case ended == "skip":
		got.outcome = skipped
	default:
		got.outcome = failed
		none := event{Output: "no test named " + name + " has run\n"}
		text.WriteString(none.Output)
		got.events = append(got.events, none)
	}
	got.output = text.String()
	return got
}

// runAndRecord runs a round, and adds its result to the record.
func (r *runner) runAndRecord(ctx context.Context, x round) result {
	began := time.Now()
	got := r.run(ctx, x)
	if err := r.record.add(finished{round: x, result: got, took: time.Since(began)}); err != nil {
		fmt.Printf("cannot record that %s has %s: %v\n", x.test, got.outcome, err)
	}
	return got
}

// runAndReport runs a round, and prints a failure at once. It also keeps the log of a round that is cut off, which may have hung.
func (r *runner) runAndReport(ctx context.Context, x round) result {
	got := r.runAndRecord(ctx, x)
	if got.outcome != failed && got.outcome != cutOff {
		return got
	}
	file := regexp.MustCompile(`[^\w.-]+`).ReplaceAllString(x.part.name+"-"+x.test.String(), "-")
	log := filepath.Join(r.logs, fmt.Sprintf("%.200s.log", file))
	err := os.MkdirAll(r.logs, 0o755)
	if err == nil {
		err = os.WriteFile(log, []byte(got.output), 0o644)
	}
	if err != nil {
		log = fmt.Sprint("not saved: ", err)
	}
	if got.outcome == failed {
		fmt.Printf("\nFAIL %s\n%s  log: %s\n  to repeat: %s\n", x.test, excerpt(withoutPasses(got)), log, x.command())
	}
	return got
}

// command returns the shell command that repeats the round.
func (x round) command() string {
	quoted := strings.NewReplacer("'", `'\''`, "$", "$$").Replace(x.test.String()) // for the shell, and for make
	return fmt.Sprintf("make conformance PART=%s SEED=%d CASE='%s'", x.part.name, x.seed, quoted)
}

// withoutPasses returns the output of a failed round, without that of its subtests that have not failed.
func withoutPasses(got result) string {
	fine := map[string]bool{}
	for _, e := range got.events {
		if e.Test != "" && (e.Action == "pass" || e.Action == "skip") {
			fine[e.Test] = true
		}
	}
	var text strings.Builder
	for _, e := range got.events {
		if !fine[e.Test] {
			text.WriteString(e.Output)
		}
	}
	return cmp.Or(text.String(), got.output) // a failed build has no events
}

// excerpt returns both ends of a test's output. Tests of servers print their logs after the failure.
func excerpt(text string) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if len(lines) > 2*shownLines {
		lines = slices.Replace(lines, shownLines, len(lines)-shownLines, "[..]")
	}
	var shown strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&shown, "    %.*s\n", shownWidth, line)
	}
	return shown.String()
}
