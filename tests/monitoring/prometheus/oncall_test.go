package prometheus

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/markdown"
	"geodns/tests/harness/project"
)

// TestPagingAlertsHaveSections requires that an alert that wakes somebody up links to a section that names it, and
// that no other paging alert links to.
func TestPagingAlertsHaveSections(t *testing.T) {
	_, rules := readAlerts(t)
	owners := map[string]string{}
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			if r.Labels["severity"] != "page" {
				continue
			}
			target := r.Annotations["runbook"]
			if other := owners[target]; other != "" {
				t.Errorf("the paging alerts %s and %s both link to %s, want a section for each", other, r.Alert, target)
			}
			owners[target] = r.Alert
			file, anchor, _ := strings.Cut(target, "#")
			if !strings.Contains(section(markdown.Read(t, "docs/"+file, strings.NewReplacer()), anchor), "`"+r.Alert+"`") {
				t.Errorf("the alert %s links to %s, want a section that names the alert", r.Alert, target)
			}
		}
	}
	if len(owners) == 0 {
		t.Error("docs/alerts-short.yml has no alert with severity: page; has the format changed?")
	}
}

// section returns the text between the heading with an anchor and the next heading, or "".
func section(page, anchor string) string {
	page = markdown.WithoutBlocks(page)
	bodies := markdown.Heading.Split(page, -1)[1:]
	for i, m := range markdown.Heading.FindAllStringSubmatch(page, -1) {
		if markdown.Slug(m[1]) == anchor {
			return bodies[i]
		}
	}
	return ""
}

// TestOnCallPage keeps the page short, and the headlines that it quotes true.
func TestOnCallPage(t *testing.T) {
	const limit = 5000
	page := markdown.Read(t, "docs/on-call.md", strings.NewReplacer())
	if len(page) >= limit {
		t.Errorf("docs/on-call.md has %d bytes, want under %d", len(page), limit)
	}
	files, err := filepath.Glob(project.Path("internal/status/overview/*.go"))
	must(t, err)
	var source strings.Builder
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			text, err := os.ReadFile(file)
			must(t, err)
			source.Write(text)
		}
	}
	cells := strings.Join(regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(section(page, "which-runbook"), -1), "")
	quotes := regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cells, -1)
	if len(quotes) == 0 {
		t.Error("docs/on-call.md quotes no headline: has its format changed?")
	}
	for _, m := range quotes {
		for words := range strings.SplitSeq(m[1], " .. ") {
			if !strings.Contains(source.String(), words) {
				t.Errorf("docs/on-call.md quotes the headline %q, which is not in internal/status/overview", words)
			}
		}
	}
}
