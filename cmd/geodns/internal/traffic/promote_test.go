package traffic

import (
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

// A file that the former primary held for a mistake differs from the served zone, although the checkout is up to date.
func TestHeldFileMayHaveBeenRefused(t *testing.T) {
	var out strings.Builder
	heldText(term.NewPrinter(&out), &control.HeldFile{Zone: "example.org.", File: "example.org.zone"})
	for _, want := range []string{"refused the same edit", "geodns pull", "geodns zone reload example.org."} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want it to contain %q", &out, want)
		}
	}
}
