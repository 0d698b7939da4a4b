package main

import (
	"slices"
	"strings"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/operate/drill"
)

// reportRows is how many names a long report has on a terminal. A row with a long name or verdict wraps.
const reportRows = 6

// reportText prints the report of a drill. If brief is set, a long one keeps to one screen.
func reportText(w *printer, r *drill.Report, brief bool) {
	lasted := r.Ended.Sub(r.Since).Round(10 * time.Millisecond)
	w.printf("simulated outage of %s lasted %s (%s): %s, %d probes not sent\n", r.Site,
		lasted, r.End, plain.Count(r.Targets, "target"), r.Probes)
	rows := r.Names
	if brief && len(rows) > fewNames {
		rows = slices.SortedStableFunc(slices.Values(rows), drill.WorstFirst)[:reportRows]
	}
	withShares := len(rows) == len(r.Names)
	head := "NAME\tTYPE\tPROMISED\tFIRST OUT\tGONE\tBACK\t"
	if withShares {
		head += "ANSWERED BEFORE\tDURING\tUNTIL RECOVERED\t"
	}
	table(w, head+"VERDICT", rows, 0, "", func(m *drill.Measured) { printMeasured(w, m, withShares) })
	w.more(len(r.Names)-len(rows), "names, which did no worse")
	w.more(r.NamesAll-len(r.Names), "names, which were not sampled")
	w.printf("\n")
	printDrilledServers(w, r)
	printManualFailovers(w, &r.State)
	printDrillResult(w, r)
}

func printMeasured(w *printer, m *drill.Measured, withShares bool) {
	verdict := w.paint(green, "in time")
	switch m.Verdict {
	case drill.Broken:
		verdict = w.paint(red, m.Verdict)
	case drill.NotJudged:
		verdict = w.paint(yellow, "not evaluated: "+m.Why)
	}
	promise := "-"
	if m.Promise > 0 {
		promise = millis(&m.Promise)
	}
	w.printf("%s\t%s\t%s\t%s\t%s\t%s\t", m.Name, m.Type, promise, millis(m.FirstOut), millis(m.Gone), millis(m.Back))
	if withShares {
		w.printf("%s\t%s\t%s\t", shares(m.Before), shares(m.During), shares(m.After))
	}
	w.printf("%s\n", verdict)
}

// printDrilledServers says which name servers the report covers.
func printDrilledServers(w *printer, r *drill.Report) {
	var drilled []string
	for _, m := range r.Members {
		switch {
		case m.Error != "":
			printMissingMember(w, &m)
		case m.Held && m.Back:
			drilled = append(drilled, m.Name)
		default:
			drilled = append(drilled, m.Name+" (did not pass)")
		}
	}
	if drilled != nil {
		w.printf("drilled name servers: %s\n", strings.Join(drilled, ", "))
	}
	if r.LeftOut > 0 {
		w.line(yellow, "the drill left out "+plain.Count(r.LeftOut, "other name server")+"; --fleet drills all members of a fleet")
	}
}

func printMissingMember(w *printer, m *drill.Member) {
	w.line(red, m.Name+" is missing from the drill: "+m.Error)
}

func printManualFailovers(w *printer, s *drill.State) {
	const maxNamed = 3
	if len(s.Manual) > 0 {
		w.line(yellow, "failback=manual: once moved, the clients of "+plain.List(s.Manual, maxNamed)+
			" return only with geodns failback NAME")
	}
}

func printDrillResult(w *printer, r *drill.Report) {
	isLate := func(m drill.Measured) bool { return m.Verdict == drill.Broken }
	isMissing := func(m drill.Member) bool { return m.Error != "" }
	switch {
	case r.Harm != "":
		w.line(red, "the drill ended itself, because clients need "+r.Site+": "+r.Harm+"; see geodns status")
	case slices.ContainsFunc(r.Members, isMissing):
		w.line(red, "the drill does not pass without all name servers")
	case !r.Held && !slices.ContainsFunc(r.Names, isLate):
		w.line(red, "the drill was too short to see all names fail over")
	case !r.Held:
		w.line(red, "some names did not fail over in time")
	case r.Back && r.NamesAll > len(r.Names):
		w.line(green, "all sampled names failed over in time and their nodes recovered")
	case r.Back:
		w.line(green, "all names failed over in time and all nodes recovered")
	}
	if !r.Back {
		w.line(red, "some nodes have not recovered yet: see geodns status")
	}
}
