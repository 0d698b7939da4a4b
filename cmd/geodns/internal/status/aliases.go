package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// maxAliasAddresses limits the addresses that status shows for one ALIAS target.
const maxAliasAddresses = 4

// aliasesText lists the ALIAS targets that the server looks up.
func aliasesText(w *term.Printer, a *control.Aliases, now time.Time) {
	if a == nil || a.All == 0 {
		return
	}
	w.Printf("\n")
	term.PrintGrid(w, "ALIAS TARGET\tSTATE\tLOOKED UP\tADDRESSES\tLAST ERROR", a.Targets, func(t *control.AliasTarget) {
		age, state := "-", t.State
		if !t.Confirmed.IsZero() {
			age = humanize.Age(now.Sub(t.Confirmed)) + " ago"
		}
		if t.Held {
			state += ", changes throttled"
		}
		addresses := strings.Join(term.FirstOf(t.Addresses, maxAliasAddresses), " ")
		if len(t.Addresses) > maxAliasAddresses {
			addresses += fmt.Sprintf(" and %d more", len(t.Addresses)-maxAliasAddresses)
		}
		w.Printf("%s\t%s\t%s\t%s\t%s\n", t.Target, state, age,
			cmp.Or(addresses, "none"), cmp.Or(t.Error, "-"))
	})
	w.More(a.All-len(a.Targets), "ALIAS targets")
}
