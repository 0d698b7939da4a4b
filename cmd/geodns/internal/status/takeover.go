package status

import (
	"cmp"
	"slices"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// membersText prints which of fleet.servers could take over.
func membersText(w *term.Printer, members []control.RoleServer) {
	if len(members) == 0 {
		return
	}
	term.PrintGrid(w, "SERVER\tRELEASE\tCONFIGURATION\tCHECKOUT\tCOMMIT\tKEYS\tREADY TO TAKE OVER", members, func(s *control.RoleServer) {
		config := string(s.Config)
		if s.Unreloaded {
			config = "not reloaded"
		}
		commit := cmp.Or(humanize.Clip(s.Commit, 8, ""), "-")
		if s.PullOverdue {
			commit += " (pull overdue)"
		} else if s.PullFailure != "" {
			commit += " (pull fails)"
		}
		ready := w.Paint(term.Green, s.Ready)
		if s.Why != "" {
			ready = w.Paint(term.Yellow, s.Ready+": "+s.Why)
		}
		w.Printf("%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			s.Name, cmp.Or(s.Release, "unknown"), config, cmp.Or(s.Checkout, "-"), commit, cmp.Or(s.Keys, "-"), ready)
	})
	if slices.ContainsFunc(members, func(s control.RoleServer) bool { return s.Checkout == control.MatchDiffers }) {
		w.Printf("\na ready member is the better choice, but differing zone files do not prevent a takeover:\n" +
			"the new primary then serves the transferred zones\n")
	}
	w.Printf("\n")
}
