package overview

import (
	"fmt"
	"testing"

	"geodns/internal/base/problem"
)

// Regression: 300 warnings were counted as 21, because the status lists only 20 of a kind, and a line for the rest.
func TestUnlistedWarningsAreCounted(t *testing.T) {
	o := scene{edit: func(in *Input) {
		for i := range 300 {
			p := problem.Problem{Code: problem.AliasEmpty, Zone: fmt.Sprintf("c%d.example.", i), Text: "the target has no address"}
			in.Status.AllProblems = append(in.Status.AllProblems, p)
		}
		in.Status.Problems = problem.Arrange(in.Status.AllProblems)
	}}.overview(t)
	if got, want := o.Incidents[0].Headline, "This name server has 300 warnings."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
