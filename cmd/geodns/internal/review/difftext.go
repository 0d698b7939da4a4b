package review

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/review"
	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
)

// diffPrinter prints a Diff as text or Markdown.
type diffPrinter struct {
	*term.Printer
	markdown bool
	// most limits the zones, the names, and the rows of each; few limits the items in a cell.
	most, few int
	// zoneOf returns the zone of a name, or "".
	zoneOf func(name string) string
}

func newDiffPrinter(out io.Writer, markdown, all bool) *diffPrinter {
	w := &diffPrinter{Printer: term.NewPrinter(out), markdown: markdown, most: humanize.MaxListed, few: 6}
	w.ListsAll = all
	w.Colour = w.Colour && !markdown
	if all {
		w.most, w.few = math.MaxInt/4, math.MaxInt/4
	}
	return w
}

// printRecords prints the changed records. In Markdown, the summary and the gaps come before them.
func (w *diffPrinter) printRecords(d *review.Diff, summary string) {
	if w.markdown {
		w.Printf("**%s**\n\n", w.escape(summary))
		for _, g := range term.FirstOf(d.Gaps, w.most) {
			w.Printf("- %s\n\n", w.escape(g.Text))
		}
	}
	printGroups(w, w.foldZones(d.Zones), "zones", w.zone)
}

func printDiff(out io.Writer, d *review.Diff, zoneOf func(name string) string, markdown, all bool) error {
	w := newDiffPrinter(out, markdown, all)
	w.zoneOf = zoneOf
	summary := qualifySummary(d.Gaps, changeSummary(d))
	if len(d.Holds) > 0 {
		summary += " The servers will hold " + humanize.Count(len(d.Holds), "change") + "."
	}
	holds := w.foldHolds(d.Holds)
	if !markdown && w.isAboutManyZones(d) {
		printGroups(w, holds, "held changes", w.printHold)
		holds = nil
	}
	w.printRecords(d, summary)
	w.addresses(d.Addresses)
	printGroups(w, w.foldNames(d.Names), "names", func(g fold.Group[review.NameDiff]) { w.name(g, d.WeighedBy) })
	for _, note := range term.FirstOf(d.Notes, w.most) {
		w.Printf("note: %s\n\n", w.escape(note))
	}
	w.omitted(len(d.Notes), w.most, "notes")
	printGroups(w, holds, "held changes", w.printHold)
	if l := d.Log; l != nil {
		w.Printf("%d of %d logged queries are for steered names.\n", l.Steered, l.Questions)
	}
	if !markdown {
		w.Printf("%s\n", summary)
	}
	return w.Err
}

func (w *diffPrinter) printHold(g fold.Group[review.Hold]) {
	h := g.First()
	w.heading(g.Annotate("held: " + cmp.Or(h.Zone, "geolocation data")))
	advice := "To confirm the change, run this on the primary once it has the new files:"
	if h.EachServer {
		advice = "To confirm the change, run this on each server once it has the new files. " +
			"It also accepts every other change that is held there, so read geodns status first:"
	} else if h.Flawed {
		advice = "Correct this, or geodns pull will fail. If the change is intended, this confirms it on the primary:"
	}
	if g.IsFolded() && !h.EachServer {
		advice = "Each of these zones needs its own command; --all lists them. " + advice
	}
	if w.markdown {
		w.Printf("%s\n\n%s\n\n```sh\n%s\n```\n\n", w.escape(h.Reason), advice, h.Command)
	} else {
		w.Printf("  %s\n  %s\n    %s\n\n", h.Reason, advice, h.Command)
	}
}

func qualifySummary(gaps humanize.Gaps, summary string) string {
	if len(gaps) > 0 {
		return gaps.Summary() + " In the rest: " + summary
	}
	return summary
}

func countRecords(d *review.Diff) (removed, added int) {
	for _, z := range d.Zones {
		removed += len(z.Removed)
		added += len(z.Added)
	}
	return removed, added
}

