package status

import (
	"fmt"
	"slices"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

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
