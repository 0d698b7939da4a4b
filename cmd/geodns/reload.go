package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

func newReload() *cobra.Command {
	var r remote
	var force bool
	cmd := &cobra.Command{
		Use:   "reload",
		Short: "Reload the configuration and the zones",
		Long: `Reload makes the running server reread its configuration and any changed zone files. It
waits for the reload to finish and prints the result. If a zone file has errors, the last
good version of the zone stays in service.

The exit code is 1 if the configuration is invalid, a zone file is broken or held, or a changed
configuration key needs a restart.

With fleet.relay-commands, --force on a secondary first reloads the primary, which must have
the same commit checked out, and then this server.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !force { // each server reads its own files
				r.server = r.server.Local()
			}
			res, err := r.server.Reload(cmd.Context(), force)
			res.Forced = force // an older server omits it
			primaryReloaded := r.primary != "" && err == nil && res.Error == ""
			err = showReload(cmd, &r, &res, err)
			if primaryReloaded {
				return cmp.Or(forceOwnReload(cmd, &r), err)
			}
			return err
		},
	}
	r.flags(cmd, reloadTimeout)
	r.followPrimary(cmd)
	cmd.Flags().BoolVar(&force, "force", false,
		"accept changes that geodns refused as likely mistakes, such as a zone file or catalog that lost most of its records")
	return cmd
}

// forceOwnReload follows the primary's reload, because a secondary accepts a refused configuration only for itself.
func forceOwnReload(cmd *cobra.Command, r *remote) error {
	res, err := r.server.Local().Reload(cmd.Context(), true)
	if err != nil {
		return fmt.Errorf("the primary has reloaded, but this server has not: %w", err)
	}
	res.Forced = true
	stderr := cmd.ErrOrStderr() // standard output has the primary's result
	notef(stderr, "on this server:\n")
	reloadText(newPrinter(stderr), stderr, &res)
	return failedIf(!res.OK() || len(res.Restart) > 0, nil)
}

// showReload prints the result and fails if anything is broken or needs a restart.
func showReload(cmd *cobra.Command, r *remote, res *control.Reload, err error) error {
	err = r.show(cmd, res, err, func(w *printer) { reloadText(w, cmd.ErrOrStderr(), res) })
	return failedIf(!res.OK() || len(res.Restart) > 0, err)
}

func reloadText(w *printer, stderr io.Writer, res *control.Reload) {
	for _, text := range res.Warnings {
		notef(stderr, "%s\n", formatWarning(text, res.WarningCommands...))
	}
	if res.Error != "" {
		fmt.Fprintln(stderr, cleanLines(res.Error))
		fmt.Fprintln(stderr, "nothing was reloaded: still serving the previous configuration and zones")
		return
	}
	if len(res.Restart) > 0 && !slices.Contains(res.Warnings, res.RestartWarning()) { // an older server omits it
		fmt.Fprintln(stderr, res.RestartWarning())
	}
	if len(res.Keys) > 0 {
		w.printf("configuration changed: %s\n", strings.Join(res.Keys, ", "))
	}
	for _, z := range res.Changed {
		for _, f := range z.Findings {
			w.printf("%s\n", f.String())
		}
		w.printf("%s: serial %d, %s\n", z.Name, z.Serial, humanize.Count(z.Records, "record"))
	}
	w.more(res.ChangedAll-len(res.Changed), "changed zones")
	for _, name := range res.Gone {
		w.printf("%s: no longer served\n", name)
	}
	w.more(res.GoneAll-len(res.Gone), "zones that are no longer served")
	for i := range res.Broken {
		brokenText(w, &res.Broken[i])
	}
	w.more(res.BrokenAll-len(res.Broken), "broken zone files")
	w.printf("%s\n", reloadSummary(res))
}

// brokenText prints what is wrong with a zone file and what is served instead.
func brokenText(w *printer, z *control.Zone) {
	for _, f := range z.Findings {
		w.printf("%s\n", formatWarning(f.String(), z.Confirm))
	}
	w.more(z.FindingsAll-len(z.Findings), "findings: see geodns check")
	state := control.StateBroken
	if z.State == control.StateUnavailable {
		state = z.State
	} else if z.Confirm != "" {
		state = "held"
	}
	w.printf("%s: %s, %s\n", cmp.Or(z.Name, z.File), w.paint(red, state), fallbackText(z))
}

// fallbackText describes what clients get while a file is broken.
func fallbackText(z *control.Zone) string {
	switch {
	case z.State == control.StateKept && z.Confirm != "" && !z.Missing:
		return fmt.Sprintf("serial %d stays in service, and later edits of this zone wait too", z.Serial)
	case z.State == control.StateKept:
		return fmt.Sprintf("serial %d stays in service", z.Serial)
	case z.Name == "":
		return "no zone loaded"
	}
	return "queries get SERVFAIL"
}

// reloadSummary describes a reload in one line.
func reloadSummary(res *control.Reload) string {
	if res.Error != "" {
		return "failed"
	}
	text := "nothing changed"
	if res.Forced || len(res.Keys)+res.GoneAll > 0 {
		text = "no zones read"
	}
	if res.ChangedAll > 0 {
		text = humanize.Count(res.ChangedAll, "zone") + " read"
	}
	if res.GoneAll > 0 {
		text += fmt.Sprintf(", %d gone", res.GoneAll)
	}
	if res.BrokenAll > 0 {
		text += ", " + countRefused(res.Broken, res.BrokenAll)
	}
	return fmt.Sprintf("%s, in %.3f s", text, res.Seconds)
}

// countRefused returns a text such as "0 broken, 1 held". The list may be shorter than all.
func countRefused(list []control.Zone, all int) string {
	held := 0
	for i := range list {
		if list[i].Confirm != "" {
			held++
		}
	}
	switch {
	case held == 0:
		return fmt.Sprintf("%d broken", all)
	case all > len(list):
		return fmt.Sprintf("%d broken or held", all)
	}
	return fmt.Sprintf("%d broken, %d held", all-held, held)
}
