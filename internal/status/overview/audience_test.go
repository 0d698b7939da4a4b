package overview

import (
	"cmp"
	"testing"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// A misspelt kind would silence a problem.
func TestProblemsNameKnownKinds(t *testing.T) {
	for _, row := range problem.Table() {
		name := cmp.Or(row.Audience.Raises, row.Audience.LeftTo)
		if _, isKnown := kinds()[name]; name != "" && !isKnown {
			t.Errorf("the row of %s names the incident %q, want a kind from kinds.go", row.Code, name)
		}
	}
}

func TestLossOfDataSendsOneMessage(t *testing.T) {
	for _, codes := range [][]problem.Code{
		{problem.UpdatesLost},
		{problem.UpdatesUnrecovered},
		{problem.UpdatesDropped},
		{problem.Exported},
		{problem.SecondaryReplaced},
		{problem.SecondaryReplaced, problem.CopySaved},
	} {
		all := lists.Map(codes, func(c problem.Code) problem.Problem {
			return problem.Problem{Code: c, Zone: "shop.example.", Text: "lost"}
		})
		list := scene{edit: func(in *Input) {
			in.Status.AllProblems = all
			in.Status.Problems = problem.Arrange(all)
		}}.overview(t).Incidents
		sent := where(list, func(x control.Incident) bool { return x.Cause == "" && (x.Level.IsAlarm() || x.NeedsPerson) })
		if len(sent) != 1 {
			t.Errorf("with %s, the incidents are %q, want one that sends a message", codes, listLevels(list))
		}
	}
}
