package problem

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"geodns/internal/base/humanize"
)

func TestCommandIsSetApart(t *testing.T) {
	down := Problem{Text: "down"}
	advised := humanize.Advised{Err: errors.New("full"), Remedy: "if that is intended, run x --force"}
	for _, c := range []struct {
		problem Problem
		line    string
		step    Step
	}{
		{down, "down", Step{Intro: "down"}},
		{down.Advise("run", "x"), "down; run x", Step{"down; run", "x", ""}},
		{down.Advise("run", "x").Then("then y"), "down; run x; then y", Step{"down; run", "x", "then y"}},
		{
			Workflows{Config: Pulled}.Redirect(Problem{Code: ReloadFailed, Text: "down"}.Advise("run", "x")),
			"down; run x; edit files only in your clone, and push",
			Step{"down; run", "x", "edit files only in your clone, and push"},
		},
		// The beginning of another command is not the command.
		{Problem{Text: "down", Remedy: "run x --force", Command: "x"}, "down; run x --force", Step{Intro: "down; run x --force"}},
		{
			Problem{Text: "disk: "}.Quote(fmt.Errorf("write: %w", advised), "x --force"),
			"disk: write: full; if that is intended, run x --force",
			Step{"disk: write: full; if that is intended, run", "x --force", ""},
		},
	} {
		var warnings, commands []string
		AppendWarnings(&warnings, &commands, Problem{Text: "other"}.Advise("run", "z"), c.problem)
		if got := FindStep(warnings[1], commands...); warnings[1] != c.line || got != c.step {
			t.Errorf("got the warning %q with the step %q, want %q with %q", warnings[1], got, c.line, c.step)
		}
	}
}

// Regression: the JSON had a command that the remedy did not advise.
func TestCommandOutsideRemedyIsDropped(t *testing.T) {
	for remedy, want := range map[string]string{"run geodns reload": "geodns reload", "revert the commit and push": ""} {
		p := Problem{Text: "down", Remedy: remedy, Command: "geodns reload"}
		var warnings, commands []string
		AppendWarnings(&warnings, &commands, p)
		if got := Arrange([]Problem{p})[0].Command; got != want || strings.Join(commands, "") != want {
			t.Errorf("with the remedy %q, got the commands %q and %q, want %q", remedy, got, commands, want)
		}
	}
}
