package humanize

import (
	"fmt"
	"slices"
)

// GapKind says what happened to a part of a command's input.
type GapKind string

const (
	Skipped   GapKind = "skipped"    // it could not be read
	Cut       GapKind = "cut"        // it ends early, or exceeds a limit
	Guessed   GapKind = "guessed"    // a default stands in for it
	WrongSide GapKind = "wrong-side" // it comes from another version than the one asked for
	// Unnamed is input that lies beside what the user named. It fails a limit, but no other judgement.
	Unnamed GapKind = "unnamed"
)

// Gap is a part of the input that a command has not fully read. Text has the place and the remedy.
type Gap struct {
	Kind GapKind `json:"kind"`
	Text string  `json:"text"`
}

// Gaps lists what a result does not cover. A command that judges must not pass while there are any.
type Gaps []Gap

// Add appends a gap.
func (g *Gaps) Add(kind GapKind, format string, args ...any) {
	*g = append(*g, Gap{kind, Text(fmt.Sprintf(format, args...))})
}

// Fatal returns the gaps that fail a command without a limit.
func (g Gaps) Fatal() Gaps {
	return slices.DeleteFunc(slices.Clone(g), func(one Gap) bool { return one.Kind == Unnamed })
}

// Summary returns the sentence that qualifies a result, or "" if there are no gaps.
func (g Gaps) Summary() string {
	if len(g) == 0 {
		return ""
	}
	return "The result is incomplete: " + Count(len(g), "input") + " could not be fully read."
}
