package drill

import (
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
	"geodns/internal/base/humanize"
)

// reportRows is how many names a long report has on a terminal. A row with a long name wraps.
const reportRows = 6

// reportText prints the report of a drill. If brief is set, its table keeps to the screen's width, and a long one to one screen.
func reportText(w *term.Printer, r *drill.Report, brief bool) {
	lasted := r.Ended.Sub(r.Since).Round(10 * time.Millisecond)
	rows := r.Names
	if brief && len(rows) > fewNames {
		rows = slices.SortedStableFunc(slices.Values(rows), drill.WorstFirst)[:reportRows]
	}
	width, _ := term.MeasureScreen(w.Out)
	isWide := !brief || measureWideTable(rows) <= width
	gap := term.Styled(" ")
	if !isWide {
		gap = "\n"
	}
	w.Printf("simulated outage of %s lasted %s (%s):%s%s, %d probes not sent\n", r.Site,
		lasted, r.End, gap, humanize.Count(r.Targets, "target"), r.Probes)
	printMeasuredTable(w, rows, isWide)
	w.More(len(r.Names)-len(rows), "names, which did no worse")
	w.More(r.NamesAll-len(r.Names), "names, which were not sampled")
	if !isWide {
		printExcuses(w, rows)
	}
	w.Printf("\n")
	printDrilledServers(w, r)
	printManualFailovers(w, &r.State)
	printDrillResult(w, r)
	printWaiting(w, r, brief)
}

// printWaiting completes the result, because the name servers that moved a name in the drill may be lost with the site.
func printWaiting(w *term.Printer, r *drill.Report, brief bool) {
	lines := slices.Concat(describeFrozen(r.Frozen), describeWaits(r.Waiting, r.Site))
	if len(lines) == 0 {
		return
	}
	most := unabridged
	if brief && len(lines) > fewNames {
		most = reportRows
	}
	w.Line(term.Yellow, "in a real outage of "+r.Site+":")
	for _, text := range term.FirstOf(lines, most) {
		w.Remark(term.Yellow, text)
	}
	w.More(len(lines)-most, "names")
}

// measureWideTable returns how many columns the table needs with the sites' shares and the results' reasons.
func measureWideTable(rows []drill.Measured) (width int) {
	var text strings.Builder
	printMeasuredTable(term.NewPrinter(&text), rows, true)
	for line := range strings.SplitSeq(text.String(), "\n") {
		width = max(width, len(line))
	}
	return width
}

func printMeasuredTable(w *term.Printer, rows []drill.Measured, isWide bool) {
	head := "NAME\tTYPE\tPROMISED\tFIRST OUT\tGONE\tBACK\t"
	if isWide {
		head += "ANSWERED BEFORE\tDURING\tUNTIL RECOVERED\t"
	}
	term.PrintTable(w, head+"VERDICT", rows, 0, "", func(m *drill.Measured) { printMeasured(w, m, isWide) })
}

// printExcuses says why names were not evaluated, which a narrow table has no room for.
func printExcuses(w *term.Printer, rows []drill.Measured) {
	names := map[string][]string{}
	for _, m := range rows {
		if m.Result == drill.NotJudged {
			names[m.Why] = append(names[m.Why], m.Name+" "+m.Type)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(names)) {
		w.Printf("not evaluated: %s\n", why)
		for _, name := range names[why] {
			w.Printf("  %s\n", name)
		}
	}
}

func printMeasured(w *term.Printer, m *drill.Measured, isWide bool) {
	result := w.Paint(term.Green, "in time")
	switch m.Result {
	case drill.Broken:
		result = w.Paint(term.Red, m.Result)
	case drill.Waited:
		result = w.Paint(term.Green, "waits for a person")
	case drill.NotJudged:
		text := "not evaluated"
		if isWide {
			text += ": " + m.Why
		}
		result = w.Paint(term.Yellow, text)
	}
	promise := "-"
	if m.Promise > 0 {
		promise = millis(&m.Promise)
	}
	w.Printf("%s\t%s\t%s\t%s\t%s\t%s\t", m.Name, m.Type, promise, millis(m.FirstOut), millis(m.Gone), millis(m.Back))
	if isWide {
		w.Printf("%s\t%s\t%s\t", shares(m.Before), shares(m.During), shares(m.After))
	}
	w.Printf("%s\n", result)
}

// printDrilledServers says which name servers the report covers.
func printDrilledServers(w *term.Printer, r *drill.Report) {
	var drilled []string
	for _, m := range r.Members {
		switch {
		case m.Error != "":
			printMissingMember(w, &m)
		case m.Back && (m.Held || wasTooShort(r)):
			drilled = append(drilled, m.Name)
		default:
			drilled = append(drilled, m.Name+" (did not pass)")
		}
	}
	if drilled != nil {
		w.Printf("drilled name servers: %s\n", strings.Join(drilled, ", "))
	}
	if r.LeftOut > 0 {
		but := ""
		if len(r.Published) > 0 {
			but = ", but moved " + humanize.List(r.Published, maxAliasesNamed) + " there too"
		}
		w.Line(term.Yellow, "the drill left out "+humanize.Count(r.LeftOut, "other name server")+but+"; --fleet drills all members of a fleet")
	}
}

func printMissingMember(w *term.Printer, m *drill.Member) {
	w.Line(term.Red, m.Name+" is missing from the drill: "+m.Error)
}

func printManualFailovers(w *term.Printer, s *drill.State) {
	const maxNamed = 3
	if len(s.Manual) > 0 {
		w.Line(term.Yellow, "failback=manual: once moved, the clients of "+humanize.List(s.Manual, maxNamed)+
			" return only with geodns failback NAME")
	}
}

// wasTooShort reports whether a drill did not pass although the servers that took part found no fault.
func wasTooShort(r *drill.Report) bool {
	return !r.Held && r.Harm == "" && !hasLateName(r)
}

func hasLateName(r *drill.Report) bool {
	return slices.ContainsFunc(r.Names, func(m drill.Measured) bool { return m.Result == drill.Broken })
}

func printDrillResult(w *term.Printer, r *drill.Report) {
	isMissing := func(m drill.Member) bool { return m.Error != "" }
	switch {
	case r.Harm != "":
		w.Line(term.Red, "the drill ended itself, because clients need "+r.Site+": "+r.Harm+"; see geodns status")
	case slices.ContainsFunc(r.Members, isMissing):
		w.Line(term.Red, "the drill does not pass without all name servers")
	case r.Freezes() && !hasLateName(r):
		w.Line(term.Red, "the drill does not pass, because a real outage would freeze an ALIAS")
		w.Printf("keep the primary at a site without nodes, or set up automatic takeover; see docs/alias.md\n")
	case wasTooShort(r):
		w.Line(term.Red, "the drill was too short to see all names fail over")
	case !r.Held:
		w.Line(term.Red, "some names did not fail over in time")
	case r.Back && slices.ContainsFunc(r.Names, func(m drill.Measured) bool { return m.Result == drill.Waited }):
		w.Line(term.Green, "no automatic failover was late, and all sampled nodes recovered")
	case r.Back && r.NamesAll > len(r.Names):
		w.Line(term.Green, "all sampled names failed over in time and their nodes recovered")
	case r.Back:
		w.Line(term.Green, "all names failed over in time and all nodes recovered")
	}
	if !r.Back {
		w.Line(term.Red, "some nodes have not recovered yet: see geodns status")
	}
}
