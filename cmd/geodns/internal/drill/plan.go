package drill

import (
	"cmp"
	"fmt"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
	"geodns/internal/analyze/querylog"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// maxCountries is the maximum number of countries listed on one line.
const maxCountries = 6

// planText prints the predicted effects of an outage, most severe first. Each list has at most so many entries.
func planText(w *term.Printer, p *drill.Plan, most int) {
	w.Printf("if %s%s were lost: %s would stop answering%s\n", p.Site, humanize.Aside(humanize.List(p.Zones, min(most, 3))),
		humanize.Count(p.Targets, "probed target"), within(p.Nets, min(most, 4)))
	if p.Log != nil {
		w.Printf("of %d queries in the log, %d are for steered names%s\n", p.Log.Questions, p.Log.Steered, logText(p.Log))
	}
	printNameServers(w, p, most)
	planTable(w, p, most)
	printFollowerTable(w, p, most)
	printFindings(w, p, most)
	if most > 3 { // a shorter plan has exceeded capacities only in its summary
		loadTable(w, p, most)
	}
	if c := &p.Worst; c.Total > 0 {
		but := ""
		marked := p.Lost + p.Unnoticed + p.Waiting + p.Vital + len(p.ListFrozen()) + len(p.ListDoubtful())
		if marked > 0 {
			but = ", except for the names marked ! above"
		}
		w.Printf("\nin the worst case, clients stop using %s after %s%s: %s until the answers for %s change, plus their TTL of %ds\n",
			p.Site, seconds(c.Total), but, seconds(c.Server), c.Name, c.TTL)
	}
	w.Printf("%s with records at the site, %d without\n", humanize.Count(atSite(p), "steered name"), p.NamesAll+p.Unaffected-atSite(p))
	if text := summarizeFindings(p); text != "" {
		w.Remark(term.Red, text)
	}
	if most != unabridged {
		w.Printf("shortened to fit the screen; for the whole plan, add: | less\n")
	}
}

func atSite(p *drill.Plan) (n int) {
	for i := range p.Names {
		if p.Names[i].At > 0 {
			n++
		}
	}
	return n + p.NamesAll - len(p.Names)
}

func within(nets []string, most int) string {
	if len(nets) == 0 {
		return ""
	}
	return " in " + humanize.List(nets, most)
}

func logText(l *querylog.Summary) (text string) {
	if l.Skipped > 0 {
		text += fmt.Sprintf("; %s skipped as invalid, first error: %s", humanize.Count(int(l.Skipped), "line"), l.Why)
	}
	if l.LeftOut > 0 {
		text += fmt.Sprintf("; %d queries skipped: the limit is %d distinct queries", l.LeftOut, querylog.MaxQueries)
	}
	return text
}

// planTable prints a row for each group of clients that would be sent to another site.
func planTable(w *term.Printer, p *drill.Plan, most int) {
	type row struct {
		n *drill.Name
		m *drill.Move // nil if no clients move
	}
	var rows []row
	for i := range p.Names {
		n := &p.Names[i]
		before := len(rows)
		for j := range n.Moves {
			if m := &n.Moves[j]; m.Moved {
				rows = append(rows, row{n, m})
			}
		}
		if len(rows) == before {
			rows = append(rows, row{n, nil})
		}
	}
	term.PrintTable(w, "NAME\tTYPE\tLIVE\tGONE AFTER\tTTL\tCLIENTS\tANSWERED FROM", term.FirstOf(rows, most), 0, "", func(r *row) {
		n, m := r.n, r.m
		after, ttl := formatConverge(&n.Converge)
		who, what := "none", "as before"
		switch {
		case n.Waits.IsCertain():
			who, what = "all", "waits for a person"
		case n.Kept != nil:
			who, what = "all", "keeps "+humanize.List(n.Kept, 2)+"; clients try the other hosts"
		case m != nil:
			who, what = clientsText(m), m.From.String()+" -> "+m.To.String()
		case p.Log != nil && n.Type != "MX" && n.Type != "SRV" && len(n.Moves) == 0:
			who, what = "none in the log", "-"
		case len(n.Moves) == 0 && n.Before != n.After:
			who, what = "all", "fewer hosts"
		}
		w.Printf("%s\t%s\t%d/%d -> %d/%d\t%s\t%s\t%s\t%s\n", n.Name, n.Type, n.Before.Live, n.Before.All, n.After.Live, n.After.All,
			after, ttl, who, w.Paint(planColour(n), what))
	})
	if len(rows) > most {
		w.More(len(rows)-most+p.NamesAll-len(p.Names), "rows")
		return
	}
	w.More(p.NamesAll-len(p.Names), "names; to see one, add it as an argument")
}

func formatConverge(c *drill.Converge) (after, ttl string) {
	if c.Total == 0 {
		return "-", "-"
	}
	return seconds(c.Server), fmt.Sprintf("%ds", c.TTL)
}

func planColour(n *drill.Name) string {
	switch {
	case n.Waits == drill.ForCommand && !n.Lost:
		return term.Yellow
	case n.Lost, n.Waits != "":
		return term.Red
	case n.Unnoticed > 0 || n.Then != "":
		return term.Yellow
	}
	return term.Green
}

// clientsText formats the size of a client group and the countries it covers.
func clientsText(m *drill.Move) string {
	text := fmt.Sprintf("%.1f%%", m.Percent)
	if m.Questions > 0 {
		text = fmt.Sprintf("%d, %s", m.Questions, text)
	}
	codes := lists.Map(m.Countries, func(c string) string { return cmp.Or(c, "unknown") })
	if len(codes) > maxCountries {
		return fmt.Sprintf("%s: %s +%d", text, strings.Join(codes[:maxCountries], " "), len(codes)-maxCountries)
	}
	return text + ": " + strings.Join(codes, " ")
}

// lostText lists the names with no live records left.
func lostText(w *term.Printer, p *drill.Plan) {
	for _, text := range describeLost(p) {
		w.Remark(term.Red, text)
	}
}

func describeLost(p *drill.Plan) (lines []string) {
	for _, n := range p.Names {
		if n.Then == "" || n.At == 0 {
			continue
		}
		text := "no live nodes left"
		if !n.Lost {
			text = "already has no live nodes"
		}
		lines = append(lines, fmt.Sprintf("%s %s: %s; %s", n.Name, n.Type, text+control.StrandedText(n.Stranded), n.Then))
	}
	return lines
}

// loadTable prints each site's load before and during the simulated outage.
func loadTable(w *term.Printer, p *drill.Plan, most int) {
	if len(p.Sites) == 0 {
		return
	}
	what := "share of answers for these names, weighted by " + p.Weighed
	if p.PerSecond > 0 {
		what += fmt.Sprintf("; %.1f queries per second, %s", p.PerSecond, p.RateOf)
	}
	w.Printf("\n%s:", what)
	sites := p.Sites
	if len(sites) > most {
		sites = mergeLoads(sites)
	}
	alike := map[string]int{}
	for i := range sites {
		alike[sites[i].Site]++
	}
	term.PrintTable(w, "SITE\tBEFORE\tAFTER\tPER SECOND\tCAPACITY", term.FirstOf(sites, most), 0, "", func(l *drill.Load) {
		name := l.Site
		rate, capacity := "-", "-"
		code := term.Green
		if alike[l.Site] > 1 {
			name += " (" + l.Zone + ")"
		}
		if p.PerSecond > 0 {
			rate = fmt.Sprintf("%.1f -> %.1f", l.RateBefore, l.RateAfter)
		}
		switch {
		case l.Over:
			capacity, code = fmt.Sprintf("%d: exceeded", l.Capacity), term.Red
		case l.Capacity > 0:
			capacity = fmt.Sprint(l.Capacity)
		}
		w.Printf("%s\t%.1f%%\t%.1f%%\t%s\t%s\n", cmp.Or(name, "(no site)"), l.Before, l.After, rate, w.Paint(code, capacity))
	})
	w.More(len(sites)-most, "sites")
}

// seconds formats a duration, with one decimal place for fractional values below 100.
func seconds(s float64) string {
	if s >= 100 || s == float64(int(s)) {
		return fmt.Sprintf("%.0fs", s)
	}
	return fmt.Sprintf("%.1fs", s)
}
