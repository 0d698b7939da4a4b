package problem

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"geodns/internal/base/humanize"
)

func TestCommandIsSetApart(t *testing.T) {
	down := Problem{Text: "down"}
	advised := humanize.Advised{Err: errors.New("full"), Remedy: "if that is intended, run x --force"}
	for _, c := range []struct {
		problem    Problem
		line, json string
		block      []string
	}{
		{down, "down", "", []string{"down"}},
		{down.Advise("run", "x"), "down; run x", "run\nx", []string{"down; run:", "    x"}},
		{down.Advise("run", "x").Then("then y"), "down; run x; then y", "run\nx\nthen y", []string{"down; run:", "    x", "  then y"}},
		{
			Workflows{Config: Pulled}.Redirect(Problem{Code: ReloadFailed, Text: "down"}.Advise("run", "x")),
			"down; run x; make any edit in your clone, and push it", "run\nx\nmake any edit in your clone, and push it",
			[]string{"down; run:", "    x", "  make any edit in your clone, and push it"},
		},
		// The beginning of another command is not the command.
		{Problem{Text: "down", Remedy: "run x --force", Command: "x"}, "down; run x --force", "run x --force", []string{"down; run x --force"}},
		{
			Problem{Text: "disk: "}.Quote(fmt.Errorf("write: %w", advised), "x --force"),
			"disk: write: full; if that is intended, run x --force", "if that is intended, run\nx --force",
			[]string{"disk: write: full; if that is intended, run:", "    x --force"},
		},
	} {
		p := c.problem
		if got := SplitBlock(p.Block()); !slices.Equal(got, c.block) || JoinBlock(p.Block()) != c.line || p.String() != c.line {
			t.Errorf("%q has the block %q, which is joined to %q; want %q and %q", p, got, JoinBlock(p.Block()), c.block, c.line)
		}
		plain, decoded := decodeBothWays(t, p)
		if plain.Remedy != c.json || decoded.String() != c.line || decoded.Step() != p.Step() {
			t.Errorf("%q has the remedy %q in JSON, and is decoded as %+v; want %q and %+v", p, plain.Remedy, decoded.Step(), c.json, p.Step())
		}
	}
}

func TestLineBreakInNameIsNoCommand(t *testing.T) {
	if _, got := decodeBothWays(t, Problem{Remedy: "delete a\nreboot"}); got.Command != "" {
		t.Errorf("the decoded command is %q, want none", got.Command)
	}
	got := SplitBlock(Problem{Text: "a:\n    reboot"}.Advise("run", "x").Block())
	if want := []string{"a:?    reboot; run:", "    x"}; !slices.Equal(got, want) {
		t.Errorf("the block is %q, want %q", got, want)
	}
}

// decodeBothWays returns a problem of a status as a script gets it, and as a command does.
func decodeBothWays(t *testing.T, p Problem) (plain, decoded Problem) {
	t.Helper()
	var forScript []Problem
	var forCommand List
	data, err := json.Marshal(List{p})
	if err = errors.Join(err, json.Unmarshal(data, &forScript), json.Unmarshal(data, &forCommand)); err != nil {
		t.Fatal(err)
	}
	return forScript[0], forCommand[0]
}
