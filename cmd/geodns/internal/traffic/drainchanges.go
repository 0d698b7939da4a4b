package traffic

import (
	"slices"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// printChanges prints a row for each name, but one row for the same change in many zones. Then the rows that need action
// come first. A terminal also gets one row for many names of few zones. In a pipe, grep finds each of those.
func printChanges(w *term.Printer, changes []control.NameChange, onTerminal bool) {
	const examples = 2
	groups := fold.ByName(changes, func(c control.NameChange) (domain, name, key string) {
		domain = c.Before.Zone
		if onTerminal {
			domain = c.Before.Name
		}
		_, text := describeChange(&c)
		return domain, c.Before.Name, c.Before.Type + " " + text
	})
	isFolded := fold.AnyFolded(groups)
	if isFolded {
		slices.SortStableFunc(groups, func(a, b fold.Group[control.NameChange]) int { return a.Items[0].Urgency() - b.Items[0].Urgency() })
	}
	for _, g := range groups {
		c := &g.Items[0]
		subject := c.Before.Name
		colour, text := describeChange(c)
		if g.IsFolded() {
			subject = humanize.List(g.Names, examples) + " names,"
		}
		if g.IsFolded() && c.NeedsCommand() {
			text += " (and likewise for each of the other names)"
		}
		w.Line(colour, subject+" "+c.Before.Type+": "+text)
	}
	if isFolded {
		w.Printf("note: -o json lists the names\n")
	}
}
