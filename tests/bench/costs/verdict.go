//go:build linux

package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"golang.org/x/perf/benchmath"
)

const (
	// limit is the highest ratio of new to old cost that passes.
	limit      = 1.15
	confidence = 0.95
	// leastPairs is the fewest pairs that give an interval with two ends.
	leastPairs = 6
)

type verdict string

const (
	passed verdict = "ok"
	// allowed means that the row passes only by its exception.
	allowed verdict = "allowed"
	// worse means that the whole interval is above the limit.
	worse verdict = "WORSE"
	// unclear means that the interval includes the limit, or that there are too few pairs for an interval.
	unclear verdict = "UNCLEAR"
	failed  verdict = "FAILED"
)

// row holds the measurements of one figure.
type row struct {
	figure
	index     int       // in the results of a turn
	old, new  []float64 // one for each pair of turns
	err       error
	exception *exception // nil for most rows
}

// add records a pair of turns. A cost of zero means that the measurement is broken.
func (r *row) add(oldCost, newCost float64) {
	valid := func(cost float64) bool { return cost > 0 && !math.IsInf(cost, 0) }
	if !valid(oldCost) || !valid(newCost) {
		r.err = fmt.Errorf("measured %v and %v, want two positive costs", oldCost, newCost)
		return
	}
	r.old = append(r.old, oldCost)
	r.new = append(r.new, newCost)
}

// median returns the median and its interval, whatever the distribution of the values.
func median(values []float64) benchmath.Summary {
	sample := benchmath.NewSample(slices.Clone(values), &benchmath.DefaultThresholds)
	return benchmath.AssumeNothing.Summary(sample, confidence)
}

func (r *row) ratio() benchmath.Summary {
	ratios := make([]float64, len(r.old))
	for i := range ratios {
		ratios[i] = r.new[i] / r.old[i]
	}
	return median(ratios)
}

func (r *row) verdict() verdict {
	if r.err != nil {
		return failed
	}
	if len(r.old) < leastPairs {
		return unclear
	}
	byRatio := r.judgeRatio()
	if byRatio != passed && r.exception != nil {
		return r.judgeException(byRatio)
	}
	return byRatio
}

func (r *row) judgeRatio() verdict {
	switch ratio := r.ratio(); {
	case ratio.Hi <= limit:
		return passed
	case ratio.Lo > limit:
		return worse
	}
	return unclear
}

// judge returns an error unless every row has passed.
func judge(rows []*row) error {
	names := map[verdict][]string{}
	for _, r := range rows {
		v := r.verdict()
		names[v] = append(names[v], r.name)
	}
	var lines []string
	report := func(v verdict, meaning string) {
		if len(names[v]) > 0 {
			lines = append(lines, fmt.Sprintf("%s: make costs ROWS='%s'", meaning, strings.Join(names[v], "|")))
		}
	}
	report(worse, fmt.Sprintf("the new build costs over %.2f times as much; to repeat these rows", limit))
	report(unclear, fmt.Sprintf("the interval still includes %.2f; repeat these rows on a quieter machine", limit))
	report(failed, "the table shows why some rows could not be measured; to repeat them")
	if len(lines) == 0 {
		return nil
	}
	good := len(names[passed]) + len(names[allowed])
	return fmt.Errorf("%d of %d rows did not pass\n%s", len(rows)-good, len(rows), strings.Join(lines, "\n"))
}

const rowFormat = "%-20s %9s %9s  %-15s %5s  %-14s %5s  %s\n"

func printHeading(out io.Writer) {
	fmt.Fprintf(out, "\n"+rowFormat, "row", "old", "new", "unit", "ratio", "95 % interval", "pairs", "verdict")
}

func (r *row) print(out io.Writer) {
	if r.err != nil || len(r.old) == 0 {
		fmt.Fprintf(out, "%-20s %s: %v\n", r.name, r.verdict(), r.err)
		return
	}
	number := func(value float64) string { return fmt.Sprintf("%.2f", value) }
	ratio := r.ratio()
	fmt.Fprintf(out, rowFormat, r.name, number(median(r.old).Center), number(median(r.new).Center), r.unit,
		number(ratio.Center), number(ratio.Lo)+" to "+number(ratio.Hi), fmt.Sprint(len(r.old)), r.verdict())
	if e := r.exception; e != nil && r.verdict() != passed {
		fmt.Fprintf(out, "  exception: %s may add %v %s to %s\n", e.feature, e.extra, r.unit, e.previous)
	}
}
