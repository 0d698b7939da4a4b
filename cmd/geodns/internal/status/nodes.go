package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/cmd/geodns/internal/traffic"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// nodesText prints the node status tables, skipping empty ones.
func nodesText(w *term.Printer, n *control.Nodes, workflow problem.Workflow, now time.Time) {
	traffic.PrintFailovers(w, n, now)
	if n.TargetsAll > 0 {
		w.Printf("\ntargets: %s\n", countsText(&n.Counts))
	}
	if n.Unprobed != nil {
		w.RemarkWith(term.Yellow, workflow.Apply(control.UnprobedText+" this in geodns.yaml")+":", n.Unprobed.ProbeAllow)
	}
	if n.Isolation != nil {
		w.Printf("anchors: %s\n", anchorsText(n.Isolation))
	}
	for _, d := range n.Drains {
		switch line := traffic.FormatDrain(&d, now, time.UTC); {
		case d.Retired:
			w.PrintLines(term.Wrap(w, "", "note: ", line, term.Unlimited))
		case d.Unmatched:
			w.Remark(term.Red, line)
		default:
			w.Remark(term.Yellow, line)
		}
	}
	if len(n.Drains) > 0 && n.Unstored != "" {
		w.Remark(term.Yellow, "the drains will be lost on restart: "+n.Unstored)
	}
	for _, text := range n.Notes {
		w.Remark(term.Yellow, text)
	}
	namesTable(w, n)
	placesTable(w, n)
	loadsText(w, n, now)
	targetsTable(w, n, now)
}

func countsText(c *control.Counts) string {
	text := fmt.Sprintf("%d up, %d down, %d unknown", c.Up, max(0, c.Down-c.Busy-c.Returning), c.Unknown)
	for _, more := range []struct {
		n    int
		what string
	}{
		{c.Busy, "busy"},
		{c.Returning, "returning"},
		{c.Ineligible, "ineligible"},
		{c.Refused, "not probed"},
		{c.Joining, "joining"},
		{c.Stale, "stale"},
		{c.Damped, "damped"},
		{c.Flaky, "flaky"},
	} {
		if more.n > 0 {
			text += fmt.Sprintf(", %d %s", more.n, more.what)
		}
	}
	return text
}

