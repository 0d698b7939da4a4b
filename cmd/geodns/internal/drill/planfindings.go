package drill

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// This file words the findings of a plan, and fits the plan on a screen.

// unabridged as the length of a plan's lists prints all their entries.
const unabridged = math.MaxInt

// fewNames is the size up to which a plan or a report is never shortened. A little scrolling is better than missing rows.
const fewNames = 20

// fitPlan returns how many entries each list of a plan may have on the output.
func fitPlan(out io.Writer, p *drill.Plan) int {
	if !term.IsTerminal(out) {
		return unabridged
	}
	width, height := term.MeasureScreen(out)
	return fitPlanInto(p, width, height)
}

func fitPlanInto(p *drill.Plan, width, height int) int {
	if len(p.Names) <= fewNames && len(p.Followers) <= fewNames && p.DarkAll <= 2*fewNames {
		return unabridged
	}
	for _, most := range []int{unabridged, 20, 10, 6, 4, 3, 2} {
		var text strings.Builder
		planText(term.NewPrinter(&text), p, most)
		rows := 0
		for line := range strings.Lines(text.String()) {
			rows += 1 + (len(line)-2)/width
		}
		if rows < height { // the prompt needs a row too
			return most
		}
	}
	return 1
}

// printFindings prints what is marked with "!", and then the notes.
func printFindings(w *term.Printer, p *drill.Plan, most int) {
	severe := slices.Concat(describeVital(p), describeLost(p), describeFrozen(p.ListFrozen()), describeDoubts(p.ListDoubtful()),
		describeWaits(p.ListWaiting(), p.Site))
	all := slices.Concat(severe, describeUnprobed(p))
	for i, text := range term.FirstOf(all, most) {
		if i < len(severe) {
			w.Remark(term.Red, text)
		} else {
			w.Remark(term.Yellow, text)
		}
	}
	w.More(len(all)-most, "problems")
	// A short plan spends its room on the problems.
	for _, text := range term.FirstOf(listPlanNotes(p, most), most-1) {
		w.Printf("note: %s\n", text)
	}
}

func describeVital(p *drill.Plan) []string {
	return lists.Map(term.FirstOf(p.Dark, p.Vital), func(d drill.DarkName) string {
		what := "addresses"
		switch d.Type {
		case "NS":
			what = "name servers"
		case "MX":
			what = "mail servers"
		}
		return fmt.Sprintf("%s %s: all its %s are at %s", d.Name, d.Type, what, p.Site)
	})
}

func describeWaits(names []drill.WaitingName, site string) (lines []string) {
	const remedy = "; run geodns failback NAME --to SITE --local then, or see lead=self in docs/fleet.md"
	reasons := map[drill.Wait]string{
		drill.ForPrimary:      "waits for a person, because the primary is lost too" + remedy,
		drill.MaybeForPrimary: "waits for a person if no primary is left, which is unknown" + remedy,
		drill.ForMajority: "waits for a person, because the remaining name servers would hear fewer than half of the sites; " +
			"run geodns failback NAME --to SITE --local then, or bring the silent name servers back first",
		drill.ForWriter:  "waits until another database is promoted, if the writer is at " + site,
		drill.ForCommand: "waits for a person, as intended (failover=manual)",
	}
	for _, n := range names {
		lines = append(lines, n.Name+" "+n.Type+": "+reasons[n.Waits])
	}
	return lines
}

// describeUnprobed names the records that would still send clients to the failed site.
func describeUnprobed(p *drill.Plan) (lines []string) {
	for _, n := range p.Names {
		if n.Unnoticed == 1 {
			lines = append(lines, n.Name+" "+n.Type+": 1 record is not probed: clients would still be sent to it")
		} else if n.Unnoticed > 1 {
			lines = append(lines, fmt.Sprintf("%s %s: %d records are not probed: clients would still be sent to them", n.Name, n.Type, n.Unnoticed))
		}
	}
	if p.Unreachable > 0 {
		lines = append(lines, humanize.Count(p.Unreachable, "name")+" would have no reachable address")
	}
	return lines
}

