package main

import (
	"slices"
	"strings"
	"testing"

	"geodns/internal/operate/drill"
)

func TestReportFitsOneScreen(t *testing.T) {
	r := &drill.Report{Names: slices.Repeat([]drill.Measured{{Verdict: drill.Held}}, drill.MaxWatched), NamesAll: 1800, LeftOut: 2}
	r.Names[150] = drill.Measured{Name: "late.example.", Verdict: drill.Broken}
	var out strings.Builder
	reportText(newPrinter(&out), r, true)
	for line := range strings.Lines(out.String()) {
		if len(line) > 80 {
			t.Errorf("the report has the line %q, want at most 80 columns", line)
		}
	}
	if text := out.String(); strings.Count(text, "\n") > 16 || !strings.Contains(text, "late.example.") {
		t.Errorf("the report is\n%s\nwant at most 16 lines, with the late name", text)
	}
}

func TestShortDrillBlamesNoName(t *testing.T) {
	var out strings.Builder
	printDrillResult(newPrinter(&out), &drill.Report{Names: []drill.Measured{{Verdict: drill.NotJudged}}, Back: true})
	if got := out.String(); !strings.Contains(got, "too short") {
		t.Errorf("the result is %q, want it to say that the drill was too short", got)
	}
}

// Regression: a terminal got one row of the guide's plan, and not all of its report.
func TestSmallDrillIsShownWhole(t *testing.T) {
	const names = 20
	if got := fitPlanInto(&drill.Plan{Names: make([]drill.Name, names), NamesAll: names}, 80, 24); got != unabridged {
		t.Errorf("the plan has at most %d rows, want all %d", got, names)
	}
	var out strings.Builder
	reportText(newPrinter(&out), &drill.Report{Names: make([]drill.Measured, names), NamesAll: names}, true)
	if strings.Contains(out.String(), "more names") {
		t.Errorf("the report is\n%s\nwant all %d names", &out, names)
	}
}
