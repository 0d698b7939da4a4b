package pages

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"geodns/internal/base/problem"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

const problemReferenceIntro = `# Problem codes

Read this page if you need to look up a problem that ~geodns status~ reports. Scripts should match a problem's code,
because its text can change in any release. The [glossary](glossary.md) explains the terms on this page.

This command prints the codes of a server's current problems:

~~~sh
geodns status -o json | jq -r '.problems[].code'
~~~

If a problem has ~"unready": true~ in the JSON output, the server's HTTP check ~/readyz~ fails. All other problems are
warnings.

The column "reported by" says how you learn of a problem without reading the status:

- "status only" sends no [message](notifications.md).
- "~/readyz~" fails that check, and sends a warning. A certificate that only the API uses does neither. Nor does
  ~zone-diverged~ for an equal serial that comes from the zone's file.
- A name such as ~store~ is a [kind of incident](incidents.md#all-kinds), whose level decides who gets a message.
  With "possibly", that incident begins only if the fault does harm or lasts.

~geodns status~ prints one next step with each problem, and its command on a line of its own. In the JSON output, ~remedy~ is one line,
and ~command~ repeats its command. In the JSON of a reload or a rollback, ~warning-commands~ lists the commands that the warnings advise.
Where the table has a link, the linked page covers the other cases.

A problem ends with its cause, and a zone that you have removed raises
none, apart from a warning about the removal itself. For a problem that geodns remembers, the last column says what ends
it. The column is empty if the problem only describes the present state.
`

// TestProblemReference checks that docs/problems.md matches the table of codes.
func TestProblemReference(t *testing.T) {
	var want strings.Builder
	want.WriteString(strings.ReplaceAll(problemReferenceIntro, "~", "`"))
	var area problem.Area
	for _, row := range problem.Table() {
		if row.Area != area {
			area = row.Area
			fmt.Fprintf(&want, "\n## %s\n\n| code | meaning | reported by | what ends it |\n|---|---|---|---|\n", area)
		}
		fmt.Fprintf(&want, "| `%s` | %s | %s | %s |\n", row.Code, describeMeaning(row), describeAudience(row.Audience), row.Ends)
	}
	const page = "docs/problems.md"
	if suite.Writes() {
		must(t, os.WriteFile(project.Path(page), []byte(want.String()), 0o644))
	}
	if markdown.Read(t, page, strings.NewReplacer()) != want.String() {
		t.Errorf("%s differs from the table in package problem; run make generate", page)
	}
}

func describeMeaning(row problem.Row) string {
	if link := row.Code.Runbook(); link != "" && !strings.Contains(row.Meaning, "("+link+")") {
		return row.Meaning + " See [what to do](" + link + ")."
	}
	return row.Meaning
}

func describeAudience(a problem.Audience) string {
	var ways []string
	if a.Unready {
		ways = append(ways, "`/readyz`")
	}
	if a.Raises != "" {
		ways = append(ways, "`"+a.Raises+"`")
	}
	if a.LeftTo != "" {
		ways = append(ways, "possibly `"+a.LeftTo+"`")
	}
	return cmp.Or(strings.Join(ways, ", "), "status only")
}
