package zones

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

func newZoneDiff() *cobra.Command {
	var r cli.Remote
	cmd := &cobra.Command{
		Use:   "diff NAME",
		Short: "Compare a zone with its file, to show what dynamic updates have changed",
		Args:  cli.ExactArgs(1, "specify one zone"),
		RunE: func(cmd *cobra.Command, names []string) error {
			d, err := r.Server.Diff(cmd.Context(), names[0])
			return r.Show(cmd, d, err, func(w *term.Printer) { zoneDiffText(w, &d) })
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	return cmd
}

func zoneDiffText(w *term.Printer, d *control.ZoneDiff) {
	section := func(heading, sign string, list control.RecordList) {
		if list.All > 0 {
			w.Printf("%s:\n", heading)
			linesText(w, sign, list.First, list.All)
		}
	}
	section("in the file, but deleted by updates", "-", d.Missing)
	section("in the file, but replaced by updates", "-", d.Replaced)
	section("added by updates", "+", d.Added)
	if d.Missing.All+d.Replaced.All+d.Added.All == 0 {
		w.Printf("%s: no update has changed its records\n", d.Zone)
	}
	if d.Differs != "" {
		w.Printf("warning: %s\n", d.Differs)
	}
}