func listPlanNotes(p *drill.Plan, most int) (notes []string) {
	if p.Unnoticed > 0 {
		notes = append(notes, "a record is probed only with check=, and an address that is not public counts only once it has replied to a probe, or if probe-allow lists it")
	}
	if s := p.NameServers; s != nil && len(s.Unlisted) > 0 {
		notes = append(notes, "unknown whether these name servers steer, which the plan assumes: "+humanize.List(s.Unlisted, most))
	}
	notes = append(notes, describeTransfers(p.Followers)...)
	var names []string // of one zone
	for i := p.Vital; i < len(p.Dark); i++ {
		names = append(names, p.Dark[i].Name)
		if i+1 == len(p.Dark) || p.Dark[i+1].Zone != p.Dark[i].Zone {
			notes = append(notes, "only at "+p.Site+": "+humanize.List(slices.Compact(names), most))
			names = nil
		}
	}
	if left := p.DarkAll - len(p.Dark); left > 0 {
		notes = append(notes, "only at "+p.Site+": "+humanize.Count(left, "more name"))
	}
	return append(notes, p.Undrained...)
}

// printNameServers prints nothing for the plan of a release that did not consider them.
func printNameServers(w *term.Printer, p *drill.Plan, most int) {
	s := p.NameServers
	if s == nil {
		return
	}
	lost := "none known"
	if len(s.Lost) > 0 {
		lost = humanize.List(s.Lost, most)
	}
	answers := "all zones are still answered"
	switch s.Answers {
	case drill.Fails:
		answers = "some zones are no longer answered"
	case drill.Unknown:
		answers = "unknown whether one is left for " + humanize.List(s.Unplaced, most)
	}
	w.Printf("name servers at %s: %s; %s\n", p.Site, lost, answers)
	w.Printf("primary: %s; vote: %s; automatic takeover: %s%s\n", s.Primary, s.Vote, s.Takeover, humanize.Aside(s.TakeoverWhy))
}

// summarizeFindings counts the findings that do not show in the exit code. It returns "" if there are none.
func summarizeFindings(p *drill.Plan) string {
	var zones, parts []string
	for _, d := range term.FirstOf(p.Dark, p.Vital) {
		zones = append(zones, d.Zone)
	}
	if zones != nil {
		parts = append(parts, humanize.Count(len(slices.Compact(zones)), "domain")+" would lose the apex, www, mail or all name servers")
	}
	if p.Waiting > 0 {
		parts = append(parts, humanize.Count(p.Waiting, "failover")+" may wait for a person")
	}
	if frozen := len(p.ListFrozen()); frozen > 0 {
		parts = append(parts, humanize.Count(frozen, "name")+" with an ALIAS may be frozen")
	}
	if late := len(p.ListDoubtful()); late > 0 {
		parts = append(parts, humanize.Count(late, "name")+" with an ALIAS may stay at the site on an outside secondary")
	}
	if slices.ContainsFunc(p.Sites, func(l drill.Load) bool { return l.Over && !l.Lost }) {
		parts = append(parts, "a remaining site would exceed its capacity")
	}
	return strings.Join(parts, "; ")
}

// mergeLoads adds up the sites that several zones declare under one label.
func mergeLoads(sites []drill.Load) (merged []drill.Load) {
	for _, l := range sites {
		at := slices.IndexFunc(merged, func(m drill.Load) bool { return m.Site == l.Site })
		if at < 0 {
			merged = append(merged, l)
			continue
		}
		m := &merged[at]
		m.Before += l.Before
		m.After += l.After
		m.RateBefore += l.RateBefore
		m.RateAfter += l.RateAfter
		m.Capacity += l.Capacity
		m.Over = m.Over || l.Over
	}
	return merged
}
