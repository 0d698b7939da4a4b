package setup

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/tools/migrate"
	"geodns/internal/tools/migrate/bind"
	"geodns/internal/tools/migrate/gdnsd"
	"geodns/internal/tools/migrate/route53"
)

// NewImport returns the command geodns import.
func NewImport() *cobra.Command {
	cmd := cli.NewGroup("import", "Convert another server's configuration and zones",
		newImportKind("gdnsd", "DIRECTORY", "Convert a gdnsd configuration directory", gdnsd.Read),
		newImportBIND(),
		newImportRoute53(),
	)
	cmd.FParseErrWhitelist.UnknownFlags = true // so that a wrong kind is reported instead of --out
	return cmd
}

// newImportKind returns the subcommand for one kind of source. read fills the Import, and returns an
// error only if nothing should be written.
func newImportKind(kind, source, short string, read func(*migrate.Import) error) *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   kind + " " + source + " --out DIR",
		Short: short,
		Long: short + `.

Import writes DIR/geodns.yaml, DIR/zones and DIR/report.txt, which lists everything that has
no counterpart in geodns, with its file and line. DIR must be missing or empty. The source is
only read, and no server is contacted.

The exit code is 0 if geodns would give the same answers, and 1 if they would differ or the
source cannot be read.`,
		Args: cli.ExactArgs(1, "expected one argument: the "+source+" to import"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if out == "" {
				return cli.Usagef("--out is required")
			}
			im := migrate.New(kind, args[0])
			if err := im.CheckOutput(out); err != nil {
				return err
			}
			if err := read(im); err != nil {
				return err
			}
			summary, err := im.Write(out)
			if err != nil {
				return err
			}
			w := term.NewPrinter(cmd.OutOrStdout())
			w.Printf("%s%s", term.CleanLines(summary), term.CleanLines(im.Format(humanize.MaxListed)))
			next := control.CLI{Program: os.Args[0]}.Command("check", "--config", filepath.Join(out, migrate.ConfigFile))
			w.Printf("wrote %s; next, run: %s\n", out, next)
			return cli.FailedIf(len(im.Findings(true)) > 0, w.Err)
		},
	}
	cmd.Flags().StringVar(&out, "out", "",
		"write the converted files to this `DIR`, which must be new or empty")
	return cmd
}

func newImportBIND() *cobra.Command {
	var o bind.Options
	cmd := newImportKind("bind", "NAMED.CONF", "Convert a BIND configuration and its zones", func(im *migrate.Import) error {
		return o.Read(im)
	})
	cmd.Flags().StringVar(&o.Share, "share", "",
		"move the web and mail records of this `ZONE`, and of all zones that have the same records, into one include; see docs/many-domains.md")
	return cmd
}

func newImportRoute53() *cobra.Command {
	var healthChecks string
	cmd := newImportKind("route53", "FILE", "Convert the output of aws route53 list-resource-record-sets", func(im *migrate.Import) error {
		return route53.Read(im, healthChecks)
	})
	cmd.Flags().StringVar(&healthChecks, "health-checks", "", "a `FILE` with the output of aws route53 list-health-checks")
	return cmd
}
