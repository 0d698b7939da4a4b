//go:build packages

package packages

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness/project"
)

// guideStep is a block of the guide with the comments "test: ACT" before it. A comment that no block follows directly is
// a step of its own, without a language.
type guideStep struct {
	page     string
	acts     []string
	language string
	text     string
}

var (
	guidePart = regexp.MustCompile("(?ms)^((?:<!-- test: [^\n]* -->\n)*)```(\\w*)\n(.*?)^```|^(<!-- test: [^\n]* -->)\n\n")
	guideAct  = regexp.MustCompile(`<!-- test: (.*) -->`)
	nextPage  = regexp.MustCompile(`(?m)^Next: \[.*\]\((.*)\)\.$`)
	prompt    = regexp.MustCompile(`(?m)^(\$|ns\d#|web\d#) `)
	// varying matches what differs between runs: dates, times, durations, commits and serials.
	varying = regexp.MustCompile(`\d{4}-\d\d-\d\d|\d\d:\d\d(?::\d\d)?\b|\b(?:[\d.]+(?:ms|[smhd]))+\b|\b[0-9a-f]{7,12}\b`)
)

var guideFolder = project.Path("docs/guide/")

// readPage returns the steps of a page, and the page that follows it, if any.
func readPage(t *testing.T, page string) (steps []guideStep, next string) {
	text, err := os.ReadFile(guideFolder + page)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range guidePart.FindAllStringSubmatch(string(text), -1) {
		step := guideStep{page: page, language: part[2], text: part[3]}
		for _, act := range guideAct.FindAllStringSubmatch(part[1]+part[4], -1) {
			step.acts = append(step.acts, act[1])
		}
		steps = append(steps, step)
	}
	if link := nextPage.FindSubmatch(text); link != nil {
		next = string(link[1])
	}
	return steps, next
}

// readGuide returns the steps of all pages, in the order in which the pages lead to each other.
func readGuide(t *testing.T) (steps []guideStep) {
	read := []string{"one-name.md"} // an alternative to the main way, which tests/moving/onename follows
	for page := "how-it-works.md"; page != ""; {
		read = append(read, page)
		own, next := readPage(t, page)
		steps = append(steps, own...)
		page = next
	}
	if all, _ := os.ReadDir(guideFolder); len(all) != len(read) {
		t.Fatalf("the links lead through %q, want all %d pages of the guide", read, len(all))
	}
	return steps
}

// exchange is a command of a console block, with the lines that the guide shows as its output.
type exchange struct {
	prompt  string
	command string
	shown   []string
}

func exchanges(console string) (all []exchange) {
	prompts := prompt.FindAllStringSubmatch(console, -1)
	for i, text := range prompt.Split(console, -1)[1:] {
		lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(text, "\\\n", "")), "\n")
		all = append(all, exchange{prompt: prompts[i][1], command: lines[0], shown: lines[1:]})
	}
	return all
}

// fits reports whether an output has the shown lines, in any order. Within a line, "..." stands for any text. A line that
// is only "..." allows further lines.
func (e exchange) fits(output string) bool {
	got := plainLines(strings.Split(output, "\n"))
	want := plainLines(e.shown)
	if !slices.Contains(want, "...") && len(got) != len(want) {
		return false
	}
	for _, line := range want {
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*") + "$")
		if line != "..." && !slices.ContainsFunc(got, pattern.MatchString) {
			return false
		}
	}
	return true
}

func plainLines(lines []string) (plain []string) {
	for _, line := range lines {
		if words := strings.Fields(varying.ReplaceAllString(line, "N")); len(words) > 0 {
			plain = append(plain, strings.Join(words, " "))
		}
	}
	return plain
}
