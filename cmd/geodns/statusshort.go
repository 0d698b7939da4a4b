package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// The short status fits a screen of this size. Only a command or a path may be wider, so that it can be copied.
const (
	screenLines   = 24
	screenColumns = 100
)

const (
	footerLines   = 4 // with the empty line above it, and the count of what did not fit
	paragraphRoom = 6 // lines, if the screen has room
)

// shortStatus prints the worst outage with its next step, then the other headlines and the remarks of the long
// status that no incident explains. It counts those that do not fit.
func shortStatus(w *printer, s *control.Status, now time.Time) {
	outages := control.Outages(s.Incidents)
	var rest [][]styled
	for _, o := range outages[1:] {
		if o.Kind != control.KindWarnings { // the remarks have them
			rest = append(rest, wrap(w, levelColour(o.Level), "Also: ", briefly(&o), 2))
		}
	}
	for _, text := range unexplained(s, now) {
		rest = append(rest, wrap(w, "", "! ", text, paragraphRoom))
	}
	const room = screenLines - footerLines
	lines := outageLines(w, &outages[0], paragraphRoom)
	for limit := paragraphRoom - 1; limit > 0 && len(lines)+len(outages)-1 > room; limit-- {
		lines = outageLines(w, &outages[0], limit)
	}
	for len(rest) > 0 && len(lines)+len(rest[0]) <= room {
		lines, rest = append(lines, rest[0]...), rest[1:]
	}
	if len(rest) > 0 {
		lines = append(lines, w.paint(yellow, "! "+plain.Count(len(rest), "more message")+" did not fit."))
	}
	for _, line := range slices.Concat(lines, []styled{""}, wrap(w, "", "", serverSummary(s), 1)) {
		w.printf("%s\n", line)
	}
	if r := s.Role; r != nil && r.Term != 0 && r.Takeover != nil && !r.Takeover.Protected {
		w.printf("To see why takeover is not ready, and for all details, run geodns status --long.\n")
		return
	}
	w.printf("For all details, run geodns status --long.\n")
}

// briefly returns the headlines of an outage, and for a drain whether it is safe to switch off.
func briefly(o *control.Outage) string {
	text := strings.Join(append([]string{o.Headline}, o.Effects()...), " ")
	if a := o.Answer(control.SwitchOffQuestion); a != nil {
		text += " " + a.Question + " " + a.Short
	}
	return text
}

// outageLines formats an outage with at most limit lines for each part but the next step.
func outageLines(w *printer, o *control.Outage, limit int) []styled {
	lines := wrap(w, levelColour(o.Level), "", o.Headline, 2)
	if o.Kind == control.KindWarnings || o.Kind == control.KindDegraded {
		return lines // the remarks follow
	}
	lines = append(lines, wrap(w, "", "  ", o.Detail, limit)...)
	for i, text := range o.Effects() {
		if i == limit {
			lines = append(lines, styled(fmt.Sprintf("  - and %d more", len(o.Effects())-i)))
			break
		}
		lines = append(lines, wrap(w, "", "  - ", text, limit)...)
	}
	for _, a := range o.Advice {
		room := limit
		if a.Question == control.TodoQuestion {
			room = paragraphRoom
		}
		lines = append(lines, wrap(w, "", adviceLabel(a.Question), a.Short+" "+a.Long, room)...)
		for _, command := range a.Commands {
			lines = append(lines, "      "+w.paint(bold, command))
		}
	}
	if o.Runbook != "" {
		lines = append(lines, runbookLines(w, o.Runbook, min(limit, 2))...)
	}
	return lines
}

// runbookLines names the section apart from the file, so that the path can be given to a pager.
func runbookLines(w *printer, link string, limit int) []styled {
	page, anchor, hasSection := strings.Cut(link, "#")
	label, file := adviceLabel("Runbook"), installedDocs()+"/"+page
	text := file
	if hasSection {
		text += fmt.Sprintf(" under %q", strings.ReplaceAll(anchor, "-", " "))
	}
	if len(label+file+dots) >= screenColumns { // wrap would break the path
		return []styled{w.paint("", label+plain.Text(text))}
	}
	return wrap(w, "", label, text, limit)
}

// unexplained returns the remarks of the long status, without the problems that an incident explains.
func unexplained(s *control.Status, now time.Time) (list []string) {
	// The other outages show only their headlines, so their remedies stay.
	worst := control.Outages(s.Incidents)[0]
	var explained []problem.Code
	for _, x := range append(worst.Consequences, worst.Incident) {
		explained = append(explained, x.Explains...)
	}
	rest := *s
	if len(explained) > 0 { // early releases send only the lines, and explain nothing
		problems := slices.DeleteFunc(slices.Clone(s.Problems), func(p problem.Problem) bool { return slices.Contains(explained, p.Code) })
		rest.Reasons, rest.Warnings = problem.Lines(problems)
	}
	detailsText(&printer{w: io.Discard, onRemark: func(text string) { list = append(list, text) }}, &rest, now)
	return list
}

func serverSummary(s *control.Status) string {
	text := fmt.Sprintf("%s, %s, %.0f queries/s.", stateText(&printer{}, s), plain.Count(s.Zones, "zone"), s.Queries.PerSecond)
	r := s.Role
	if r == nil || r.Term == 0 {
		return "This server: " + text
	}
	text = fmt.Sprintf("This is %s: %s Primary: %s.", r.Self, text, r.Primary)
	if t := r.Takeover; t != nil && t.Protected {
		text += " Automatic takeover: ready."
	} else if t != nil && !t.Etcd {
		text += " Automatic takeover: unavailable."
	} else if t != nil {
		text += " Automatic takeover: at risk."
	}
	return text
}

const dots = " ..."

// wrap breaks text into at most limit lines that hang below a label, and marks a cut with dots.
func wrap(w *printer, colour, label, text string, limit int) (lines []styled) {
	width := screenColumns - len(label)
	for rest := []rune(strings.TrimSpace(plain.Text(text))); len(rest) > 0 && len(lines) < limit; {
		line, end := string(rest), ""
		if len(rest) > width {
			if len(lines) == limit-1 {
				end = dots
			}
			line = string(rest[:max(1, width-len(end))])
			if i := strings.LastIndexByte(line, ' '); i > 0 {
				line = line[:i]
			}
		}
		lines = append(lines, w.paint(colour, label+line+end))
		label, rest = strings.Repeat(" ", len(label)), []rune(strings.TrimSpace(string(rest)[len(line):]))
	}
	return lines
}
