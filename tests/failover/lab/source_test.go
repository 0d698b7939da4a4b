package lab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// source yields the text of a zone. Samples and recipes are read from the tree, never copied.
type source struct {
	origin string
	// from names the sample or recipe, and is empty for a scenario's own records.
	from string
	text func(t testing.TB) string
}

// sample is a file in zones/.
func sample(origin string) source {
	path := "zones/" + origin + ".zone"
	return source{origin: origin, from: path, text: func(t testing.TB) string { return readTree(t, path) }}
}

// written is a zone of a scenario's own records.
func written(origin string, lines ...string) source {
	return source{origin: origin, text: func(testing.TB) string { return zoneHead }}.with(lines...)
}

const zoneHead = `$TTL 300
@   SOA ns1 hostmaster 1 3600 600 604800 3600
@   NS  ns1
@   NS  ns2
ns1 A   198.18.53.1
ns2 A   198.18.54.1
`

// recipe is the first block of records below a heading of the manual.
func recipe(page, heading string) source {
	// The recipes of this page are written to be appended to the demo's zone.
	onDemo := page == "docs/steering.md"
	s := source{origin: "example.org", from: page + ": " + heading}
	if onDemo {
		s.origin = "demo.example"
	}
	s.text = func(t testing.TB) string {
		if onDemo {
			return zoneHead + demoDeclarations(t) + zoneBlock(t, page, heading, 0)
		}
		return zoneHead + zoneBlock(t, page, heading, 0)
	}
	return s
}

// readmeZone is the complete zone in README, with the laboratory's name servers in place of its first paragraph.
func readmeZone() source {
	return source{origin: "example.org", from: "README.md", text: func(t testing.TB) string {
		_, records, _ := strings.Cut(zoneBlock(t, "README.md", "A complete zone", 0), "\n\n")
		return zoneHead + records
	}}
}

var (
	headingLine = regexp.MustCompile(`(?m)^#+ (.*)$`)
	fencedZone  = regexp.MustCompile("(?s)```zone\n(.*?)```")
)

// zoneBlock returns the records of the nth block between a heading and the next one.
func zoneBlock(t testing.TB, page, heading string, n int) string {
	t.Helper()
	text := readTree(t, page)
	sections := headingLine.Split(text, -1)[1:]
	for i, match := range headingLine.FindAllStringSubmatch(text, -1) {
		blocks := fencedZone.FindAllStringSubmatch(sections[i], -1)
		if match[1] == heading && n < len(blocks) {
			return blocks[n][1]
		}
	}
	t.Fatalf("%s has no zone block %d below the heading %q", page, n, heading)
	return ""
}

var demoCapacity = regexp.MustCompile(`; capacity=\d+`)

// demoDeclarations returns the demo's sites and web check, and the nodes that the demo generates. It
// omits the capacities, which are tiny so that the demo's own traffic fills them.
func demoDeclarations(t testing.TB) string {
	var b strings.Builder
	for line := range strings.Lines(readTree(t, "internal/tools/demo/zone.tmpl")) {
		if strings.Contains(line, "._site ") || strings.HasPrefix(line, "web._check ") {
			line = strings.ReplaceAll(line, "{{.Web}}", "8054")
			b.WriteString(demoCapacity.ReplaceAllString(line, ""))
		}
	}
	for i, site := range []string{"lon", "nyc", "tyo"} {
		for node := 1; node <= 2; node++ {
			fmt.Fprintf(&b, "%s%d._node TXT \"v=node1; addr=127.0.%d.%d\"\n", site, node, 201+i, node)
		}
	}
	return b.String()
}

// with appends records.
func (s source) with(lines ...string) source {
	before := s.text
	s.text = func(t testing.TB) string { return before(t) + "\n" + strings.Join(lines, "\n") + "\n" }
	return s
}

// replace edits the text, which must contain old.
func (s source) replace(old, replacement string) source {
	before := s.text
	s.text = func(t testing.TB) string {
		text := before(t)
		if !strings.Contains(text, old) {
			t.Fatalf("zone %s does not contain %q:\n%s", s.origin, old, text)
		}
		return strings.ReplaceAll(text, old, replacement)
	}
	return s
}

// amended puts the records of a recipe's later block in place of those with the same owners.
// Each record must be on one line, and name its owner.
func (s source) amended(page, heading string, n int) source {
	before := s.text
	s.text = func(t testing.TB) string {
		text := before(t)
		block := zoneBlock(t, page, heading, n)
		for line := range strings.Lines(block) {
			owner, _, _ := strings.Cut(line, " ")
			text = regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(owner)+` .*\n`).ReplaceAllString(text, "")
		}
		return text + block
	}
	return s
}
