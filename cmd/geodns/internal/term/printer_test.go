package term

import (
	"errors"
	"strings"
	"testing"

	"geodns/internal/control"
)

func TestPrinterCleansItsArguments(t *testing.T) {
	const hostile = "a\x1b[2J\n\tb"
	var out strings.Builder
	w := &Printer{Out: &out, Colour: true}
	w.Printf("%-10s|%v|%s|%v|%*d|%.1f\n", hostile, errors.New(hostile), control.KeyPhase(hostile), []string{hostile}, 3, 7, 0.25)
	w.Printf("%s|%s|%s\n", w.Paint(Red, hostile), Cells(hostile, "c"), CleanLines(hostile))
	const want = "a?[2J??b  |a?[2J??b|a?[2J??b|[a?[2J??b]|  7|0.2\n" + "\x1b[31ma?[2J??b\x1b[0m|a?[2J??b\tc|a?[2J\n\tb\n"
	if out.String() != want {
		t.Errorf("got  %q\nwant %q", out.String(), want)
	}
}

func TestCleanLinesKeepsLayout(t *testing.T) {
	if got := CleanLines("Did you mean this?\n\tdrain\r\n"); got != "Did you mean this?\n\tdrain?\n" {
		t.Errorf("cleanLines = %q, want only the CR replaced", got)
	}
}
