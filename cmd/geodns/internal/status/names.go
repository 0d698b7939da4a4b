package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

func namesTable(w *term.Printer, n *control.Nodes) {
	groups := fold.ByName(n.Names, func(x control.Name) (domain, name, key string) {
		return w.Foldable(x.Zone), x.Name, fmt.Sprint(x.Type, " ", x.Policy, x.Records, x.FailedNodes, nameColour(&x), fromText(&x))
	})
	term.PrintTable(w, "NAME\tTYPE\tPOLICY\tLIVE\tANSWERED FROM", groups, n.NamesAll-len(n.Names), "names", func(g *fold.Group[control.Name]) {
		x := g.First()
		w.Printf("%s\t%s\t%s\t%d/%d\t%s\n", cmp.Or(humanize.List(g.Names, 1), x.Name), x.Type, x.Policy, x.Records.Live, x.Records.All,
			w.Paint(nameColour(&x), fromText(&x)))
	})
}

func nameColour(n *control.Name) string {
	switch {
	case n.Healthy():
		return term.Green
	case n.Stage == control.StageNormal && n.Stranded == nil:
		return term.Yellow
	}
	return term.Red
}

// sourcesOf returns the groups of records that a name is answered from.
func sourcesOf(n *control.Name) []control.SiteRecord {
	if n.Step.Name != "" {
		return []control.SiteRecord{{Site: n.Step.Name, Records: n.Step.Records}}
	}
	rest := n.Records
	for _, s := range n.Sites {
		rest = control.Records{Live: rest.Live - s.Records.Live, Drained: rest.Drained - s.Records.Drained, All: rest.All - s.Records.All}
	}
	if len(n.Sites) == 0 || rest.All == 0 || n.Policy == "failover" {
		return n.Sites
	}
	return append(slices.Clone(n.Sites), control.SiteRecord{Site: "no site", Records: rest})
}

// fromText formats a name's live and total records by source, and any fallback stage.
func fromText(n *control.Name) string {
	if n.Unfiltered {
		return "all, live or not: " + control.UnfilteredText
	}
	var parts []string
	for _, s := range sourcesOf(n) {
		text := fmt.Sprintf("%s %d/%d", s.Site, s.Records.Live, s.Records.All)
		if s.Records.Drained > 0 {
			text += " drained"
		}
		parts = append(parts, text)
	}
	if len(parts) == 0 {
		parts = []string{"all"}
		if n.Records.Drained > 0 {
			parts[0] = fmt.Sprintf("%d drained", n.Records.Drained)
		} else if n.Stage == control.StageNormal && n.Policy == "failover" {
			parts[0] = "the active choice"
		} else if n.Stage == control.StageNormal && !n.Records.AllLive() {
			parts[0] = "those that are live"
		}
	}
	text := strings.Join(parts, ", ")
	if unsteady := unsteadyText(&n.Records); unsteady != "" {
		text += "; " + unsteady
	}
	if fallback := n.FallbackText(); fallback != "" {
		text += "; " + fallback
	}
	if kept := n.KeptText(); kept != "" {
		text += "; " + kept
	}
	if n.Stranded != nil {
		text += "; no live nodes" + control.StrandedText(n.Stranded)
	}
	return text
}

// unsteadyText counts the records that are neither plainly up nor down, as in "2 busy, 1 flaky".
func unsteadyText(r *control.Records) string {
	var parts []string
	add := func(n int, standing control.Standing) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, standing))
		}
	}
	add(r.Busy, control.StandingBusy)
	add(r.Returning, control.StandingReturning)
	add(r.Flaky, control.StandingFlaky)
	return strings.Join(parts, ", ")
}
