package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// membersText prints which of fleet.servers could take over.
func membersText(w *printer, members []control.RoleServer) {
	if len(members) == 0 {
		return
	}
	grid(w, "SERVER\tRELEASE\tCONFIGURATION\tCHECKOUT\tCOMMIT\tKEYS\tREADY TO TAKE OVER", members, func(s *control.RoleServer) {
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
		ready := w.paint(green, s.Ready)
		if s.Why != "" {
			ready = w.paint(yellow, s.Ready+": "+s.Why)
		}
		w.printf("%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			s.Name, cmp.Or(s.Release, "unknown"), config, cmp.Or(s.Checkout, "-"), commit, cmp.Or(s.Keys, "-"), ready)
	})
	if slices.ContainsFunc(members, func(s control.RoleServer) bool { return s.Checkout == control.MatchDiffers }) {
		w.printf("\na ready member is the better choice, but differing zone files do not prevent a takeover:\nthe new primary then serves the transferred zones\n")
	}
	w.printf("\n")
}

// configChangeText says which settings change with the primary.
func configChangeText(w *printer, c *control.ConfigChange, former string) {
	switch c.Match {
	case control.MatchUnknown:
		w.remark(yellow, "the configuration of "+former+" is unknown; check that this server has the same tokens, keys and grants")
	case control.MatchDiffers:
		w.remark(yellow, fmt.Sprintf("the configuration in force here differs from that of %s in %s; "+
			"if this one is older, update geodns.yaml and the key files, and run geodns reload (with git, geodns pull brings geodns.yaml)",
			former, strings.Join(c.Differing, ", ")))
	}
	if len(c.Revived) > 0 {
		w.remark(red, fmt.Sprintf("this server accepts what %s had revoked or never had: %s", former, humanize.List(c.Revived, humanize.MaxListed)))
	}
	if c.Unreloaded {
		w.remark(yellow, "the configuration file here was changed but not reloaded; run geodns reload")
	}
}
