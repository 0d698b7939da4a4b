package main

import (
	"cmp"
	"fmt"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// fleetText prints the servers of the fleet, the zones in which they differ, and the disputed targets.
func fleetText(w *printer, f *control.Fleet, r *control.Role, now time.Time) {
	if f == nil {
		return
	}
	table(w, "SERVER\tSITE\tRELEASE\tHEARD\tQUERIES/S\tZONES\tSERIALS\tGEOGRAPHY\tDOWN\tSTATE", f.Servers, 0, "", func(s *control.FleetServer) {
		heard := "never"
		if s.Self {
			heard = "here"
		} else if !s.LastHeard.IsZero() {
			heard = humanize.Age(now.Sub(s.LastHeard)) + " ago"
		}
		figures := cells("-", "-", "-", "-", "-")
		if s.Heard {
			figures = cells(fmt.Sprintf("%.0f", s.PerSecond), fmt.Sprint(s.Zones), s.Serials, cmp.Or(s.Geography, "-"), fmt.Sprint(s.Down))
		}
		code := yellow
		if s.State() == "ok" {
			code = green
		}
		w.printf("%s\t%s\t%s\t%s\t%s\t%s\n", s.Name, s.Site, s.Release, heard, figures, w.paint(code, s.State()))
	})
	for _, address := range f.Unreached {
		w.remark(yellow, "no server reached at "+address+" ("+cmp.Or(r.NameAt(address), "fleet.join")+")")
	}
	for _, s := range f.Servers {
		for _, z := range firstOf(s.OtherSerials, 3) {
			w.remark(yellow, s.Name+" differs in "+z.String())
		}
		w.more(len(s.OtherSerials)-3, "zones; -o json lists them")
	}
	disputesTable(w, f, now)
}

// disputesTable prints the disputed targets. A check has a target for each name of a node, so equal votes share a row.
func disputesTable(w *printer, f *control.Fleet, now time.Time) {
	keyOf := func(v *control.Vote) [3]string { return [3]string{v.Address, v.Check, v.String()} }
	count := map[[3]string]int{}
	var rows []control.Vote
	for _, v := range f.Disputes {
		if count[keyOf(&v)] == 0 {
			rows = append(rows, v)
		}
		count[keyOf(&v)]++
	}
	table(w, "DISPUTED\tCHECK\tFOR\tVOTE", rows, f.DisputesAll-len(f.Disputes), "disputed targets", func(v *control.Vote) {
		check := v.Check
		if n := count[keyOf(v)]; n > 1 {
			check += humanize.Aside(humanize.Count(n, "target"))
		}
		w.printf("%s\t%s\t%s\t%s\n", v.Address, check, humanize.Age(now.Sub(v.Since)), w.paint(yellow, v.String()))
	})
}
