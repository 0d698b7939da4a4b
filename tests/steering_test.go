package tests

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"geodns/internal/dns/steertxt"
)

// TestTagTables checks that the tables in docs/tags.md match the tag definitions in the code.
func TestTagTables(t *testing.T) {
	const page = "../docs/tags.md"
	text, err := os.ReadFile(page)
	must(t, err)
	intro, _, _ := strings.Cut(string(text), "## ")
	switch want := intro + tagTables(); {
	case os.Getenv("GEODNS_TEST_WRITE") != "":
		must(t, os.WriteFile(page, []byte(want), 0o644))
	case string(text) != want:
		t.Error("docs/tags.md differs from the program's tags; run make generate")
	}
}

// tagTables returns one table per kind of steering record.
func tagTables() string {
	var b strings.Builder
	last := ""
	for _, d := range steertxt.Tags() {
		if d.Record != last {
			if last != "" {
				b.WriteString("\n")
			}
			fmt.Fprintf(&b, "## `_%s`\n\n| tag | values | default | meaning |\n|---|---|---|---|\n", d.Record)
			last = d.Record
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", d.Tag, cell(values(&d)), cell(without(&d)), cell(says(&d)))
	}
	return b.String()
}

func values(d *steertxt.TagDoc) string {
	if d.Repeats {
		return d.Values + "; repeats"
	}
	return d.Values
}

func without(d *steertxt.TagDoc) string {
	if d.Required {
		return "an error"
	}
	return d.Default
}

func says(d *steertxt.TagDoc) string {
	var types []string
	for _, t := range d.Types {
		types = append(types, string(t))
	}
	text := d.Text
	if types != nil {
		text = strings.Join(types, ", ") + ": " + text
	}
	return text + ": `" + d.Example + "`"
}

// cell escapes text for a Markdown table.
func cell(s string) string { return strings.ReplaceAll(s, "|", `\|`) }
