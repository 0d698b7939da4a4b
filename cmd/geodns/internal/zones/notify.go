package zones

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

func newZoneNotify() *cobra.Command {
	var r cli.Remote
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "notify NAME",
		Short: "Send NOTIFY to a zone's secondaries",
		Long: `Notify sends a NOTIFY for a zone to all its secondaries, as the server also does after
each change. It waits for their acknowledgements, but not for the zone transfers.`,
		Args: cli.ExactArgs(1, zoneUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			list, err := r.Server.Notify(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			z, err := watchZone(cmd.Context(), r.Server, args[0], wait, func(z *control.Zone) bool {
				list = z.Notified
				return !slices.ContainsFunc(list, func(t control.NotifyStatus) bool { return t.Pending })
			})
			failed := z == nil || slices.ContainsFunc(list, func(t control.NotifyStatus) bool { return t.Error != "" })
			return cli.FailedIf(wait > 0 && failed, r.Show(cmd, list, err, func(w *term.Printer) { notifiedText(w, list) }))
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	cmd.Flags().DurationVar(&wait, "wait", 10*time.Second, "how long to wait for acknowledgements; use 0s to return immediately")
	return cmd
}

// notifiedText prints the NOTIFY status of each secondary.
func notifiedText(w *term.Printer, list []control.NotifyStatus) {
	for _, t := range list {
		what := "not notified yet"
		switch {
		case t.Known && t.Acknowledged == t.Serial && !t.Pending:
			what = fmt.Sprintf("acknowledged serial %d at %s", t.Acknowledged, t.At.UTC().Format(time.RFC3339))
		case t.Pending && t.Attempts > 0:
			what = fmt.Sprintf("notified of serial %d, no response after %s", t.Serial, humanize.Count(t.Attempts, "attempt"))
		case !t.Pending:
			what = fmt.Sprintf("did not acknowledge serial %d after %s", t.Serial, humanize.Count(t.Attempts, "attempt"))
		}
		if t.Error != "" {
			what += ": " + t.Error
		}
		w.Printf("%s: %s\n", t.Server, what)
	}
}
