// Package markdown reads the pages of the manual for tests, and checks links to them.
package markdown

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/project"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^```.*?^```")
	// Heading matches a heading, and captures its title.
	Heading   = regexp.MustCompile(`(?m)^#+ (.*)`)
	notInSlug = regexp.MustCompile(`[^\w -]`)
)

// Read returns a file of the source tree, with the test's ports in place of those that it shows.
func Read(t *testing.T, file string, ports *strings.Replacer) string {
	text, err := os.ReadFile(project.Path(file))
	if err != nil {
		t.Fatal(err)
	}
	return ports.Replace(string(text))
}

// Blocks joins the code blocks whose label matches a pattern.
func Blocks(text, label string) (joined string) {
	for i, part := range strings.Split(text, "\n```") {
		if kind, body, _ := strings.Cut(part, "\n"); i%2 == 1 && regexp.MustCompile("^("+label+")$").MatchString(kind) {
			joined += body + "\n"
		}
	}
	return joined
}

// Below returns the text between the heading with a title and the next heading of a section.
func Below(t *testing.T, page, title string) string {
	t.Helper()
	_, text, found := strings.Cut(page, "# "+title+"\n")
	if !found {
		t.Fatalf("the page has no heading %q", title)
	}
	text, _, _ = strings.Cut(text, "\n##")
	return text
}

// Slug returns the anchor that GitHub gives to a heading.
func Slug(title string) string {
	return strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}

// LinkProblems checks a path from the root of the tree, with an optional anchor.
func LinkProblems(tree fs.FS, target string) []string {
	file, anchor, _ := strings.Cut(target, "#")
	if _, err := fs.Stat(tree, file); err != nil {
		return []string{target + ": no such file"}
	}
	if anchor == "" {
		return nil
	}
	text, _ := fs.ReadFile(tree, file) // an unreadable file has no sections
	for _, m := range Heading.FindAllStringSubmatch(WithoutBlocks(string(text)), -1) {
		if Slug(m[1]) == anchor {
			return nil
		}
	}
	return []string{target + ": no such section"}
}

// WithoutBlocks removes the code blocks from a page.
func WithoutBlocks(text string) string { return codeBlock.ReplaceAllString(text, "") }
