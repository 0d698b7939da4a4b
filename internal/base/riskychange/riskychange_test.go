package riskychange

import (
	"fmt"
	"testing"
)

func TestDecide(t *testing.T) {
	size := func(name string, count int, from Level) Version {
		return Version{Sizes: []Size{{Name: name, Unit: "records", Count: count, RefusedFrom: from}}}
	}
	flaws := func(list ...Flaw) Version { return Version{Flaws: list} }
	var (
		broken    = Flaw{ID: "syntax", Text: "syntax", RefusedFrom: Always}
		line      = Flaw{Summary: FailsTest, ID: "line", Text: "got fra", RefusedFrom: Commits}
		sameLine  = Flaw{Summary: FailsTest, ID: "line", Text: "got nyc", RefusedFrom: Commits}
		elsewhere = Flaw{ID: "elsewhere", Text: "elsewhere", RefusedFrom: Strict}
		doubt     = Flaw{ID: "doubt", Text: "doubt", RefusedFrom: Never}
	)
	for _, tt := range []struct {
		name        string
		change      Change
		found       string
		refusedFrom Level
	}{
		{"half is removed", Change{Before: size("a", 10, Always), After: size("a", 5, Always)}, "[]", Never},
		{"more is removed", Change{Before: size("a", 10, Commits), After: size("a", 4, Commits)}, "[6 of 10 records]", Commits},
		{"a small file shrinks", Change{Before: size("a", 9, Always), After: size("a", 1, Always)}, "[]", Never},
		{"a small file is emptied", Change{Before: size("a", 1, Strict), After: size("a", 0, Strict)}, "[1 of 1 records]", Strict},
		{"a new file is empty", Change{Before: size("a", 10, Always), After: size("b", 0, Always)}, "[]", Never},
		{"an old flaw", Change{Before: flaws(line), After: flaws(sameLine)}, "[]", Never},
		{"a new line fails in both", Change{Before: flaws(line), After: flaws(sameLine), NewExpectations: true}, "[got nyc]", Commits},
		{"a file stays broken", Change{Before: flaws(broken), After: flaws(broken)}, "[syntax]", Always},
		{"the worst comes first", Change{After: flaws(doubt, elsewhere)}, "[elsewhere doubt]", Strict},
		{"a doubt", Change{After: flaws(doubt)}, "[doubt]", Never},
	} {
		for level := Warn; level <= Strict; level++ {
			v := Decide(tt.change, Policy{Level: level, ShrinkLimit: 50})
			var found []string
			for _, l := range v.Losses {
				found = append(found, l.String())
			}
			for _, f := range v.Flaws {
				found = append(found, f.Text)
			}
			if want := level >= tt.refusedFrom; fmt.Sprint(found) != tt.found || v.Refused != want {
				t.Errorf("%s, at level %d: got %v, refused: %t; want %s, refused: %t", tt.name, level, found, v.Refused, tt.found, want)
			}
		}
	}
}
