//go:build linux

package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
)

// baseline returns what a result's ratio refers to: another build, or gdnsd, or the fastest other
// peer. Without any of those, it is the first result that can be compared.
func baseline(results []*result, of *result) *result {
	rank := func(r *result) float64 {
		switch {
		case r.server == geodnsBase:
			return math.Inf(1)
		case r.server == gdnsd:
			return math.MaxFloat64
		case ours(r.server):
			return 0
		}
		return median(r.rates)
	}
	group := slices.DeleteFunc(slices.Clone(results), func(r *result) bool { return !r.comparable(of) })
	return slices.MaxFunc(group, func(a, b *result) int { return cmp.Compare(rank(a), rank(b)) })
}

// ratio describes a rate relative to its baseline in the same round: the median, and its range between starts.
func ratio(results []*result, r *result) string {
	base := baseline(results, r)
	if base == r {
		return ""
	}
	ratios := r.over(base)
	name := base.server
	if base.workload != r.workload {
		name = base.workload
	}
	low, high := findRange(ratios, r.starts)
	return fmt.Sprintf("%.2f of %s (%.2f to %.2f)", median(ratios), name, low, high)
}

// over returns the ratio of r's rate to base's rate in each round.
func (r *result) over(base *result) []float64 {
	ratios := make([]float64, len(r.rates))
	for i, rate := range r.rates {
		ratios[i] = rate / base.rates[i]
	}
	return ratios
}

// plottedRate returns the rate that a bar shows. The result's own median could contradict its ratio,
// because the machine's speed varies between rounds.
func plottedRate(results []*result, r *result) float64 {
	base := baseline(results, r)
	return median(base.rates) * median(r.over(base))
}

func median(values []float64) float64 {
	sorted, n := slices.Sorted(slices.Values(values)), len(values)
	if n == 0 {
		return 0
	}
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// findRange returns the lowest and the highest median of any start.
func findRange(rounds []float64, starts int) (low, high float64) {
	var medians []float64
	for ofStart := range slices.Chunk(rounds, len(rounds)/starts) {
		medians = append(medians, median(ofStart))
	}
	return slices.Min(medians), slices.Max(medians)
}

// overloaded reports whether the server was the limit in most measurements.
func (r *result) overloaded() bool { return 2*r.saturated > len(r.rates) }

func printTable(out io.Writer, results []*result) {
	fmt.Fprintf(out, "Medians of %d rounds under overload; ratios have their range over %d starts.\n\n",
		len(results[0].rates), results[0].starts)
	fmt.Fprintf(out, "%-8s  %-11s  %9s  %-34s  %6s  %4s  %s\n", "workload", "server", "answers/s", "ratio", "octets", "MiB", "delay")
	for _, r := range results {
		note := ""
		if !r.overloaded() {
			note = "  (not overloaded: the generator is the limit)"
		}
		fmt.Fprintf(out, "%-8s  %-11s  %9.0f  %-34s  %6d  %4.0f  %.2f ms%s\n",
			r.workload, r.server, median(r.rates), ratio(results, r), r.octets, r.mib, r.delay, note)
	}
}

// plot returns an SVG bar chart of the rates, grouped by workload.
func plot(results []*result) []byte {
	const width, left, longest, row, gap = 860, 170, 370, 20, 14
	var fastest float64
	for _, r := range results {
		fastest = max(fastest, plottedRate(results, r))
	}
	var bars bytes.Buffer
	y := 30
	for i, r := range results {
		if i == 0 || results[i-1].workload != r.workload {
			y += gap
			fmt.Fprintf(&bars, "<text x='12' y='%d' font-weight='bold'>%s</text>\n", y+13, r.workload)
		}
		colour := map[string]string{geodns: "#4c94d6", geodnsXDP: "#14528a"}[r.server]
		if colour == "" {
			colour = "#aab0b6"
		}
		length := int(longest * plottedRate(results, r) / fastest)
		label := cmp.Or(ratio(results, r), fmt.Sprintf("%.0fk", median(r.rates)/1000))
		if !r.overloaded() {
			label = "at least " + label
		}
		fmt.Fprintf(&bars, "<text x='%d' y='%d' text-anchor='end'>%s</text><rect x='%d' y='%d' width='%d' height='%d' fill='%s'/><text x='%d' y='%[2]d'>%[10]s</text>\n",
			left-8, y+13, r.server, left, y, length, row-3, colour, left+length+6, label)
		y += row
	}
	return fmt.Appendf(nil, "<svg xmlns='http://www.w3.org/2000/svg' width='%d' height='%d' font-family='sans-serif' font-size='13' fill='#222'>\n"+
		"<rect width='100%%' height='100%%' fill='white'/>\n<text x='12' y='24' font-size='15'>UDP answers per second from one core</text>\n%s</svg>\n", width, y+gap, &bars)
}

func printCPUTable(out io.Writer, results []*result) {
	fmt.Fprintf(out, "Answers per second of the server's CPU time, as medians of %d rounds.\n\n", len(results[0].rates))
	fmt.Fprintf(out, "%-13s  %-11s  %9s  %s\n", "workload", "server", "answers", "ratio")
	for _, r := range results {
		fmt.Fprintf(out, "%-13s  %-11s  %9.0f  %s\n", r.workload, r.server, median(r.rates), ratio(results, r))
	}
}
