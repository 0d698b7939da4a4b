package problem

import (
	"fmt"
	"slices"
	"testing"

	"geodns/internal/base/humanize"
)

func TestArrange(t *testing.T) {
	reasons, warnings := Lines(Arrange([]Problem{
		{Code: "z", Text: "2 more"},
		{Code: NotServing, Text: "down", Remedy: "start it"},
		{Code: "b", Text: "other"},
		{Code: "z", Zone: "y.", Text: "y"},
		{Code: "z", Zone: "x.", Text: "x"},
	}))
	if !slices.Equal(reasons, []string{"down; start it"}) || !slices.Equal(warnings, []string{"x", "y", "2 more", "other"}) {
		t.Errorf("Lines = %q, %q; want one reason with its remedy, and the warnings x, y, 2 more, other", reasons, warnings)
	}
}

func TestArrangeCapsEachCode(t *testing.T) {
	for n, last := range map[int]string{humanize.MaxListed + 1: "z20.", 50: "30 more problems of this kind (zone-file-broken)"} {
		var all []Problem
		for i := range n {
			zone := fmt.Sprintf("z%02d.", n-1-i)
			all = append(all, Problem{Code: FileBroken, Zone: zone, Text: zone})
		}
		reasons, warnings := Lines(Arrange(append(all, Problem{Code: "one", Text: "kept"})))
		if len(reasons) != humanize.MaxListed+1 || reasons[0] != "z00." || reasons[humanize.MaxListed] != last || len(warnings) != 1 {
			t.Errorf("%d problems: Lines = %q, %q; want %d reasons from z00. to %q, and one warning", n, reasons, warnings, humanize.MaxListed+1, last)
		}
	}
}
