package main

import (
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// printProblems prints the problems that make the server degraded, and then its warnings.
func printProblems(w *printer, s *control.Status) {
	if len(s.Problems) == 0 { // early releases send only the lines
		for _, reason := range s.Reasons {
			w.remark(red, reason)
		}
		for _, text := range s.Warnings {
			w.remark(yellow, text)
		}
	}
	for _, p := range s.Problems {
		if p.Unready {
			w.remarkOn(red, p)
		}
	}
	for _, p := range s.Problems {
		if !p.Unready {
			w.remarkOn(yellow, p)
		}
	}
}

// formatBriefly returns a problem for the short status. It cuts a long text, but never the remedy.
func formatBriefly(w *printer, p problem.Problem) []styled {
	lines := wrap(w, "", "! ", p.Lead(), unlimited)
	if cut := wrap(w, "", "! ", p.Text, paragraphRoom); p.Remedy == "" {
		lines = cut
	} else if len(cut) < len(wrap(w, "", "! ", p.Text, unlimited)) {
		lines = slices.Concat(cut, wrap(w, "", "  ", p.Step().Lead(), unlimited))
	}
	return append(lines, formatAfterLead(w, p)...)
}

// formatAfterLead returns a problem's command, the rest of its remedy, and where to read more.
func formatAfterLead(w *printer, p problem.Problem) (lines []styled) {
	if step := p.Step(); step.Command != "" {
		lines = append([]styled{"    " + w.paint(bold, step.Command)}, wrap(w, "", "  ", step.Rest, unlimited)...)
	}
	if link := p.Code.Runbook(); link != "" && p.Remedy != "" {
		lines = append(lines, wrap(w, "", "  Other cases: ", locateSection(link), unlimited)...)
	}
	return lines
}

// formatWarning gives the command in a server's warning a line of its own. commands lists the candidates.
func formatWarning(warning string, commands ...string) styled {
	step := problem.FindStep(warning, commands...)
	text := humanize.Text(step.Lead())
	if step.Command != "" {
		text += "\n    " + humanize.Text(step.Command)
	}
	if step.Rest != "" {
		text += "\n  " + humanize.Text(step.Rest)
	}
	return styled(text)
}
