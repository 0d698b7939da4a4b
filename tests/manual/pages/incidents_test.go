package pages

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"geodns/internal/base/humanize"
	"geodns/internal/status/overview"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

// TestIncidentReference checks that docs/incidents.md ends with the table of kinds.
func TestIncidentReference(t *testing.T) {
	page, header := project.Path("docs/incidents.md"), "| kind | level | wait |\n|---|---|---|\n"
	var want strings.Builder
	for _, row := range overview.KindRows() {
		kind := "`" + row.Kind + "`"
		if row.Runbook != "" {
			kind = "[" + kind + "](" + row.Runbook + ")"
		}
		wait := ""
		if row.Patience > 0 {
			wait = humanize.Span(row.Patience)
		}
		level := string(row.Level)
		if row.NeedsPerson {
			level += ", with a message"
		}
		fmt.Fprintf(&want, "| %s | %s | %s |\n", kind, level, wait)
	}
	text, err := os.ReadFile(page)
	must(t, err)
	intro, got, _ := strings.Cut(string(text), header)
	if suite.Writes() {
		must(t, os.WriteFile(page, []byte(intro+header+want.String()), 0o644))
	} else if got != want.String() {
		t.Errorf("%s lists\n%s\nwant\n%s\nrun make generate", page, got, &want)
	}
}
