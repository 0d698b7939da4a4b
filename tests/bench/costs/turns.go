//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// A row takes pairs of turns until it has a verdict. These bounds apply to each scene.
const (
	// Cheap rows go on for this long, because that narrows their intervals.
	leastTime = 2 * time.Second
	// An unclear row ends when it has had both fairTime and fairPairs, or mostPairs.
	fairTime  = 40 * time.Second
	fairPairs = 30
	mostPairs = 200
	// fairWait replaces fairTime in a scene that waits, because such a scene delays no other.
	fairWait = 4 * time.Minute
)

var roles = [2]string{"old", "new"}

// figure is a cost that a turn measures. Less is better.
type figure struct{ name, unit string }

// turn does a piece of work with one build, checks the result, and returns a cost for each figure of its scene.
type turn func() ([]float64, error)

// scene describes how to measure some figures.
type scene struct {
	figures []figure
	// prepare writes the files of one build, and starts the servers that stay up.
	prepare func(*side) (turn, error)
	// waits marks a scene that needs time rather than CPU. It runs beside the other scenes.
	waits bool
}

// contest is a scene with the rows that were chosen.
type contest struct {
	scene
	rows []*row
}

// playAll measures and prints all rows.
func playAll(ctx context.Context, all []*contest, binaries [2]string) {
	var printing sync.Mutex
	play := func(c *contest) {
		c.play(ctx, binaries)
		printing.Lock()
		defer printing.Unlock()
		for _, r := range c.rows {
			r.print(os.Stdout)
		}
	}
	var waiting sync.WaitGroup
	for _, c := range all {
		if c.waits {
			waiting.Go(func() { play(c) })
		}
	}
	for _, c := range all {
		if !c.waits {
			play(c)
		}
	}
	waiting.Wait()
}

// play measures the rows. An error fails those that have no verdict yet.
func (c *contest) play(ctx context.Context, binaries [2]string) {
	open, err := c.measure(ctx, binaries)
	for _, r := range open {
		r.err = cmp.Or(r.err, err)
	}
}

// measure returns the rows that are still unclear.
func (c *contest) measure(ctx context.Context, binaries [2]string) (open []*row, err error) {
	var sides [2]*side
	for i, binary := range binaries {
		if sides[i], err = newSide(ctx, binary); err != nil {
			return c.rows, err
		}
		defer sides[i].close()
	}
	var turns [2]turn
	err = onBoth(0, func(i int) (err error) {
		turns[i], err = c.prepare(sides[i])
		return err
	})
	if err != nil {
		return c.rows, err
	}
	return c.takeTurns(ctx, turns)
}

func (c *contest) takeTurns(ctx context.Context, turns [2]turn) (open []*row, err error) {
	open = slices.Clone(c.rows)
	fair := fairTime
	if c.waits {
		fair = fairWait
	}
	began := time.Now()
	for pair := 1; len(open) > 0; pair++ {
		var costs [2][]float64
		// The order changes, so that neither build always begins.
		err := onBoth(pair%2, func(i int) (err error) {
			costs[i], err = turns[i]()
			return err
		})
		if ctx.Err() != nil {
			return open, context.Cause(ctx)
		}
		if err != nil {
			return open, err
		}
		for _, r := range open {
			r.add(costs[0][r.index], costs[1][r.index])
		}
		took := time.Since(began)
		isLast := pair == mostPairs || took > fair && pair >= fairPairs
		if took > leastTime || isLast {
			open = slices.DeleteFunc(open, func(r *row) bool { return r.verdict() != unclear })
		}
		if isLast {
			break
		}
	}
	return open, nil
}

// onBoth calls f for both builds at once. They share one CPU, so the kernel alternates between them every few
// milliseconds. The speed of a shared machine changes too quickly for one whole turn to follow the other.
func onBoth(first int, f func(i int) error) error {
	var errs [2]error
	var calls sync.WaitGroup
	for _, i := range []int{first, 1 - first} {
		calls.Go(func() {
			if err := f(i); err != nil {
				errs[i] = fmt.Errorf("the %s build: %w", roles[i], err)
			}
		})
	}
	calls.Wait()
	return errors.Join(errs[:]...)
}
