package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestHelpWrapsFlagsOnlyOnATerminal(t *testing.T) {
	const limit = 100
	findLongestLine := func(text string) (longest string) {
		for line := range strings.Lines(text) {
			if len(line) > len(longest) {
				longest = line
			}
		}
		return longest
	}
	if line := findLongestLine(runOnTerminal(t, "check", "--help")); len(line) > limit {
		t.Errorf("a terminal got the line %q, want at most %d characters", line, limit)
	}
	var piped strings.Builder
	run([]string{"check", "--help"}, &piped, &piped)
	if line := findLongestLine(piped.String()); len(line) <= limit {
		t.Errorf("the longest line in a pipe is %q, want each flag on one line", line)
	}
}

func TestHelpFitsTheTerminal(t *testing.T) {
	const width = 80
	root := newRoot()
	for _, cmd := range slices.Concat([]*cobra.Command{root}, root.Commands(), runnableBelow(root)) {
		help := runOnTerminal(t, append(strings.Fields(cmd.CommandPath())[1:], "--help")...)
		help = strings.ReplaceAll(help, "\r", "")
		for line := range strings.SplitSeq(help, "\n") {
			if len(line) > width && !strings.HasPrefix(line, "  geodns ") {
				t.Errorf("%s --help has the line %q, want at most %d characters", cmd.CommandPath(), line, width)
			}
		}
		joinWords := func(text string) string { return strings.Join(strings.Fields(text), " ") }
		if !strings.Contains(help, cmd.Example) || !strings.Contains(joinWords(help), joinWords(cmd.Long)) {
			t.Errorf("%s --help prints\n%swant all of its text, and unchanged examples", cmd.CommandPath(), help)
		}
	}
}
