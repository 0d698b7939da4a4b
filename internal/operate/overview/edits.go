package overview

import (
	"strings"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// addSteps completes advice to edit a file with the steps that apply the edit.
func (ad *adviser) addSteps(w problem.Workflow, fix control.Advice) control.Advice {
	text, command := w.Steps()
	fix.Long = strings.TrimSpace(fix.Long + " " + text)
	cli := ad.CLI
	if w == problem.Pulled {
		cli.Socket = "" // geodns pull has no such flag
	}
	fix.Commands = append(fix.Commands, cli.Command(command))
	return fix
}

// redirect adds to a sentence that asks for an edit where the edit belongs.
func redirect(w problem.Workflow, edit string) string {
	return w.Redirect(strings.TrimSuffix(edit, ".")) + "."
}
