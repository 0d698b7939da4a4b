package status

import (
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// Regression: the short status cut a long problem off before its command.
func TestStatusKeepsRemedyWhole(t *testing.T) {
	const command = "geodns zone export shop.example. --serial 2"
	p := problem.Problem{Code: problem.SecondaryReplaced, Text: strings.Repeat("many words ", 90)}.
		Advise("only if it is safe, run", command).Then("then repeat its changes")
	s := control.Status{Incidents: []control.Incident{{Headline: "All sites are up."}}, Problems: []problem.Problem{p}}
	s.Reasons, s.Warnings = problem.Lines(s.Problems)
	for _, short := range []bool{false, true} {
		for _, width := range []int{0, term.MinColumns, term.UsualColumns} {
			var out strings.Builder
			Print(&term.Printer{Out: &out, Width: width}, &s, time.Now(), short)
			before, after, found := strings.Cut(out.String(), "\n    "+command+"\n  then repeat its changes\n")
			hasCondition := strings.HasSuffix(strings.Join(strings.Fields(before), " "), "only if it is safe, run:")
			if !found || !hasCondition || !strings.Contains(after, "runbooks/remedies.md") {
				t.Errorf("short=%t, width %d: got\n%s\nwant the condition, the command on its own line, the rest and the runbook", short, width, &out)
			}
		}
	}
}
