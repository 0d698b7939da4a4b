package status

import (
	"cmp"
	"fmt"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// fleetText prints the servers of the fleet, the zones in which they differ, and the disputed targets.
func fleetText(w *term.Printer, f *control.Fleet, r *control.Role, now time.Time) {
	if f == nil {
		return
	}
	const head = "SERVER\tSITE\tRELEASE\tHEARD\tQUERIES/S\tZONES\tSERIALS\tGEOGRAPHY\tDOWN\tSTATE"
	term.PrintTable(w, head, f.Servers, 0, "", func(s *control.FleetServer) {
		heard := "never"
		if s.Self {
			heard = "here"
		} else if !s.LastHeard.IsZero() {
			heard = humanize.Age(now.Sub(s.LastHeard)) + " ago"
		}
		figures := term.Cells("-", "-", "-", "-", "-")
		if s.Heard {
			figures = term.Cells(fmt.Sprintf("%.0f", s.PerSecond), fmt.Sprint(s.Zones), s.Serials, cmp.Or(s.Geography, "-"), fmt.Sprint(s.Down))
		}
		code := term.Yellow
		if s.State() == "ok" {
			code = term.Green
		}
		w.Printf("%s\t%s\t%s\t%s\t%s\t%s\n", s.Name, s.Site, s.Release, heard, figures, w.Paint(code, s.State()))
	})
	for _, address := range f.Unreached {
		w.Remark(term.Yellow, "no server reached at "+address+" ("+cmp.Or(r.NameAt(address), "fleet.join")+")")
	}
	for _, s := range f.Servers {
		for _, z := range term.FirstOf(s.OtherSerials, 3) {
			w.Remark(term.Yellow, s.Name+" differs in "+z.String())
		}
		w.More(len(s.OtherSerials)-3, "zones; -o json lists them")
	}
	disputesTable(w, f, now)
}

// disputesTable prints the disputed targets. A check has a target for each name of a node, so equal votes share a row.
func disputesTable(w *term.Printer, f *control.Fleet, now time.Time) {
	keyOf := func(v *control.Vote) [3]string { return [3]string{v.Address, v.Check, v.String()} }
	count := map[[3]string]int{}
	var rows []control.Vote
	for _, v := range f.Disputes {
		if count[keyOf(&v)] == 0 {
			rows = append(rows, v)
		}
		count[keyOf(&v)]++
	}
	term.PrintTable(w, "DISPUTED\tCHECK\tFOR\tVOTE", rows, f.DisputesAll-len(f.Disputes), "disputed targets", func(v *control.Vote) {
		check := v.Check
		if n := count[keyOf(v)]; n > 1 {
			check += humanize.Aside(humanize.Count(n, "target"))
		}
		w.Printf("%s\t%s\t%s\t%s\n", v.Address, check, humanize.Age(now.Sub(v.Since)), w.Paint(term.Yellow, v.String()))
	})
}
