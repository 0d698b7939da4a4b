package review

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/check"
	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// maxZoneLines is the number of zones that geodns check still gives a line each.
const maxZoneLines = 12

// zoneResults lists what a zone's check can come to, worst first.
var zoneResults = []struct {
	colour, text string
	matches      func(*check.Summary) bool
}{
	{term.Red, "errors; the server would reject these files", func(z *check.Summary) bool { return z.Errors > 0 && z.Refused }},
	{term.Red, "errors", func(z *check.Summary) bool { return z.Errors > 0 }},
	{term.Yellow, "ok, with warnings", func(z *check.Summary) bool { return z.Warnings > 0 }},
	{term.Green, "ok", func(*check.Summary) bool { return true }},
}

// printZones prints a line for each zone. Many zones are sorted by their result, and share its line.
func printZones(w *term.Printer, zones []check.Summary) {
	if len(zones) <= maxZoneLines {
		printEachZone(w, zones)
		return
	}
	rest := slices.Clone(zones)
	for _, result := range zoneResults {
		noun := "zone"
		if len(rest) < len(zones) {
			noun = "other zone"
		}
		alike := slices.DeleteFunc(slices.Clone(rest), func(z check.Summary) bool { return !result.matches(&z) })
		rest = slices.DeleteFunc(rest, func(z check.Summary) bool { return result.matches(&z) })
		if len(alike) <= fold.Few {
			printEachZone(w, alike)
			continue
		}
		names := lists.Map(alike, func(z check.Summary) string { return cmp.Or(z.Zone, z.File) })
		w.Printf("%s (%s): %s\n", humanize.Count(len(alike), noun), humanize.List(names, maxNamed), w.Paint(result.colour, result.text))
	}
}

func printEachZone(w *term.Printer, zones []check.Summary) {
	for _, z := range zones {
		w.Printf("%s: %s\n", z.File, zoneSummary(w, &z))
	}
}

func zoneSummary(w *term.Printer, z *check.Summary) term.Styled {
	var s strings.Builder
	if z.Zone != "" {
		fmt.Fprintf(&s, "zone %s, ", z.Zone)
	}
	if !z.Refused {
		fmt.Fprintf(&s, "serial %d, ", z.Serial)
	}
	if z.Outlives > 0 {
		fmt.Fprintf(&s, "signed, secondaries can serve it for %s without the primary, ", humanize.Span(z.Outlives))
	}
	fmt.Fprintf(&s, "%s: ", humanize.Count(z.Records, "record"))
	var found []string
	if z.Errors > 0 {
		found = append(found, humanize.Count(z.Errors, "error"))
	}
	if z.Warnings > 0 {
		found = append(found, humanize.Count(z.Warnings, "warning"))
	}
	if z.Omitted > 0 {
		found = append(found, fmt.Sprintf("%d more not shown", z.Omitted))
	}
	head, all := term.Cells(s.String()), strings.Join(found, ", ")
	switch {
	case z.Errors > 0 && z.Refused:
		return head + w.Paint(term.Red, all+"; the server would reject this file")
	case z.Errors > 0:
		return head + w.Paint(term.Red, all)
	case z.Warnings > 0:
		return head + w.Paint(term.Yellow, "ok, "+all)
	}
	return head + w.Paint(term.Green, "ok")
}
