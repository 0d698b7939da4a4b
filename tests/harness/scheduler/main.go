//go:build linux

// Command scheduler runs the long tests within a budget of time. make conformance starts it at the top of the tree.
//
// It finds the tests in the source (find.go), builds them (build.go), and divides the time among the parts
// (parts.go, schedule.go). Each case, and each round of a random test, is a process of its own (run.go).
// A record of the fixed cases lets each run go on where the last one stopped (record.go).
//
// Invariant: a failure stops nothing else, and prints a command that repeats it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// margin is the end of the budget, which is kept for cleaning up and for compiling this program.
	margin = 30 * time.Second
	// leastBudget leaves some time beyond the margin.
	leastBudget = 2 * time.Minute
	// resultsDir holds the record, and a directory of logs for each seed.
	resultsDir = "bin/conformance"
)

type options struct {
	budget    time.Duration
	seed      uint64
	parts     string
	one       string
	previous  string
	commit    string
	remaining bool
}

func main() {
	var o options
	budget := flag.String("budget", "50m", "the most time to take, including installs and builds")
	flag.Uint64Var(&o.seed, "seed", 0, "the seed (default: a new one)")
	flag.StringVar(&o.parts, "part", "", "the parts to run, such as lab,slips (default: all)")
	flag.StringVar(&o.one, "case", "", "run only this PACKAGE:TEST of one part, once, with exactly that seed")
	flag.StringVar(&o.previous, "previous", "", "the commit or tag of the previous release")
	flag.StringVar(&o.commit, "commit", "unknown", "the commit of this tree, for the record")
	flag.BoolVar(&o.remaining, "remaining", false, "run only the fixed cases that have not passed yet, and fail if any is left")
	flag.Parse()
	o.budget, _ = time.ParseDuration(*budget) // conform refuses 0
	if err := conform(o); err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
}

func conform(o options) error {
	began := time.Now()
	parts, err := choose(o.parts)
	if o.remaining {
		parts = slices.DeleteFunc(parts, func(p *part) bool { return p.kind == rounds })
	}
	switch {
	case err != nil:
		return err
	case len(parts) == 0:
		return fmt.Errorf("PART=%s has no fixed cases; omit REMAINING", o.parts)
	case o.budget < leastBudget:
		return fmt.Errorf("BUDGET must be a duration of at least %.0fm, such as 20m", leastBudget.Minutes())
	case o.one != "" && len(parts) != 1:
		return errors.New("CASE needs exactly one PART, as in the command that a failure prints")
	case os.Geteuid() != 0:
		return errors.New("the tests create namespaces; run this as root")
	}
	if o.seed == 0 {
		o.seed = newSeed(rand.New(rand.NewPCG(rand.Uint64(), 0)))
	}
	fmt.Printf("SEED=%d BUDGET=%v\n", o.seed, o.budget)

	interruptible, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithDeadlineCause(interruptible, began.Add(o.budget-margin), errors.New("give a larger BUDGET"))
	defer cancel()

	results, err := openRecord(filepath.Join(resultsDir, "record.jsonl"), o.commit)
	if err != nil {
		return err
	}
	b, err := newBuilds(ctx)
	if err != nil {
		return err
	}
	defer b.remove()
	r := &runner{builds: b, previous: o.previous, logs: filepath.Join(resultsDir, fmt.Sprint(o.seed)), record: results}
	if o.one != "" {
		return r.repeat(ctx, parts[0], o.one, o.seed)
	}

	queues, err := r.plan(ctx, parts, o.seed)
	if err != nil {
		return err
	}
	fmt.Printf("ready after %v; the logs of failures go to %s\n", time.Since(began).Round(time.Second), r.logs)
	err = r.runQueues(ctx, queues, o.remaining)
	fmt.Printf("SEED=%d took %v of %v\n", o.seed, time.Since(began).Round(time.Second), o.budget)
	if interruptible.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// runQueues runs the tests, and prints the summary.
func (r *runner) runQueues(ctx context.Context, queues []*queue, onlyRemaining bool) error {
	if onlyRemaining {
		for _, q := range queues {
			q.omitPassed(r.record)
		}
	}
	progress, _ := describeProgress(queues, r.record)
	fmt.Print(progress)
	s := scheduler{cpus: float64(runtime.NumCPU()), idleTime: readIdleTime, run: r.runAndReport}
	s.schedule(ctx, queues)

	summary, passed := summarise(queues)
	progress, remaining := describeProgress(queues, r.record)
	fmt.Printf("\n%s\n%s", summary, progress)
	switch {
	case !passed:
		return errors.New("failed")
	case onlyRemaining && remaining > 0:
		return errors.New("some fixed cases were left out or skipped; repeat the command to go on")
	}
	return nil
}

// repeat runs one case, and prints all its output.
func (r *runner) repeat(ctx context.Context, p *part, id string, seed uint64) error {
	pkg, name, ok := strings.Cut(id, ":")
	if !ok {
		return fmt.Errorf("CASE=%s is not PACKAGE:TEST, such as internal/daemon:TestActs", id)
	}
	env, err := r.prepare(ctx, p)
	if err != nil {
		return err
	}
	one := &test{pkg: pkg, name: name}
	for _, listed := range r.testsIn(ctx, p, function{pkg: pkg, name: name}) {
		one.waits = max(one.waits, listed.waits)
	}
	got := r.runAndRecord(ctx, round{test: one, part: p, env: env, seed: seed})
	fmt.Print(got.output)
	if got.outcome != passed {
		return fmt.Errorf("%s: %s", id, got.outcome)
	}
	return nil
}

// newSeed returns a seed that fits every test's integers, and is neither 0 (unset) nor that of make test.
func newSeed(r *rand.Rand) uint64 { return 2 + r.Uint64N(1<<30) }
