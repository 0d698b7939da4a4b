//go:build linux

package main

import (
	"bytes"
	"fmt"
	"io"
)

// baseline returns what a workload's ratios refer to: gdnsd, or else the fastest other peer. It
// returns nil if no peer ran.
func baseline(results []*result, workload string) (best *result) {
	for _, r := range results {
		switch {
		case r.workload != workload || ours(r.server):
		case r.server == gdnsd:
			return r
		case best == nil || median(r.rates) > median(best.rates):
			best = r
		}
	}
	return best
}

// ratio describes a rate relative to its baseline.
func ratio(results []*result, r *result) string {
	base := baseline(results, r.workload)
	if base == nil || base == r {
		return ""
	}
	return fmt.Sprintf("%.2f of %s", median(r.rates)/median(base.rates), base.server)
}

// overloaded reports whether the server was the limit in most measurements.
func (r *result) overloaded() bool { return 2*r.saturated > len(r.rates) }

func printTable(out io.Writer, results []*result) {
	fmt.Fprintf(out, "Medians of %d measurements, under overload.\n\n", len(results[0].rates))
	fmt.Fprintf(out, "%-8s  %-10s  %9s  %-13s  %6s  %4s  %s\n", "workload", "server", "answers/s", "ratio", "octets", "MiB", "delay")
	for _, r := range results {
		note := ""
		if !r.overloaded() {
			note = "  (not overloaded: the generator is the limit)"
		}
		fmt.Fprintf(out, "%-8s  %-10s  %9.0f  %-13s  %6d  %4.0f  %.2f ms%s\n", r.workload, r.server, median(r.rates), ratio(results, r), r.octets, median(r.mibs), median(r.delays), note)
	}
}

// plot returns an SVG bar chart of the rates, grouped by workload.
func plot(results []*result) []byte {
	const width, left, longest, row, gap = 760, 170, 370, 20, 14
	var fastest float64
	for _, r := range results {
		fastest = max(fastest, median(r.rates))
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
		label, length := fmt.Sprintf("%.0fk", median(r.rates)/1000), int(longest*median(r.rates)/fastest)
		if !r.overloaded() {
			label = "at least " + label
		}
		if text := ratio(results, r); text != "" {
			label += ", " + text
		}
		fmt.Fprintf(&bars, "<text x='%d' y='%d' text-anchor='end'>%s</text><rect x='%d' y='%d' width='%d' height='%d' fill='%s'/><text x='%d' y='%[2]d'>%[10]s</text>\n",
			left-8, y+13, r.server, left, y, length, row-3, colour, left+length+6, label)
		y += row
	}
	return fmt.Appendf(nil, "<svg xmlns='http://www.w3.org/2000/svg' width='%d' height='%d' font-family='sans-serif' font-size='13' fill='#222'>\n"+
		"<rect width='100%%' height='100%%' fill='white'/>\n<text x='12' y='24' font-size='15'>UDP answers per second from one core</text>\n%s</svg>\n", width, y+gap, &bars)
}
