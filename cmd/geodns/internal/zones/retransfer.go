package zones

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/due"
	"geodns/internal/control"
)

func newZoneRetransfer() *cobra.Command {
	var r cli.Remote
	var full bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "retransfer NAME",
		Short: "Refresh a secondary zone from its primaries now",
		Long: `Retransfer asks the primaries of a secondary zone for a newer version now, without
waiting for the zone's refresh time. With --full it transfers the whole zone (AXFR),
regardless of its serial. It waits for the result.`,
		Args: cli.ExactArgs(1, zoneUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			before, err := r.Server.Zone(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := r.Server.Retransfer(cmd.Context(), args[0], full); err != nil {
				return err
			}
			asked := cmp.Or(before.Copy, &control.TransferStatus{}).LastAttempt
			now, err := watchZone(cmd.Context(), r.Server, args[0], wait, func(z *control.Zone) bool {
				return z.Copy != nil && z.Copy.LastAttempt.After(asked) && !z.Copy.Next.IsZero()
			})
			if now == nil {
				err = r.Show(cmd, before, err, func(w *term.Printer) { unansweredText(w, &before, wait) })
				return cli.FailedIf(wait > 0 && r.Output != "json", err)
			}
			return cli.FailedIf(now.Copy.Error != "", r.Show(cmd, now, err, func(w *term.Printer) { retransferText(w, &before, now) }))
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	cmd.Flags().BoolVar(&full, "full", false, "transfer the whole zone regardless of its serial")
	cmd.Flags().DurationVar(&wait, "wait", 30*time.Second, "how long to wait for the result; use 0s to return immediately")
	return cmd
}

const watchEvery = 50 * time.Millisecond

// watchZone polls a zone until done returns true. It returns nil if wait elapses first.
func watchZone(
	ctx context.Context, client *control.Client, name string, wait time.Duration, done func(*control.Zone) bool,
) (*control.Zone, error) {
	for end := time.Now().Add(wait); wait > 0; {
		z, err := client.Zone(ctx, name)
		if err != nil {
			return nil, err
		}
		if done(&z) {
			return &z, nil
		}
		if time.Now().After(end) {
			break
		}
		if !due.Sleep(ctx, watchEvery) {
			return nil, ctx.Err()
		}
	}
	return nil, nil
}

// unansweredText prints the status of a retransfer that has not finished yet.
func unansweredText(w *term.Printer, z *control.Zone, wait time.Duration) {
	name := z.Name
	if wait > 0 {
		w.Printf("%s: refresh still pending after %v; see geodns zone status %s\n", name, wait, name)
		return
	}
	w.Printf("%s: refresh requested\n", name)
}

func retransferText(w *term.Printer, before, now *control.Zone) {
	c, text := now.Copy, fmt.Sprintf("serial %d, up to date with %s", now.Serial, now.Copy.Primary)
	switch {
	case c.Error != "":
		text = "not transferred: " + c.Error
	case now.Serial != before.Serial || before.State == control.StateWaiting:
		text = fmt.Sprintf("serial %d, transferred by %s from %s", now.Serial, c.Kind, c.Primary)
	}
	w.Printf("%s: %s\n", before.Name, text)
}
