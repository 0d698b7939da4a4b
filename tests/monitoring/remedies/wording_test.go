package remedies

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/base/problem"
	"geodns/tests/harness/markdown"
)

// maxWords limits a remedy, with its command. More words than that hold an alternative, which belongs in the runbook.
const maxWords = 40

// order matches a request to run a command.
var order = regexp.MustCompile(`\b(run|with|of) (geodns [a-z]|dig |systemctl )`)

// checkWording fails the case unless a remedy is short, and its first command is set apart.
func (l *lab) checkWording(p problem.Problem) {
	l.Helper()
	if n := len(strings.Fields(p.Remedy)); n > maxWords {
		l.Errorf("the remedy of %s has %d words, want at most %d: %s", p.Code, n, maxWords, p.Remedy)
	}
	if step := p.Step(); step.Command == "" && order.MatchString(p.Remedy) {
		l.Errorf("the remedy of %s is %q, want its command set apart", p.Code, p.Remedy)
	}
}

// checkPrinted returns an error unless the status prints a problem's command whole, on a line of its own.
func (s *server) checkPrinted(p problem.Problem) error {
	command := p.Step().Command
	if command == "" {
		return nil
	}
	out, _ := s.try("geodns status --long")
	if !slices.ContainsFunc(strings.Split(out, "\n"), func(line string) bool { return strings.TrimSpace(line) == command }) {
		return fmt.Errorf("geodns status --long has no line %q:\n%s", command, out)
	}
	return nil
}

// runbook returns the section that the status links to, with the zone in place of ZONE, for a case that follows an alternative.
func (r report) runbook() report {
	l := r.from.lab
	l.Helper()
	page, anchor, _ := strings.Cut(r.problem.Code.Runbook(), "#")
	if page == "" {
		l.Fatalf("%s has no runbook, want one with the alternatives to %q", r.problem.Code, r.problem.Remedy)
	}
	text := markdown.Read(l.T, "docs/"+page, strings.NewReplacer("ZONE", r.problem.Zone, "example.org", r.problem.Zone))
	section := regexp.MustCompile(`(?ims)^#+ ` + strings.ReplaceAll(anchor, "-", " ") + `$(.*?)(^#|\z)`).FindString(text)
	r.line = strings.ReplaceAll(strings.Join(strings.Fields(section), " "), "`", ";") // which ends a command
	return r
}