func changeSummary(d *review.Diff) string {
	if d.Empty() {
		return "No differences."
	}
	removed, added := countRecords(d)
	moving, fallbacks := map[string]bool{}, map[string]bool{}
	for _, n := range d.Names {
		if len(n.Moves) > 0 && !n.New {
			moving[n.Name] = true
		}
		if len(n.Fallbacks) > 0 {
			fallbacks[n.Name] = true
		}
	}
	text := summarizeACLChanges(d) + fmt.Sprintf("%s removed, %d added.", humanize.Count(removed, "record"), added)
	readdressed := map[string]bool{}
	for _, m := range d.Addresses {
		readdressed[m.Name] = true
	}
	if len(readdressed) > 0 {
		text += fmt.Sprintf(" Clients of %s get another address.", humanize.Count(len(readdressed), "name"))
	}
	if len(d.InService) > 0 {
		text += fmt.Sprintf(" The addresses of %s change on secondaries without steering.", humanize.Count(len(d.InService), "name"))
	}
	if len(d.MayMove) > 0 {
		text += fmt.Sprintf(" Clients of %s may move, because a removed choice may be active (%s).",
			humanize.Count(len(d.MayMove), "name"), humanize.List(d.MayMove, maxNamed))
	}
	if len(moving) == 0 && len(d.MayReturn) > 0 {
		text += fmt.Sprintf(" Clients of %s may move, if a deleted failover returns (%s).",
			humanize.Count(len(d.MayReturn), "name"), humanize.List(d.MayReturn, maxNamed))
	}
	switch {
	case len(moving) == 0 && len(d.ZonesWith(review.Public))+len(d.MayMove)+len(d.MayReturn) > 0: // "No clients move" would read as an all-clear
	case len(moving) == 0 && len(readdressed) > 0:
		text += " No clients move to another site."
	case len(moving) == 0 && len(d.Unresolved) > 0:
		text += " No clients of steered names move."
	case len(moving) == 0:
		text += " No clients move."
	case d.Log != nil:
		text += fmt.Sprintf(" Clients of %s move: %s of the queries for steered names.",
			humanize.Count(len(moving), "name"), shareText(d.Percent))
	default:
		text += fmt.Sprintf(" Clients of %s move: up to %s of the world's %s.",
			humanize.Count(len(moving), "name"), shareText(d.Percent), d.WeighedBy)
	}
	if len(fallbacks) > 0 {
		text += fmt.Sprintf(" Fallbacks change for %s.", humanize.Count(len(fallbacks), "name"))
	}
	if n := len(d.Unresolved); n > 0 {
		text += fmt.Sprintf(" The addresses of %s are unknown offline (%s).", humanize.Count(n, "ALIAS target"), humanize.List(d.Unresolved, maxNamed))
	}
	return text
}

// maxNamed limits the zones or hosts in a sentence of the summary.
const maxNamed = 3

// summarizeACLChanges describes the changes of query-allow and transfer. Each sentence is followed by a space.
func summarizeACLChanges(d *review.Diff) (text string) {
	if zones := d.ZonesWith(review.Public); len(zones) == 1 {
		text = fmt.Sprintf("1 private zone becomes public (%s). ", zones[0])
	} else if len(zones) > 1 {
		text = fmt.Sprintf("%d private zones become public (%s). ", len(zones), humanize.List(zones, maxNamed))
	}
	add := func(change review.ACLChange, start string) {
		if zones := d.ZonesWith(change); len(zones) > 0 {
			text += fmt.Sprintf("%s %s (%s). ", start, humanize.Count(len(zones), "zone"), humanize.List(zones, maxNamed))
		}
	}
	add(review.Narrower, "query-allow cuts clients off from")
	add(review.Wider, "query-allow admits more clients to")
	add(review.Withdrawn, "Secondaries lose")
	add(review.Sent, "More secondaries get")
	return text
}

func shareText(percent float64) string {
	if percent < 0.05 {
		return "<0.1%"
	}
	return fmt.Sprintf("%.1f%%", percent)
}

