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
	if text := out.String(); strings.Count(text, "\n") > 16 || !strings.Contains(text, "late.example.") {
		t.Errorf("the report is\n%s\nwant at most 16 lines, with the late name", text)
	}
}
