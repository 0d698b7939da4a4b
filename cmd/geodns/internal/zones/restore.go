package zones

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

func newZoneRestore() *cobra.Command {
	var r cli.Remote
	var o control.RestoreRequest
	cmd := &cobra.Command{
		Use:   "restore NAME",
		Short: "Restore a zone that was removed in the last 30 days, or repair a zone after damage to the store",
		Long: `Restore recovers a zone that was removed in the last 30 days. A zone is removed when its
file is deleted or it is dropped from "secondary" or catalog.consume. The last
version served is written to NAME.zone in the zones directory. Comments are not
preserved.

It also recovers a zone that returns SERVFAIL because updates were lost to store
corruption. It uses the salvaged records, merges later edits of the file, and lists the
differences that remain. With --from-file, it uses only the zone file.
The new serial is higher than any previous one, so secondaries pick up the change.

The corrupt store is kept next to the new one (NAME.corrupt-TIME). A secondary may still
have the lost version: run geodns zone export there to check.`,
		Args: cli.ExactArgs(1, zoneUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			res, err := r.Server.Restore(cmd.Context(), args[0], o)
			return r.Show(cmd, res, err, func(w *term.Printer) { restoreText(w, &res) })
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	cmd.Flags().BoolVar(&o.FromFile, "from-file", false, "restore the zone from its file, discarding dynamic updates")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only show what would be served")
	return cmd
}

func restoreText(w *term.Printer, res *control.RestoreResult) {
	if res.File != "" {
		what := "written and served"
		if res.DryRun {
			what = "not written"
		}
		w.Printf("%s: %s with %s %s, serial %d\n", res.Zone, res.File, humanize.Count(res.Records, "record"), what, res.Serial)
		if res.Workflow == problem.Pulled {
			w.Remark(term.Yellow, "a file that git lacks can stop geodns pull; "+res.Workflow.Apply("save an identical copy"))
		}
		return
	}
	from, what := "the corrupt store", "restored"
	if res.FromFile {
		from = "its file"
	}
	if res.DryRun {
		what = "not changed; would be restored"
	}
	w.Printf("%s: %s from %s with %s, as serial %d (serial %d is lost, and earlier changes may be)\n", res.Zone, what,
		from, humanize.Count(res.Records, "record"), res.Serial, res.Lost)
	if res.Added.All+res.Removed.All > 0 {
		w.Printf("the next version merges the file's later edits:\n")
		term.PrintRecords(w, "added", res.Added.First, res.Added.All, "")
		term.PrintRecords(w, "removed", res.Removed.First, res.Removed.All, "")
	}
	if res.FileError != "" {
		w.Remark(term.Yellow, "the zone's file is not loaded: "+res.FileError)
	} else if res.OnlyInFile.All+res.OnlyServed.All > 0 {
		w.Remark(term.Yellow, "the zone differs from its file, because of updates, or of edits that the store has lost track of; "+
			res.Workflow.Redirect("if a record is wrong, send an update, or save a copy of the file, "+
				res.Workflow.SaveZone(res.Zone)+" and edit it"))
		term.PrintRecords(w, "only in the file", res.OnlyInFile.First, res.OnlyInFile.All, "")
		term.PrintRecords(w, "only served", res.OnlyServed.First, res.OnlyServed.All, "")
	}
	if res.Shared && res.DryRun {
		w.Remark(term.Yellow, "this replaces the other servers' copies; if one has a whole version, geodns promote there keeps it")
	} else if res.Shared {
		w.Remark(term.Yellow, "a server that had the lost version saves it in a file, which geodns status there names")
	}
}
