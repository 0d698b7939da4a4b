//go:build linux

package main

import (
	"encoding/xml"
	"regexp"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	results := []*result{
		{server: nsd, workload: plain, rates: []float64{400, 400, 400}, saturated: 3},
		{server: gdnsd, workload: plain, rates: []float64{900, 200, 10}, saturated: 3},
		{server: geodns, workload: plain, rates: []float64{300, 300, 300}, saturated: 1},
		{server: nsd, workload: signed, rates: []float64{100}, saturated: 1},
		{server: knot, workload: signed, rates: []float64{200}, saturated: 1},
		{server: geodnsXDP, workload: signed, rates: []float64{500}, saturated: 1},
	}
	var table strings.Builder
	printTable(&table, results)
	for _, row := range []string{`geodns +300 +1.50 of gdnsd .*not overloaded`, `geodns-xdp +500 +2.50 of knot .*ms\n`} {
		if !regexp.MustCompile(row).MatchString(table.String()) {
			t.Errorf("no %s in:\n%s", row, &table)
		}
	}
	var svg struct {
		Bars []struct {
			Width string `xml:"width,attr"`
		} `xml:"rect"`
	}
	if err := xml.Unmarshal(plot(results), &svg); err != nil || len(svg.Bars) != 7 || svg.Bars[2].Width != "148" || svg.Bars[6].Width != "370" {
		t.Errorf("bars: %v, error: %v", svg.Bars, err)
	}
}
