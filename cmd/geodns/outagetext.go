package main

import (
	"fmt"
	"slices"
	"strings"

	"geodns/internal/control"
)

// formatOutage returns an outage's lines for every form of the status. In the short form, each part but the next step
// has at most limit lines. The long form is unlimited.
func formatOutage(w *printer, o *control.Outage, limit int) []styled {
	headline := wrap(w, levelColour(o.Level), "", o.Headline, max(2, limit))
	detail := wrap(w, "", "  ", o.Detail, limit)
	advice := formatAdvice(w, o.Advice, limit)
	runbook := formatRunbook(w, o.Runbook)
	repeatsRemarks := o.Kind == control.KindWarnings || o.Kind == control.KindDegraded
	switch {
	case limit != unlimited && repeatsRemarks:
		return headline
	case limit != unlimited:
		return slices.Concat(headline, detail, formatEffects(w, o.Effects(), limit), advice, runbook)
	case repeatsRemarks, o.Level == control.LevelOK:
		detail = nil // the rest of the long form says the same
	}
	// Scripts look for advice right below a headline, so only the consequence that it is about comes between.
	var before, after control.Outage
	for _, c := range o.Consequences {
		if isAboutPrimary(c) {
			before.Consequences = append(before.Consequences, c)
		} else {
			after.Consequences = append(after.Consequences, c)
		}
	}
	return slices.Concat(headline, formatEffects(w, before.Effects(), limit), advice, formatEffects(w, after.Effects(), limit), detail, runbook)
}

func isAboutPrimary(x control.Incident) bool { return x.Kind == control.KindPrimary }

func formatEffects(w *printer, effects []string, limit int) (lines []styled) {
	for _, text := range firstOf(effects, limit) {
		lines = append(lines, wrap(w, "", "  - ", text, limit)...)
	}
	if more := len(effects) - limit; more > 0 {
		lines = append(lines, styled(fmt.Sprintf("  - and %d more", more)))
	}
	return lines
}

func formatAdvice(w *printer, list []control.Advice, limit int) (lines []styled) {
	indent := styled("      ")
	if w.width == 0 {
		indent = styled(adviceLabel("") + "  ")
	}
	for _, a := range list {
		room := limit
		if len(a.Commands) > 0 {
			room = unlimited // the text ends with the condition for the commands
		} else if a.Question == control.TodoQuestion {
			room = max(limit, paragraphRoom)
		}
		lines = append(lines, formatAnswer(w, a.Question, a.Short+" "+a.Long, room)...)
		for _, command := range a.Commands {
			lines = append(lines, indent+w.paint(bold, command))
		}
	}
	return lines
}

func formatRunbook(w *printer, link string) []styled {
	if link == "" {
		return nil
	}
	return formatAnswer(w, "Runbook", locateSection(link), unlimited)
}

// locateSection names a link's section apart from the file, so that the path can be given to a pager.
func locateSection(link string) string {
	page, anchor, hasSection := strings.Cut(link, "#")
	text := installedDocs() + "/" + page
	if hasSection {
		text += fmt.Sprintf(" under %q", strings.ReplaceAll(anchor, "-", " "))
	}
	return text
}

// formatAnswer puts a text beside its question, or below it if the terminal is too narrow for that, or for a path.
func formatAnswer(w *printer, question, text string, limit int) []styled {
	firstWord, _, _ := strings.Cut(text, " ")
	if w.width == 0 || w.width >= max(usualColumns, len(adviceLabel(question)+firstWord)) {
		return wrap(w, "", adviceLabel(question), text, limit)
	}
	return append([]styled{"  " + w.paint("", question)}, wrap(w, "", "    ", text, limit)...)
}

func adviceLabel(question string) string { return fmt.Sprintf("  %-22s ", question) }
