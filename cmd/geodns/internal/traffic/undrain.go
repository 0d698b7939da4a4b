package traffic

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// NewUndrain returns the command geodns undrain.
func NewUndrain() *cobra.Command {
	var r cli.Remote
	var o control.UndrainRequest
	cmd := &cobra.Command{
		Use:   "undrain SITE|NODE|ADDRESS",
		Short: "Cancel a drain, so that a site or node gets clients again",
		Long: `Undrain cancels the active drain of a site or node. If there is none, it
cancels its active drains for single names (--name), or else any scheduled drains.

A machine can be drained by its name, by an address, or with its site. Undrain cancels only
the drain that you name. If another one still applies, it prints the command for that drain.

If the primary of fleet.servers is lost, the drain ends on this server at once, and on the
others when there is a primary again.`,
		Args: cli.ExactArgs(1, siteOrNodeUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Name = args[0]
			res, err := r.Server.Undrain(cmd.Context(), o)
			if refusal, ok := errors.AsType[*control.Refusal](err); ok && len(refusal.Remaining) > 0 {
				return fmt.Errorf("%w\n%s", err, describeRemaining(cmd, refusal.Remaining, time.Now()))
			}
			return showDrain(cmd, &r, &res, err, true)
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	r.NetworkFlags(cmd)
	r.FollowPrimary(cmd)
	cmd.Flags().Var(cli.ZoneFlag{Name: &o.Zone}, "zone", "cancel the drain only in this `ZONE`; default: all zones")
	cmd.Flags().StringArrayVar(&o.Owners, "name", nil,
		"cancel only the drain for this DNS `NAME`, such as a drain started with \"geodns drain fra --name www.example.org\" (repeatable)")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only show how the answers would change")
	return cmd
}

// describeRemaining returns a note and a remedy for each drain. Drains with the same remedy share the first one's note.
func describeRemaining(cmd *cobra.Command, drains []control.RemainingDrain, now time.Time) term.Styled {
	var notes []fold.Line
	seen := map[string]bool{}
	for i := range drains {
		d := &drains[i]
		remedy := describeRemedy(cmd, d)
		if seen[remedy] {
			continue
		}
		seen[remedy] = true
		note := FormatDrain(&d.Drain, now, time.Local)
		if d.InZone {
			note = d.Name + " of " + d.Zone + " has drain=yes"
		}
		notes = append(notes, fold.Line{Domain: d.Zone, Text: "note: " + humanize.Text(note) + "\n  " + humanize.Text(remedy)})
	}
	texts := fold.Lines(notes)
	if more := len(texts) - humanize.MaxListed; more > 0 {
		texts = append(texts[:humanize.MaxListed], fmt.Sprintf("and %d more; geodns status --all lists them", more))
	}
	return term.Styled(strings.Join(texts, "\n"))
}

// describeRemedy says how to end a drain. A command for this machine reaches the server in the same way as cmd did.
func describeRemedy(cmd *cobra.Command, d *control.RemainingDrain) string {
	var flags []string
	if d.NeedsZone {
		flags = append(flags, "--zone", d.Zone)
	}
	if d.Owner != "" {
		flags = append(flags, "--name", d.Owner)
	}
	onPrimary := control.OnPrimary().CommandOn("undrain", d.Name, flags...)
	switch {
	case d.InZone:
		return "to end that drain, remove the tag from " + d.Name + " in zone " + d.Zone
	case d.Primary && !d.Here:
		return "to cancel that drain, run on the primary: " + onPrimary
	case d.Forbidden:
		return "your token may not cancel that drain; run on the primary: " + onPrimary
	}
	flags = append(flags, cli.RepeatFlags(cmd, "zone", "name", "dry-run", "output")...)
	return "to cancel that drain, run: " + control.CLI{Program: os.Args[0]}.CommandOn("undrain", d.Name, flags...)
}

// isRemaining reports whether d is among the drains that describeRemaining covers.
func isRemaining(res *control.DrainResult, d *control.Drain) bool {
	return d.Active && slices.ContainsFunc(res.Remaining, func(r control.RemainingDrain) bool {
		return r.Name == d.Name && r.Zone == d.Zone && r.Owner == d.Owner
	})
}