func namesTable(w *term.Printer, n *control.Nodes) {
	term.PrintTable(w, "NAME\tTYPE\tPOLICY\tLIVE\tANSWERED FROM", n.Names, n.NamesAll-len(n.Names), "names", func(x *control.Name) {
		w.Printf("%s\t%s\t%s\t%d/%d\t%s\n", x.Name, x.Type, x.Policy, x.Records.Live, x.Records.All,
			w.Paint(nameColour(x), fromText(x)))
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

func placesTable(w *term.Printer, n *control.Nodes) {
	const head = "PLACE\tKIND\tZONE\tLIVE RECORDS\tDRAINED"
	term.PrintTable(w, head, n.Places, n.PlacesAll-len(n.Places), "sites and nodes", func(x *control.Place) {
		drained, code := "no", term.Green
		var owners []string
		for _, d := range n.Drains {
			if d.Active && d.Owner != "" && d.Name == x.Name && d.Zone == x.Zone {
				owners = append(owners, strings.TrimSuffix(d.Owner, "."))
			}
		}
		switch {
		case x.Drained != "":
			drained, code = x.Drained, term.Yellow
		case len(owners) > 0:
			drained, code = "for "+humanize.List(owners, 3), term.Yellow
		case x.Records.Live < x.Records.All:
			code = term.Red
		}
		w.Printf("%s\t%s\t%s\t%d/%d\t%s\n", x.Name, x.Kind, x.Zone, x.Records.Live, x.Records.All, w.Paint(code, drained))
	})
}

func targetsTable(w *term.Printer, n *control.Nodes, now time.Time) {
	left := n.TargetsAll
	for i := range n.Targets {
		left -= 1 + n.Targets[i].OtherNames
	}
	term.PrintTable(w, "TARGET\tCHECK\tTOOK\tLAST\tNEXT\tVERDICT", n.Targets, left, "targets", func(x *control.Target) {
		took, last := "-", "never"
		if !x.At.IsZero() {
			took = fmt.Sprintf("%.1fms", x.Seconds*1e3)
			last = humanize.Age(now.Sub(x.At))
		}
		next := "now"
		switch {
		case x.Refused != "":
			next = "never"
		case !x.Next.IsZero():
			next = humanize.Age(x.Next.Sub(now) + time.Second/2)
		}
		w.Printf("%s\t%s\t%s\t%s\t%s\t%s\n", x.Address, checkText(x), took, last, next, verdictText(w, x, now))
	})
}

// checkText names a target's check, and the names that tell it from the node's other targets.
func checkText(t *control.Target) string {
	text := t.Check + " (" + t.Type + ")"
	switch {
	case t.For != "" && t.OtherNames > 0:
		return fmt.Sprintf("%s for %s and %d more", text, t.For, t.OtherNames)
	case t.For != "":
		return text + " for " + t.For
	case t.OtherNames > 0:
		return text + " and " + humanize.Count(t.OtherNames, "more name")
	}
	return text
}

// verdictText formats a target's health state with its age and reason.
func verdictText(w *term.Printer, t *control.Target, now time.Time) term.Styled {
	code := map[string]string{"up": term.Green, "ineligible": term.Green, "down": term.Red}[t.Verdict]
	failing := t.Verdict == "up" && t.Fails > 0
	if code == "" || failing || t.Standing != "" {
		code = term.Yellow
	}
	text := w.Paint(code, cmp.Or(string(t.Standing), t.Verdict))
	if !t.Since.IsZero() && t.Standing == "" { // the time is that of the verdict
		text += term.Cells(" for " + humanize.Age(now.Sub(t.Since)))
	}
	var notes []string
	hasVerdict := t.Verdict == "up" || t.Verdict == "down" // for a refused target, that of the peers
	switch {
	case t.Refused != "" && !hasVerdict:
		notes = append(notes, "not probed: "+t.Refused)
	case t.Joining:
		notes = append(notes, "excluded from answers until its first probe completes")
	case t.Own != "":
		notes = append(notes, strings.TrimSuffix("by the fleet's vote; "+t.Own+" from here: "+t.Reason, ": "))
	case t.Reason != "":
		notes = append(notes, t.Reason)
	}
	if t.Held {
		notes = append(notes, "health change deferred: this server may be isolated")
	}
	if t.Flaky != nil {
		notes = append(notes, strings.TrimPrefix(t.Flaky.String(), string(t.Standing)+": "))
	}
	if t.Stale {
		notes = append(notes, "no recent probe result")
	}
	own := cmp.Or(t.Own, t.Verdict)
	recovering := own != "ineligible" && t.Successes > 0
	if own != "up" && (recovering || t.Damped) {
		note := fmt.Sprintf("%d of %d successful probes", t.Successes, t.Rise)
		if t.Damped {
			note += ", damped"
		}
		notes = append(notes, note)
	}
	if own != "down" && t.Fails > 0 && !t.Held {
		notes = append(notes, fmt.Sprintf("%d of %d failures", t.Fails, t.Fall))
	}
	if len(notes) > 0 {
		text += term.Cells(": " + strings.Join(notes, "; "))
	}
	return text
}

// anchorsText summarises the results of the connectivity checks (anchors).
func anchorsText(i *control.Isolation) string {
	text := fmt.Sprintf("%d of %d responding", i.Answering(), len(i.Anchors))
	for k := range i.Anchors {
		if a := &i.Anchors[k]; !a.OK && !a.At.IsZero() {
			text += fmt.Sprintf("; %s: %s", a.Anchor, a.Reason)
		}
	}
	return text
}

// isolationNote returns a suffix for the --watch summary line if the server has lost connectivity,
// and "" otherwise.
func isolationNote(i *control.Isolation) string {
	if i == nil || !i.Isolated {
		return ""
	}
	return fmt.Sprintf(", isolated (health changes deferred: %d)", i.Held)
}

// loadText formats a rate and its limit as two columns.
func loadText(measured bool, rate float64, capacity uint64) term.Styled {
	columns := []string{"-", "-"}
	if measured {
		columns[0] = fmt.Sprintf("%.1f", rate)
	}
	if capacity > 0 {
		columns[1] = fmt.Sprint(capacity)
	}
	return term.Cells(columns...)
}

// loadsText prints the tables of capacity use and of sites ramping up after recovery. Empty tables
// are skipped.
func loadsText(w *term.Printer, n *control.Nodes, now time.Time) {
	shared := slices.ContainsFunc(n.Loads, func(l control.Load) bool { return l.FleetCapacity > 0 })
	head := ""
	if shared {
		head = "\tFLEET\tOF\tSERVERS"
	}
	term.PrintTable(w, "CAPACITY OF\tKIND\tZONE\tANSWERS/S\tOF"+head+"\tSPILLS", n.Loads,
		n.LoadsAll-len(n.Loads), "sites and nodes with a capacity", func(x *control.Load) {
			figures := loadText(x.Measured, x.Rate, x.Capacity)
			if x.Servers > 0 {
				figures += "\t" + loadText(true, x.FleetRate, x.FleetCapacity) + term.Cells("", fmt.Sprint(x.Servers))
			} else if shared {
				figures += "\t" + loadText(false, 0, x.FleetCapacity) + "\t-"
			}
			spills, code := "no", term.Green
			if x.Spill > 0 {
				spills, code = fmt.Sprintf("%.1f%% of its clients", x.Spill), term.Yellow
			}
			w.Printf("%s\t%s\t%s\t%s\t%s\n", x.Name, x.Kind, x.Zone, figures, w.Paint(code, spills))
		})
	term.PrintTable(w, "RAMP OF\tNAME\tENDS IN\tGETS", n.Ramps, n.RampsAll-len(n.Ramps), "ramps", func(x *control.Ramp) {
		w.Printf("%s\t%s\t%s\t%s\n", x.Site+x.Address, x.Name, humanize.Age(x.Until.Sub(now)),
			w.Paint(term.Yellow, fmt.Sprintf("%.0f%% of its clients", x.Share)))
	})
}
