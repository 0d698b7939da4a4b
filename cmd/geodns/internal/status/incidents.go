package status

import (
	"fmt"
	"slices"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

// formatOutage returns an outage's lines for every form of the status. In the short form, each part but the next step
// has at most limit lines. The long form is unlimited.
func formatOutage(w *term.Printer, o *control.Outage, limit int) []term.Styled {
	headline := term.Wrap(w, levelColour(o.Level), "", o.Headline, max(2, limit))
	detail := term.Wrap(w, "", "  ", o.Detail, limit)
	advice := formatAdvice(w, o.Advice, limit)
	runbook := formatRunbook(w, o.Runbook)
	repeatsRemarks := o.Kind == control.KindWarnings || o.Kind == control.KindDegraded
	switch {
	case limit != term.Unlimited && repeatsRemarks:
		return headline
	case limit != term.Unlimited:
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

func formatEffects(w *term.Printer, effects []string, limit int) (lines []term.Styled) {
	for _, text := range term.FirstOf(effects, limit) {
		lines = append(lines, term.Wrap(w, "", "  - ", text, limit)...)
	}
	if more := len(effects) - limit; more > 0 {
		lines = append(lines, term.Styled(fmt.Sprintf("  - and %d more", more)))
	}
	return lines
}

func formatAdvice(w *term.Printer, list []control.Advice, limit int) (lines []term.Styled) {
	indent := term.Styled("      ")
	if w.Width == 0 {
		indent = term.Styled(adviceLabel("") + "  ")
	}
	for _, a := range list {
		room := limit
		if len(a.Commands) > 0 {
			room = term.Unlimited // the text ends with the condition for the commands
		} else if a.Question == control.TodoQuestion {
			room = max(limit, paragraphRoom)
		}
		lines = append(lines, formatAnswer(w, a.Question, a.Short+" "+a.Long, room)...)
		for _, command := range a.Commands {
			lines = append(lines, indent+w.Paint(term.Bold, command))
		}
	}
	return lines
}

func formatRunbook(w *term.Printer, link string) []term.Styled {
	if link == "" {
		return nil
	}
	return formatAnswer(w, "Runbook", term.LocateSection(link), term.Unlimited)
}

// formatAnswer puts a text beside its question, or below it if the terminal is too narrow for that, or for a path.
func formatAnswer(w *term.Printer, question, text string, limit int) []term.Styled {
	firstWord, _, _ := strings.Cut(text, " ")
	if w.Width == 0 || w.Width >= max(term.UsualColumns, len(adviceLabel(question)+firstWord)) {
		return term.Wrap(w, "", adviceLabel(question), text, limit)
	}
	return append([]term.Styled{"  " + w.Paint("", question)}, term.Wrap(w, "", "    ", text, limit)...)
}

func adviceLabel(question string) string { return fmt.Sprintf("  %-22s ", question) }
