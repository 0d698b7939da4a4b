package zones

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

type exportCommand struct {
	cli.Remote
	order  control.ExportRequest
	serial string
	write  bool
}

func newZoneExport() *cobra.Command {
	var x exportCommand
	cmd := &cobra.Command{
		Use:   "export NAME",
		Short: "Print a served zone or save it to its zone file",
		Long: `Export prints a zone in zone file format, including dynamic updates. Use --serial to
export an older version listed by geodns zone history.

Records under _state, which represent drains and other active commands, are omitted
unless you use --all. So are the keys and signatures of a zone that geodns signs.

With --write the server overwrites the zone's file in the zones directory. The file's
comments, $GENERATE directives and record order are lost. The served zone does not
change.`,
		Args: cli.ExactArgs(1, zoneUsage),
		RunE: func(cmd *cobra.Command, args []string) error { return x.run(cmd, args[0]) },
	}
	x.Flags(cmd, cli.ReloadTimeout)
	flags := cmd.Flags()
	flags.StringVar(&x.serial, "serial", "", "export the version with this `SERIAL`; default: the current version")
	flags.BoolVar(&x.order.Stripped, "stripped", false,
		"export for other DNS software: omit the steering records, and replace each ALIAS with its addresses")
	flags.BoolVar(&x.order.All, "all", false, "include the _state records, in which geodns stores drains and failovers")
	flags.BoolVar(&x.write, "write", false, "overwrite the zone file instead of printing")
	return cmd
}

func (x *exportCommand) run(cmd *cobra.Command, name string) error {
	switch {
	case x.write && (x.serial != "" || x.order.Stripped || x.order.All):
		return cli.Usagef(
			"--write cannot be combined with --serial, --stripped or --all; use geodns zone rollback to return to an older version")
	case x.order.Stripped && x.order.All:
		return cli.Usagef("--stripped and --all cannot be combined")
	case x.Output == "json" && !x.write:
		return cli.Usagef("cannot export a zone as JSON; omit -o json, or use geodns zone history --diff for changes as JSON")
	}
	if x.serial != "" {
		serial, err := parseSerial("--serial", x.serial)
		if err != nil {
			return err
		}
		x.order.Serial = &serial
	}
	if !x.write {
		return x.Server.Export(cmd.Context(), name, x.order, cmd.OutOrStdout())
	}
	res, err := x.Server.WriteZone(cmd.Context(), name)
	return x.Show(cmd, res, err, func(w *term.Printer) { writtenText(w, &res) })
}

func writtenText(w *term.Printer, res *control.WriteResult) {
	what := "written"
	if res.Same {
		what = "is already up to date"
	}
	w.Printf("%s: serial %d, %s: %s %s\n", res.Zone, res.Serial, humanize.Count(res.Records, "record"), res.File, what)
}
