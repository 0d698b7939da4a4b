package main

import (
	"github.com/spf13/cobra"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

func newZoneRestore() *cobra.Command {
	var r remote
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
		Args: exactly(1, zoneUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			res, err := r.server.Restore(cmd.Context(), args[0], o)
			return r.show(cmd, res, err, func(w *printer) { restoreText(w, &res) })
		},
	}
	r.flags(cmd, reloadTimeout)
	cmd.Flags().BoolVar(&o.FromFile, "from-file", false, "restore the zone from its file, discarding dynamic updates")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only show what would be served")
	return cmd
}

func restoreText(w *printer, res *control.RestoreResult) {
	if res.File != "" {
		what := "written and served"
		if res.DryRun {
			what = "not written"
		}
		w.printf("%s: %s with %s %s, serial %d\n", res.Zone, res.File, humanize.Count(res.Records, "record"), what, res.Serial)
		if res.Workflow == problem.Pulled {
			w.remark(yellow, "a file that git lacks can stop geodns pull; "+res.Workflow.Apply("save an identical copy"))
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
	w.printf("%s: %s from %s with %s, as serial %d (serial %d is lost, and earlier changes may be)\n", res.Zone, what,
		from, humanize.Count(res.Records, "record"), res.Serial, res.Lost)
	if res.Added.All+res.Removed.All > 0 {
		w.printf("the next version merges the file's later edits:\n")
		recordsText(w, "added", res.Added.First, res.Added.All, "")
		recordsText(w, "removed", res.Removed.First, res.Removed.All, "")
	}
	if res.FileError != "" {
		w.remark(yellow, "the zone's file is not loaded: "+res.FileError)
	} else if res.OnlyInFile.All+res.OnlyServed.All > 0 {
		w.remark(yellow, "the zone differs from its file, because of updates, or of edits that the store has lost track of; "+
			res.Workflow.Redirect("if a record is wrong, send an update, or save a copy of the file, "+
				res.Workflow.SaveZone(res.Zone)+" and edit it"))
		recordsText(w, "only in the file", res.OnlyInFile.First, res.OnlyInFile.All, "")
		recordsText(w, "only served", res.OnlyServed.First, res.OnlyServed.All, "")
	}
	if res.Shared && res.DryRun {
		w.remark(yellow, "this replaces the other servers' copies; if one has a whole version, geodns promote there keeps it")
	} else if res.Shared {
		w.remark(yellow, "a server that had the lost version saves it in a file, which geodns status there names")
	}
}
