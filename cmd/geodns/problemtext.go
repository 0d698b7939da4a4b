package main

import (
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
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

// cleanWarning keeps the line breaks around the command in a server's warning, and no others.
func cleanWarning(text string) styled {
	return styled(strings.Join(lists.Map(problem.SplitBlock(text), humanize.Text), "\n"))
}
