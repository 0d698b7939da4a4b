package zones

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

func newZoneRollback() *cobra.Command {
	r := cli.Remote{OnlyOnPrimary: true}
	var o control.RollbackRequest
	cmd := &cobra.Command{
		Use:   "rollback NAME SERIAL",
		Short: "Roll back a zone to an earlier version",
		Long: `Rollback reverts a zone to a version listed by geodns zone history and prints the
changes. The old content is published under a new serial so that secondaries pick it up.
Drains and other active commands are kept.

The zone file is not changed. The rollback survives restarts, but lasts only until the
file is edited or you run geodns zone reload. To make it permanent, correct the file or
run geodns zone export --write (with git, commit the output of geodns zone export instead).
Secondary zones must be rolled back on their primary.`,
		Args: cli.ExactArgs(2, "specify one zone and a serial; geodns zone history NAME lists the serials"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.Serial, err = parseSerial("the serial", args[1]); err != nil {
				return err
			}
			res, err := r.Server.Rollback(cmd.Context(), args[0], o)
			return r.Show(cmd, res, err, func(w *term.Printer) { rollbackText(w, &res, r.Primary) })
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	r.FollowPrimary(cmd)
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only show what would change")
	cmd.Flags().BoolVar(&o.Force, "force", false, "roll back even if that looks like a mistake, such as deleting most records")
	return cmd
}

// rollbackText prints the result. primary is the server that the command was passed to, if any.
func rollbackText(w *term.Printer, res *control.RollbackResult, primary string) {
	name := res.Zone
	if res.Same {
		w.Printf("%s: nothing to do: serial %d has the same records as serial %d\n", name, res.Before, res.To)
		rollbackWarnings(w, res)
		return
	}
	linesText(w, "-", res.Del, res.DelAll)
	linesText(w, "+", res.Add, res.AddAll)
	soa := ""
	if res.SOA {
		soa = ", SOA changed"
	}
	dynamic := humanize.Count(res.DelDynamic, "record") + " that dynamic updates or a former primary added"
	if res.DryRun {
		if res.DelDynamic > 0 {
			w.Printf("this would remove %s\n", dynamic)
		}
		w.Printf("%s: not changed; would roll back to serial %d (published as %d): %s removed, %d added%s\n",
			name, res.To, res.After, humanize.Count(res.DelAll, "record"), res.AddAll, soa)
		rollbackWarnings(w, res)
		return
	}
	w.Printf("%s: rolled back to serial %d (published as %d): %s removed, %d added%s\n", name, res.To,
		res.After, humanize.Count(res.DelAll, "record"), res.AddAll, soa)
	if res.DelDynamic > 0 {
		w.Printf("this removed %s; to undo that, run geodns zone rollback %s %d\n", dynamic, name, res.Before)
		w.Printf("that undoes the whole rollback; to get only some records back, send their updates again\n")
	}
	rollbackWarnings(w, res)
	target := name
	if primary != "" {
		target += " on " + primary // these commands do not follow the primary
	}
	save := res.Workflow.Redirect(res.Workflow.SaveZone(target))
	switch {
	case res.OnlyUpdates:
		w.Printf("%s was not changed; editing it will not undo the rollback\n", res.File)
	case res.Merged:
		w.Printf("%s was not changed; the rolled-back edits will return the next time the file changes; "+
			"if the file is right, run geodns zone reload %s; otherwise correct it or %s\n", res.File, target, save)
	default:
		w.Printf("%s differs from the served zone, so editing it will undo the rollback; correct the file or %s\n", res.File, save)
	}
}

func rollbackWarnings(w *term.Printer, res *control.RollbackResult) {
	for _, text := range res.Warnings {
		w.Printf("warning: %s\n", term.FormatWarning(text, res.WarningCommands...))
	}
}
