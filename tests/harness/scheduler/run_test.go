//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// envFixture makes TestFixture act as a test that the runner starts. Its value is a file to lock.
const envFixture = "GEODNS_TEST_FIXTURE"

func TestFixture(t *testing.T) {
	lock := os.Getenv(envFixture)
	if lock == "" {
		t.Skip("only TestRun starts it")
	}
	for name, play := range map[string]func(t *testing.T){
		"passes [a/b]": func(t *testing.T) { suite.Seed(t) },
		"fails":        func(t *testing.T) { t.Error("as planned") },
		"skips":        func(t *testing.T) { t.Skip("as planned") },
		"hangs": func(t *testing.T) {
			harness.MustRun(t, "setsid", "flock", lock, "sh", "-c", `touch "$0.held"; sleep 600`, lock)
		},
	} {
		t.Run(name, func(t *testing.T) {
			suite.Waits(t, time.Minute)
			suite.Lab.Only(t)
			play(t)
		})
	}
}

func TestRun(t *testing.T) {
	needs.Root(t)
	needs.Programs(t, "ip", "unshare", "flock")
	converter := strings.TrimSpace(harness.MustRun(t, "go", "tool", "-n", "test2json"))
	built := map[string]func() (string, error){".": os.Executable}
	r := &runner{builds: &builds{test2json: converter, tests: built}}
	lab := &part{name: "lab", long: suite.Lab, kind: cases}
	lock := filepath.Join(t.TempDir(), "lock")
	t.Setenv(envFixture, lock)
	run := func(ctx context.Context, name string) result {
		return r.run(ctx, round{test: &test{pkg: ".", name: "TestFixture/" + name}, part: lab, seed: 77})
	}

	var names []string
	for _, x := range r.testsIn(t.Context(), lab, function{pkg: ".", name: "TestFixture"}) {
		names = append(names, strings.TrimPrefix(x.name, "TestFixture/")+" "+x.waits.String())
	}
	slices.Sort(names)
	if want := []string{"fails 1m0s", "hangs 1m0s", "passes_[a/b] 1m0s", "skips 1m0s"}; !slices.Equal(names, want) {
		t.Errorf("the cases are %q, want %q", names, want)
	}
	extra := &part{name: "extra", long: suite.Extra, kind: cases}
	if got := r.testsIn(t.Context(), extra, function{pkg: ".", name: "TestFixture"}); len(got) > 0 {
		t.Errorf("the cases of another part are %v, want none", got)
	}

	for _, c := range []struct {
		name string
		want outcome
		says string
	}{
		{"passes_[a/b]", passed, suite.EnvSeed + "=77"},
		{"fails", failed, "as planned"},
		{"skips", skipped, "as planned"},
		{"renamed", failed, "no test named TestFixture/renamed"},
	} {
		if got := run(t.Context(), c.name); got.outcome != c.want || !strings.Contains(got.output, c.says) {
			t.Errorf("the case %s has %s with\n%s\nwant %s with %q", c.name, got.outcome, got.output, c.want, c.says)
		}
	}

	r.record = mustOpenRecord(t, filepath.Join(t.TempDir(), "record"))
	finish := func(name string) (ran int, err error) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		q := &queue{part: lab, seed: 77, tests: []*test{{pkg: ".", name: "TestFixture/passes_[a/b]"}}}
		if name != "" {
			q.tests = append(q.tests, &test{pkg: ".", name: name})
		}
		err = r.runQueues(ctx, []*queue{q}, true)
		return len(q.tests), err
	}
	if ran, err := finish("TestFixture/skips"); ran != 2 || err == nil {
		t.Errorf("the first run had %d cases and the error %v, want 2, and an error for the skipped one", ran, err)
	}
	if ran, err := finish(""); ran != 0 || err != nil {
		t.Errorf("with nothing remaining, the run had %d cases and the error %v, want neither", ran, err)
	}

	ctx, endBudget := context.WithCancel(t.Context())
	defer endBudget()
	ended := make(chan result, 1)
	go func() { ended <- run(ctx, "hangs") }()
	harness.Await(t, "the hanging case has started a server", func() bool {
		_, err := os.Stat(lock + ".held")
		return !errors.Is(err, os.ErrNotExist)
	})
	endBudget()
	if got := <-ended; got.outcome != cutOff {
		t.Errorf("the hanging case has %s with\n%s\nwant %s", got.outcome, got.output, cutOff)
	}
	harness.Await(t, "its server has ended", func() bool { return exec.Command("flock", "--nonblock", lock, "true").Run() == nil })
}
