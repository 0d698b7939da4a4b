package zones

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

func newZoneRevert() *cobra.Command {
	var r cli.Remote
	var o control.RevertRequest
	cmd := &cobra.Command{
		Use:   "revert ZONE [NAME...]",
		Short: "Restore records from the zone file after dynamic updates have deleted them",
		Long: `Revert puts back the records of the zone file that dynamic updates have deleted, and keeps
all other updates. It removes only records that conflict with the file's, such as a second
SPF record.

If an update has replaced an address of the file, the new address stays, because the file may only
have a placeholder. To revert such an address, give its NAME. Revert then changes only those names.

With --drop-updates, revert undoes all updates, and so also deletes the records that they have added.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("specify a zone")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Names = args[1:]
			res, err := r.Server.Revert(cmd.Context(), args[0], o)
			return r.Show(cmd, res, err, func(w *term.Printer) { revertText(w, &res) })
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only show what would change")
	cmd.Flags().BoolVar(&o.DropUpdates, "drop-updates", false, "also delete the records that updates have added")
	return cmd
}

func revertText(w *term.Printer, res *control.RevertResult) {
	linesText(w, "-", res.Removed.First, res.Removed.All)
	linesText(w, "+", res.Added.First, res.Added.All)
	back := humanize.Count(res.Added.All, "record")
	switch {
	case res.Added.All+res.Removed.All == 0:
		w.Printf("%s: nothing to put back\n", res.Zone)
	case res.DryRun:
		w.Printf("%s: not changed; would put back %s, and remove %d\n", res.Zone, back, res.Removed.All)
	default:
		w.Printf("%s: put back %s, and removed %d (published as %d); to undo that, run geodns zone rollback %[1]s %[5]d\n",
			res.Zone, back, res.Removed.All, res.After, res.Before)
	}
	for _, text := range res.Warnings {
		w.Printf("warning: %s\n", text)
	}
	if res.Left > 0 {
		w.Printf("updates still replace %s of the file; geodns zone diff %s lists the names that you can add to this command\n",
			humanize.Count(res.Left, "record"), res.Zone)
	}
}
