package tests

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"geodns/internal/base/problem"
)

const problemReferenceIntro = `# Problem codes

~geodns status~ prints each problem with its remedy. In ~geodns status -o json~, each entry of ~problems~ also has one of
the codes below. Scripts should match the code, because the text can change in any release. This page is generated from the code.

~~~sh
geodns status -o json | jq -r '.problems[].code'
~~~

A problem with ~"unready": true~ fails ~/readyz~, and the others are warnings. The [metric](metrics.md) ~geodns_role_problems~
counts the codes of the last two sections.

A problem ends when its cause is repaired. A warning about a past event, such as ~store-rebuilt~, ends as its remedy says.
Problems with received messages stay listed after the last bad message: for one minute in a fleet, and for two with the PROXY protocol.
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
	if os.Getenv("GEODNS_TEST_WRITE") != "" {
		must(t, os.WriteFile("../"+page, []byte(want.String()), 0o644))
	}
	if document(t, page, strings.NewReplacer()) != want.String() {
		t.Errorf("%s differs from the table in package problem; run make generate", page)
	}
}
