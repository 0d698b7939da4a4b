package term

import (
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
)

// FormatAfterLead returns a problem's command, the rest of its remedy, and where to read more.
func FormatAfterLead(w *Printer, p problem.Problem) (lines []Styled) {
	if step := p.Step(); step.Command != "" {
		lines = append([]Styled{"    " + w.Paint(Bold, step.Command)}, Wrap(w, "", "  ", step.Rest, Unlimited)...)
	}
	if link := p.Code.Runbook(); link != "" && p.Remedy != "" {
		lines = append(lines, Wrap(w, "", "  Other cases: ", LocateSection(link), Unlimited)...)
	}
	return lines
}

// FormatWarning gives the command in a server's warning a line of its own. commands lists the candidates.
func FormatWarning(warning string, commands ...string) Styled {
	step := problem.FindStep(warning, commands...)
	text := humanize.Text(step.Lead())
	if step.Command != "" {
		text += "\n    " + humanize.Text(step.Command)
	}
	if step.Rest != "" {
		text += "\n  " + humanize.Text(step.Rest)
	}
	return Styled(text)
}
