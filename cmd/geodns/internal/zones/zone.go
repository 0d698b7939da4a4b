package zones

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// NewZone returns the command geodns zone.
func NewZone() *cobra.Command {
	return cli.NewGroup("zone", "Inspect and change zones on the running server",
		newZoneStatus(), newZoneReload(), newZoneHistory(), newZoneExport(), newZoneRollback(),
		newZoneDiff(), newZoneRevert(), newZoneRestore(), newZoneRetransfer(), newZoneNotify())
}

func newZoneStatus() *cobra.Command {
	var r cli.Remote
	cmd := &cobra.Command{
		Use:   "status [NAME...]",
		Short: "Show the status of the given zones, or of all zones",
		RunE: func(cmd *cobra.Command, names []string) (err error) {
			zones := []control.Zone{}
			if len(names) == 0 {
				zones, err = r.Server.Zones(cmd.Context())
			}
			for _, name := range names {
				var z control.Zone
				if z, err = r.Server.Zone(cmd.Context(), name); err != nil {
					break
				}
				zones = append(zones, z)
			}
			return r.Show(cmd, zones, err, func(w *term.Printer) { zonesText(w, zones, len(names) > 0, time.Now()) })
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	return cmd
}

// zonesText prints a table of zones, followed by any problems. If detail is set, it also prints
// each zone's transfer and NOTIFY status.
func zonesText(w *term.Printer, zones []control.Zone, detail bool, now time.Time) {
	term.PrintGrid(w, "ZONE\tSERIAL\tRECORDS\tREAD\tFROM\tSTATE", zones, func(z *control.Zone) {
		code := term.Green
		if z.State != control.StateServing {
			code = term.Red
		}
		w.Printf("%s\t%d\t%d\t%s\t%s\t%s\n", cmp.Or(z.Name, "-"), z.Serial, z.Records, zoneRead(z), zoneSource(z), w.Paint(code, z.State))
	})
	for _, z := range zones {
		if z.Broken() || z.State == control.StateUnavailable {
			brokenText(w, &z)
		}
		if z.Differs != "" {
			w.Printf("%s\n", z.Differs)
		}
		if z.Copy != nil && (detail || z.State != control.StateServing || z.Copy.Error != "") {
			copyText(w, &z, now)
		}
		if detail {
			notifiedText(w, z.Notified)
		}
	}
}

// zoneRead formats the time when a zone was loaded or last confirmed by a primary.
func zoneRead(z *control.Zone) string {
	at := z.Loaded
	if z.Copy != nil {
		at = z.Copy.Confirmed
	}
	if at.IsZero() {
		return "never"
	}
	return at.UTC().Format(time.RFC3339)
}

// zoneSource returns the file or primary server that a zone was loaded from.
func zoneSource(z *control.Zone) string {
	if z.Copy == nil {
		return cmp.Or(z.File, "geodns")
	}
	return cmp.Or(z.File, z.Copy.Primary, "-")
}

func newZoneReload() *cobra.Command {
	r := cli.Remote{OnlyOnPrimary: true}
	var force bool
	cmd := &cobra.Command{
		Use:   "reload NAME",
		Short: "Reload one zone file, even if it is unchanged",
		Long: `Reload reads one zone's file again. With --force, it accepts a refused change to that zone, or
removes the zone if its file was deleted. Refused changes to other zones stay refused.

With fleet.servers, --force on a secondary acts on the primary, which must have the
same commit checked out.`,
		Args: cli.ExactArgs(1, "specify one zone, or run geodns reload to reload all changed zones"),
		RunE: func(cmd *cobra.Command, names []string) error {
			if !force {
				r.Server = r.Server.Local()
			}
			res, err := r.Server.ReloadZone(cmd.Context(), names[0], force)
			return showReload(cmd, &r, &res, err)
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	r.FollowPrimary(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "accept a change that looks like a mistake, such as deleting the file or most of its records")
	return cmd
}

// copyText prints the transfer status of a secondary zone.
func copyText(w *term.Printer, z *control.Zone, now time.Time) {
	c, name := z.Copy, z.Name
	var parts []string
	switch {
	case c.Primary == "":
		parts = append(parts, "not transferred yet")
	case c.Confirmed.IsZero():
		parts = append(parts, "from "+c.Primary+" before the server was started")
	default:
		text := "confirmed by " + c.Primary + " " + humanize.Age(now.Sub(c.Confirmed)) + " ago"
		if c.Kind != "" {
			text += ", transferred by " + c.Kind
		}
		parts = append(parts, text)
	}
	if c.Behind {
		parts = append(parts, fmt.Sprintf("serial %d is available", c.Seen))
	}
	if c.Lost {
		parts = append(parts, "primary considered lost")
	}
	if c.Next.IsZero() {
		parts = append(parts, "refreshing now")
	} else {
		parts = append(parts, "next refresh in "+humanize.Age(c.Next.Sub(now)))
	}
	switch {
	case z.State == control.StateExpired:
		parts = append(parts, "expired "+humanize.Age(now.Sub(c.Expires))+" ago")
	case !c.Expires.IsZero():
		parts = append(parts, "expires in "+humanize.Age(c.Expires.Sub(now)))
	}
	w.Printf("%s: %s\n", name, strings.Join(parts, "; "))
	for _, text := range []string{c.Error, c.Warning} {
		if text != "" {
			w.Printf("%s: %s\n", name, text)
		}
	}
}

// zoneUsage is the usage error for commands that take one zone.
const zoneUsage = "specify one zone, such as example.org; geodns zone status lists them"
