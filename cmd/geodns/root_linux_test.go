package main

import (
	"strings"
	"testing"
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
