//go:build linux

package main

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Each case plays a scene whose new build has given costs, beside an old build that always costs 1.
func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		name  string
		costs []float64 // repeated; a negative cost is an error
		want  verdict
		pairs int
	}{
		{"equal", []float64{1}, passed, 6},
		{"a gain", []float64{0.5}, passed, 6},
		{"a small loss", []float64{1.14}, passed, 6},
		{"a loss", []float64{1.16}, worse, 6},
		{"one disturbed turn", []float64{3, 1, 1, 1, 1, 1, 1, 1, 1, 1}, passed, 8},
		{"a loss with one lucky turn", []float64{1, 2, 2, 2, 2, 2, 2, 2, 2, 2}, worse, 9},
		{"too noisy to tell", []float64{0.5, 0.5, 2, 2}, unclear, 41},
		{"a turn fails", []float64{1, 1, -1}, failed, 2},
		{"no cost", []float64{0}, failed, 0},
		{"no work done", []float64{math.Inf(1)}, failed, 0},
		{"not a number", []float64{math.NaN()}, failed, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := playCosts(t.Context(), t, c.costs)
			if got := r.verdict(); got != c.want || len(r.old) != c.pairs {
				t.Errorf("%s: got %s after %d pairs, want %s after %d", c.name, got, len(r.old), c.want, c.pairs)
			}
			err := judge([]*row{r})
			if passes := err == nil; passes != (c.want == passed) || !passes && !strings.Contains(err.Error(), "ROWS='row'") {
				t.Errorf("%s: the run ends with %v, want an error that names the row unless its verdict is %s", c.name, err, passed)
			}
		})
	}
}

func TestNoTimeLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, when := range []string{"during", "before"} {
			if got := playCosts(ctx, t, []float64{1}).verdict(); got != failed {
				t.Errorf("the time ran out %s a row, which got the verdict %s, want %s", when, got, failed)
			}
		}
	})
}

func TestChoose(t *testing.T) {
	chosen, err := choose("^first-scrape$", "")
	if err != nil || len(chosen) != 1 || len(chosen[0].rows) != 1 || chosen[0].rows[0].index != 2 {
		t.Errorf("choosing one row gave %v, %v; want only the third figure of one scene", chosen, err)
	}
	for _, pattern := range []string{"no-such-row", "("} {
		if _, err := choose(pattern, ""); err == nil {
			t.Errorf("choose(%q) gave no error, so a run without rows would pass", pattern)
		}
	}
}

func TestExceptions(t *testing.T) {
	granted := exceptions
	t.Cleanup(func() { exceptions = granted })
	exceptions = []exception{
		{"v1.3.0", "start-steered", 300, "more data"},
		{"v1.3.0", "start-steered-memory", 25, "more data"},
	}
	for _, c := range []struct {
		previous, row string
		cost          float64 // beside 100
		want          verdict
	}{
		{"v1.3.0", "start-steered-memory", 110, passed},
		{"v1.3.0", "start-steered-memory", 125, allowed},
		{"v1.3.0", "start-steered-memory", 126, worse},
		{"v1.3.0", "start-steered", 400, allowed},
		{"v1.3.0", "start-many-memory", 120, worse},
		{"v1.4.0", "start-steered-memory", 120, worse},
	} {
		chosen, err := choose("^"+c.row+"$", c.previous)
		if err != nil {
			t.Fatal(err)
		}
		r := chosen[0].rows[0]
		for range leastPairs {
			r.add(100, c.cost)
		}
		err = judge([]*row{r})
		if got := r.verdict(); got != c.want || (err != nil) != (c.want == worse) {
			t.Errorf("%s costs %v against %s: got %s and the error %v, want %s", c.row, c.cost, c.previous, got, err, c.want)
		}
	}
}

// playCosts plays a scene in which a pair of turns takes a second.
func playCosts(ctx context.Context, t *testing.T, costs []float64) *row {
	dir := t.TempDir()
	binaries := [2]string{dir + "/old", dir + "/new"}
	prepare := func(s *side) (turn, error) {
		next := 0
		return func() ([]float64, error) {
			s.sleep(time.Second)
			if s.binary == binaries[0] {
				return []float64{1}, nil
			}
			cost := costs[next%len(costs)]
			next++
			if cost < 0 {
				return nil, errors.New("the server has exited")
			}
			return []float64{cost}, nil
		}, nil
	}
	r := &row{figure: figure{name: "row"}}
	c := contest{scene{prepare: prepare}, []*row{r}}
	c.play(ctx, binaries)
	return r
}