// escape keeps text from zones and logs from acting as markup.
func (w *diffPrinter) escape(text string) string {
	if !w.markdown {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if strings.ContainsRune("\\`*_[]<>|~&#@$", r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}

func (w *diffPrinter) heading(text string) {
	if w.markdown {
		w.Printf("### %s\n\n", w.escape(text))
	} else {
		w.Line(term.Bold, w.escape(text))
	}
}

func (w *diffPrinter) omitted(n, shown int, what string) {
	if n > shown {
		w.Printf("and %d more %s; --all lists them\n\n", n-shown, what)
	}
}

func (w *diffPrinter) zone(g fold.Group[review.ZoneDiff]) {
	z := g.First()
	w.heading(g.Annotate("zone " + z.Zone))
	if w.markdown {
		w.Printf("```diff\n") // every line begins with a sign, so none can end the block
	}
	for i, lines := range [...][]string{z.Removed, z.Added} {
		sign, colour := "-+"[i:i+1], [...]string{term.Red, term.Green}[i]
		for _, line := range term.FirstOf(lines, w.most) {
			w.Line(colour, sign+" "+line)
		}
		if len(lines) > w.most {
			w.Printf("%s and %d more records; --all lists them\n", sign, len(lines)-w.most)
		}
	}
	if w.markdown {
		w.Printf("```\n")
	}
	w.Printf("\n")
	w.defaults(z.Defaults)
}

// addresses prints the moves within a site or node.
func (w *diffPrinter) addresses(list []review.AddressMove) {
	if len(list) == 0 {
		return
	}
	bullet := ""
	if w.markdown {
		bullet = "- "
	}
	groups := w.foldAddresses(list)
	for _, g := range term.FirstOf(groups, w.most) {
		m := g.First()
		from, to := humanize.List(m.From, w.few), humanize.List(m.To, w.few)
		w.Printf("%s%s\n", bullet, w.escape(g.Annotate(fmt.Sprintf("%s %s: the clients of %s go to %s (%s)", m.Name, m.Type, from, to, m.Place))))
	}
	w.Printf("\n")
	w.omitted(len(list), countShown(w, groups), "addresses")
}

// defaults prints the effects of changing the version of steering records.
func (w *diffPrinter) defaults(list []review.DefaultDiff) {
	if len(list) == 0 {
		return
	}
	w.heading("the change of version has these effects")
	rows := [][]string{{"RECORDS", "SETTING", "BEFORE", "AFTER"}}
	for _, d := range term.FirstOf(list, 2*w.most) { // one check alone has eight rows
		rows = append(rows, []string{humanize.List(d.Records, w.few/2), d.Setting, d.Before, d.After})
	}
	w.rows(rows)
	w.omitted(len(list), len(rows)-1, "rows")
}

func (w *diffPrinter) name(g fold.Group[review.NameDiff], weighedBy string) {
	n := g.First()
	what := shareText(n.Percent) + " of " + weighedBy + " move"
	switch {
	case n.ACLChange == review.Public:
		what = "becomes public"
	case n.ACLChange == review.Wider:
		what = "admits more clients"
	case n.ACLChange == review.Sent:
		what = "goes to more secondaries"
	case n.ACLChange == review.Withdrawn:
		what = "goes to fewer secondaries"
	case n.New:
		what = "new"
	case len(n.Moves) == 0:
		what = "only fallbacks change"
	}
	w.heading(g.Annotate(n.Name + " " + n.Type + ": " + what))
	rows := [][]string{{"IF DOWN", "FROM", "TO", "SHARE", "CLIENTS"}}
	for _, m := range slices.Concat(term.FirstOf(n.Moves, w.most), term.FirstOf(n.Fallbacks, w.most)) {
		var countries, networks []string
		for _, c := range m.Countries {
			text := cmp.Or(c.Country, "unknown") + " " + shareText(c.Percent)
			if c.Partly && c.Country != "" {
				text += " (" + shareText(c.PercentOfCountry()) + " of " + c.Country + ")"
			}
			countries = append(countries, text)
		}
		for _, p := range m.Networks {
			networks = append(networks, p.String())
		}
		clients := strings.Trim(humanize.List(countries, w.few)+"; "+humanize.List(networks, w.few/2), "; ")
		if m.Everyone {
			clients = "all"
		}
		rows = append(rows, []string{cmp.Or(m.Down, "-"), m.From, m.To, shareText(m.Percent), clients})
	}
	w.rows(rows)
	w.omitted(len(n.Moves)+len(n.Fallbacks), len(rows)-1, "rows")
	rows = [][]string{{"SITE", "BEFORE", "AFTER"}}
	for _, s := range term.FirstOf(n.Sites, w.most) {
		if before, after := fmt.Sprintf("%.1f%%", s.Before), fmt.Sprintf("%.1f%%", s.After); before != after {
			rows = append(rows, []string{s.Site, before, after})
		}
	}
	w.rows(rows)
	w.omitted(len(n.Sites), w.most, "sites")
}

// rows prints a table, unless it has only its head.
func (w *diffPrinter) rows(rows [][]string) {
	if len(rows) == 1 {
		return
	}
	w.Columns(func() {
		for i, row := range rows {
			for j := range row {
				row[j] = w.escape(row[j])
			}
			switch {
			case !w.markdown:
				w.Printf("  %s\n", term.Cells(row...))
			case i == 0:
				w.Printf("| %s |\n%s|\n", strings.ToLower(strings.Join(row, " | ")), strings.Repeat("|---", len(row)))
			default:
				w.Printf("| %s |\n", strings.Join(row, " | "))
			}
		}
	})
	w.Printf("\n")
}
