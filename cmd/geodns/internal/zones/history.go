package zones

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/dns/steertxt"
)

func parseSerial(what, text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, cli.Usagef("%s %q is not a valid serial: expected a number, such as 2026112001; geodns zone history lists the serials",
			what, text)
	}
	return uint32(n), nil
}

func newZoneHistory() *cobra.Command {
	var r cli.Remote
	var n int
	var diff string
	cmd := &cobra.Command{
		Use:   "history NAME",
		Short: "List the versions of a zone and their changes",
		Long: `History lists the known versions of a zone, newest first: time, origin (a file, a
transfer, an update, a command or the target of an alias), author, and the number of
records added (+) and removed (-), not counting the SOA.

With --diff it prints the changes made in one version.`,
		Args: cli.ExactArgs(1, zoneUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			if n < 1 || n > 100_000 {
				return cli.Usagef("-n %d: expected a number from 1 to 100000", n)
			}
			if diff != "" {
				return showChange(cmd, &r, args[0], diff)
			}
			h, err := r.Server.History(cmd.Context(), args[0], n)
			return r.Show(cmd, h, err, func(w *term.Printer) { historyText(w, &h) })
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	r.FollowPrimary(cmd)
	cmd.Flags().IntVarP(&n, "number", "n", 20, "maximum number of versions to list")
	cmd.Flags().StringVar(&diff, "diff", "", "print the changes in the version with this `SERIAL`")
	return cmd
}

func showChange(cmd *cobra.Command, r *cli.Remote, name, text string) error {
	serial, err := parseSerial("--diff", text)
	if err != nil {
		return err
	}
	c, err := r.Server.Change(cmd.Context(), name, serial)
	return r.Show(cmd, c, err, func(w *term.Printer) { diffText(w, &c) })
}

func diffText(w *term.Printer, c *control.ZoneChange) {
	w.Printf("; %s %d -> %d, %s\n", c.Zone, c.From, c.Serial, originText(&c.Version))
	linesText(w, "-", c.Del, c.DelAll)
	linesText(w, "+", c.Add, c.AddAll)
}

// linesText prints diff lines prefixed with sign, followed by a count of any omitted records.
func linesText(w *term.Printer, sign string, lines []string, all int) {
	for _, l := range lines {
		w.Printf("%s %s\n", sign, l)
	}
	if n := all - len(lines); n > 0 {
		w.Printf("%s and %s more\n", sign, humanize.Count(n, "record"))
	}
}

// originOf returns a version's origin. The store files the changes of ALIAS targets under commands.
func originOf(v *control.Version) string {
	if v.Note == steertxt.AliasNote {
		return "alias"
	}
	return v.Origin
}

// originText formats a version's time, origin and author.
func originText(v *control.Version) string {
	text := v.At.UTC().Format(time.RFC3339) + ", by " + originOf(v) + humanize.Aside(v.By)
	if v.Note != "" {
		text += ": " + v.Note
	}
	return text
}

func historyText(w *term.Printer, h *control.History) {
	if len(h.Versions) == 0 {
		w.Printf("no stored history for %s; the current serial is %d\n", h.Zone, h.Serial)
		return
	}
	term.PrintGrid(w, "SERIAL\tMADE\tORIGIN\tBY\t+\t-\tNOTE", h.Versions, func(v *control.Version) {
		by := cmp.Or(v.By, "-")
		var added, deleted string
		if !v.Initial {
			added, deleted = strconv.Itoa(v.Added), strconv.Itoa(v.Deleted)
		}
		note := v.Note
		add := func(applies bool, text string) {
			if applies {
				note = strings.TrimPrefix(note+"; "+text, "; ")
			}
		}
		add(v.Initial, "history begins here")
		add(v.DiffOmitted, "changes not stored")
		add(!v.Reachable, "cannot be restored")
		w.Printf("%d\t%s\t%s\t%s\t%s\t%s\t%s\n", v.Serial, v.At.UTC().Format(time.RFC3339), originOf(v), by, added, deleted, note)
	})
	if h.More {
		w.Printf("older versions exist: use -n to show more\n")
	}
}
