package drill

import (
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
)

// Regression: long lists ended with "--all lists them", but drills have no such flag.
func TestDrillsCountOmittedNames(t *testing.T) {
	var plan, report strings.Builder
	planText(term.NewPrinter(&plan), &drill.Plan{Names: make([]drill.Name, 1), NamesAll: 3}, unabridged)
	reportText(term.NewPrinter(&report), &drill.Report{Names: make([]drill.Measured, 1), NamesAll: 3}, false)
	for _, text := range []string{plan.String(), report.String()} {
		if !strings.Contains(text, "and 2 more names") || strings.Contains(text, "--all") {
			t.Errorf("want a count of the omitted names, without a hint at --all:\n%s", text)
		}
	}
}
