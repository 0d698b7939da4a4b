package main

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/dns/steertxt"
)

// zoneUsage is the usage error for commands that take one zone.
const zoneUsage = "specify one zone, such as example.org; geodns zone status lists them"

func parseSerial(what, text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, usagef("%s %q is not a valid serial: expected a number, such as 2026112001; geodns zone history lists the serials",
			what, text)
	}
	return uint32(n), nil
}

func newZoneHistory() *cobra.Command {
	var r remote
	var n int
	var diff string
	cmd := &cobra.Command{
		Use:   "history NAME",
		Short: "List the versions of a zone and their changes",
		Long: `History lists the known versions of a zone, newest first: time, origin (a file, a
transfer, an update, a command or the target of an alias), author, and the number of
records added (+) and removed (-), not counting the SOA.

With --diff it prints the changes made in one version.`,
		Args: exactly(1, zoneUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			if n < 1 || n > 100_000 {
				return usagef("-n %d: expected a number from 1 to 100000", n)
			}
			if diff != "" {
				return showChange(cmd, &r, args[0], diff)
			}
			h, err := r.server.History(cmd.Context(), args[0], n)
			return r.show(cmd, h, err, func(w *printer) { historyText(w, &h) })
		},
	}
	r.flags(cmd, readTimeout)
	r.followPrimary(cmd)
	cmd.Flags().IntVarP(&n, "number", "n", 20, "maximum number of versions to list")
	cmd.Flags().StringVar(&diff, "diff", "", "print the changes in the version with this `SERIAL`")
	return cmd
}

func showChange(cmd *cobra.Command, r *remote, name, text string) error {
	serial, err := parseSerial("--diff", text)
	if err != nil {
		return err
	}
	c, err := r.server.Change(cmd.Context(), name, serial)
	return r.show(cmd, c, err, func(w *printer) { diffText(w, &c) })
}

func diffText(w *printer, c *control.ZoneChange) {
	w.printf("; %s %d -> %d, %s\n", c.Zone, c.From, c.Serial, originText(&c.Version))
	linesText(w, "-", c.Del, c.DelAll)
	linesText(w, "+", c.Add, c.AddAll)
}

// linesText prints diff lines prefixed with sign, followed by a count of any omitted records.
func linesText(w *printer, sign string, lines []string, all int) {
	for _, l := range lines {
		w.printf("%s %s\n", sign, l)
	}
	if n := all - len(lines); n > 0 {
		w.printf("%s and %s more\n", sign, humanize.Count(n, "record"))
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

func historyText(w *printer, h *control.History) {
	if len(h.Versions) == 0 {
		w.printf("no stored history for %s; the current serial is %d\n", h.Zone, h.Serial)
		return
	}
	grid(w, "SERIAL\tMADE\tORIGIN\tBY\t+\t-\tNOTE", h.Versions, func(v *control.Version) {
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
		w.printf("%d\t%s\t%s\t%s\t%s\t%s\t%s\n", v.Serial, v.At.UTC().Format(time.RFC3339), originOf(v), by, added, deleted, note)
	})
	if h.More {
		w.printf("older versions exist: use -n to show more\n")
	}
}
