//go:build linux

package main

import (
	"encoding/xml"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	results := []*result{
		{server: nsd, workload: plain, rates: []float64{400, 400, 400}, saturated: 3},
		{server: gdnsd, workload: plain, rates: []float64{1000, 200, 10}, saturated: 3},
		// The ratio of the medians would be 1.5.
		{server: geodns, workload: plain, rates: []float64{900, 300, 8}, saturated: 1},
		{server: nsd, workload: signed, rates: []float64{100}, saturated: 1},
		{server: knot, workload: signed, rates: []float64{200}, saturated: 1},
		{server: geodnsXDP, workload: signed, rates: []float64{500}, saturated: 1},
		{server: geodns, workload: small, rates: []float64{200}, saturated: 1},
		{server: geodns, workload: large, rates: []float64{100}, saturated: 1},
	}
	for _, r := range results {
		r.starts = len(r.rates)
	}
	var table strings.Builder
	printTable(&table, results)
	for _, row := range []string{
		`geodns +300 +0.90 of gdnsd \(0.80 to 1.50\) .*not overloaded`,
		`geodns-xdp +500 +2.50 of knot .*ms\n`,
		`large +geodns +100 +0.50 of small`,
	} {
		if !regexp.MustCompile(row).MatchString(table.String()) {
			t.Errorf("no %s in:\n%s", row, &table)
		}
	}
	var svg struct {
		Bars []struct {
			Width string `xml:"width,attr"`
		} `xml:"rect"`
		Labels []string `xml:"text"`
	}
	if err := xml.Unmarshal(plot(results), &svg); err != nil || len(svg.Bars) != 9 {
		t.Fatalf("bars: %v, error: %v; want the background and 8 bars", svg.Bars, err)
	}
	// geodns has the higher median rate, but its label says 0.90 of gdnsd, and its bar must agree.
	if peer, own := svg.Bars[2].Width, svg.Bars[3].Width; peer != "148" || own != "133" || svg.Bars[6].Width != "370" {
		t.Errorf("bars: %v; want 148 for gdnsd, 133 for geodns and 370 for the longest", svg.Bars)
	}
	if want := "at least 0.90 of gdnsd (0.80 to 1.50)"; !slices.Contains(svg.Labels, want) {
		t.Errorf("labels: %q, want %q", svg.Labels, want)
	}
}

func TestRangeIsOfStarts(t *testing.T) {
	if low, high := findRange([]float64{5, 6, 90, 0, 2, 3}, 2); low != 2 || high != 6 {
		t.Errorf("the range is %g to %g, want the medians 2 and 6", low, high)
	}
}
