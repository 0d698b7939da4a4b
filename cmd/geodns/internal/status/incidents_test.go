package status

import (
	"fmt"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/term"
)

func TestLongRunbookPathStaysWhole(t *testing.T) {
	page := strings.Repeat("long/", 20) + "page.md"
	lines := formatRunbook(&term.Printer{Width: term.MaxColumns}, page+"#first-step")
	if want := term.InstalledDocs() + "/" + page; !strings.Contains(fmt.Sprint(lines), want) {
		t.Errorf("the status prints %q, want %s on one line", lines, want)
	}
}
