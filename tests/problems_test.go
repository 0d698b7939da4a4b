package tests

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"geodns/internal/base/problem"
	"geodns/tests/suite"
)

const problemReferenceIntro = `# Problem codes

This page lists the codes of the problems that ~geodns status~ reports. Scripts should match a problem's code, because
its text can change in any release. The [glossary](glossary.md) explains the terms on this page.

This command prints the codes of a server's current problems:

~~~sh
geodns status -o json | jq -r '.problems[].code'
~~~

If a problem has ~"unready": true~ in the JSON output, the server's HTTP check ~/readyz~ fails. All other problems are
warnings.

~geodns status~ prints a remedy with each problem. Most problems disappear once you repair the cause. Some warnings, such
as ~store-rebuilt~, report a past event. Their remedy says how to clear them.

Some warnings stay for a short time after the repair. Warnings about another name server's messages, such as
~fleet-wrong-key~, stay for one minute. ~proxy-header-invalid~ and ~proxy-unlisted~ stay for two minutes.
`

// TestProblemReference checks that docs/problems.md matches the table of codes.
func TestProblemReference(t *testing.T) {
	var want strings.Builder
	want.WriteString(strings.ReplaceAll(problemReferenceIntro, "~", "`"))
	var area problem.Area
	for _, row := range problem.Table() {
		if row.Area != area {
			area = row.Area
			fmt.Fprintf(&want, "\n## %s\n\n| code | meaning |\n|---|---|\n", area)
		}
		fmt.Fprintf(&want, "| `%s` | %s |\n", row.Code, row.Meaning)
	}
	const page = "docs/problems.md"
	if suite.Writes() {
		must(t, os.WriteFile("../"+page, []byte(want.String()), 0o644))
	}
	if document(t, page, strings.NewReplacer()) != want.String() {
		t.Errorf("%s differs from the table in package problem; run make generate", page)
	}
}
