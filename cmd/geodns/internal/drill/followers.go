package drill

import (
	"fmt"
	"slices"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// This file words what plans and drills find of the aliases in zones with "alias: in-service".

// maxAliasesNamed limits the aliases or addresses in one line.
const maxAliasesNamed = 3

func printFollowerTable(w *term.Printer, p *drill.Plan, most int) {
	head := "ALIAS\tTYPE\tFOLLOWS THROUGH THE PRIMARY\tGONE AFTER\tTTL\tADDRESSES"
	term.PrintTable(w, head, term.FirstOf(p.Followers, most), 0, "", func(f *drill.Follower) {
		after, ttl := formatConverge(&f.Converge)
		what, colour := describeFollower(f)
		w.Printf("%s\t%s\t%s\t%s\t%s\t%s\n", f.Name, f.Type, humanize.List(f.Follows, 2), after, ttl, w.Paint(colour, what))
	})
	w.More(len(p.Followers)-most, "aliases")
}

func describeFollower(f *drill.Follower) (text, colour string) {
	switch {
	case f.Frozen.IsCertain():
		return describeFreeze(f.Frozen), term.Red
	case f.Waits.IsCertain():
		return "waits for a person", term.Yellow
	case slices.Equal(f.Before, f.After):
		return "as before", term.Green
	}
	text = humanize.List(lists.Strings(f.Before), maxAliasesNamed) + " -> " + humanize.List(lists.Strings(f.After), maxAliasesNamed)
	if len(f.After) == 0 {
		text += "none"
	}
	if f.Frozen.Uncertain || f.Transfer.Doubt != "" {
		return text, term.Red
	}
	return text, term.Green
}

func describeFreeze(f drill.Freeze) string {
	where := "on all name servers"
	if f.Where == drill.AtOutside {
		where = "at outside secondaries"
	}
	if f.Until == drill.UntilReturn {
		return "frozen " + where + " until the primary returns"
	}
	return "frozen " + where + " until geodns promote"
}

func describeFrozen(list []drill.Follower) []string {
	return lists.Map(list, func(f drill.Follower) string {
		why := ", because the primary is lost too"
		if f.Frozen.Uncertain {
			why = " if no primary is left, which is unknown"
		}
		return fmt.Sprintf("%s %s: %s%s", f.Name, f.Type, describeFreeze(f.Frozen), why)
	})
}

func printPublished(w *term.Printer, s *drill.State) {
	if len(s.Published) > 0 {
		w.Line(term.Yellow, "the drill also moves the clients of "+humanize.List(s.Published, maxAliasesNamed)+
			" at all secondaries, including those that do not run geodns")
	}
}
