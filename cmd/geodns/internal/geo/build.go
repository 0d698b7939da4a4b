package geo

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	geobuild "geodns/internal/tools/geo/build"
)

type geoBuild struct {
	out     string
	sources []geobuild.Source // in command-line order
	skipBad bool
}

// sourceFlag is a flag that names files in one format. All such flags append to one list, which
// preserves the command-line order.
type sourceFlag struct {
	kind geobuild.Kind
	to   *[]geobuild.Source
}

// Set appends path to the list of input files.
func (f sourceFlag) Set(path string) error {
	if path == "" {
		return errors.New("missing file name")
	}
	*f.to = append(*f.to, geobuild.Source{Kind: f.kind, Path: path})
	return nil
}

// String returns "", because the flag has no default.
func (f sourceFlag) String() string { return "" }

// Type returns the placeholder shown in the help.
func (f sourceFlag) Type() string { return "FILE" }

func newGeoBuild() *cobra.Command {
	var b geoBuild
	cmd := &cobra.Command{
		Use:   "build --out FILE [--delegated|--geofeed|--tor|--csv FILE]...",
		Short: "Build an .mmdb database from registry files, geofeeds and CSV",
		Long: `Build creates an .mmdb geolocation database (City layout) for use as geo.database
or by other programs that read .mmdb files.

If several files cover an address, the last one on the command line wins; within a file,
the longest prefix wins. If all files have the same format, one flag is enough:

    geodns geo build --out world.mmdb --delegated stats/delegated-*

If a line is invalid, nothing is written. The new database is read back and verified
before it replaces the old one.`,
		RunE: b.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&b.out, "out", "", "the database `FILE` to write, such as world.mmdb")
	flags.Var(sourceFlag{geobuild.Delegated, &b.sources}, "delegated", "an RIR statistics file, such as delegated-ripencc-extended-latest")
	flags.Var(sourceFlag{geobuild.Geofeed, &b.sources}, "geofeed", "a geofeed (RFC 8805)")
	flags.Var(sourceFlag{geobuild.Tor, &b.sources}, "tor", "a Tor geoip or geoip6 file from Debian's tor-geoipdb package")
	flags.Var(sourceFlag{geobuild.CSV, &b.sources}, "csv",
		"a CSV file of networks and their locations. The first line names the columns, such as prefix,country,city. "+
			`For all columns, see "Own networks" in docs/geo.md`)
	flags.BoolVar(&b.skipBad, "skip-bad", false, "report and skip invalid lines")
	return cmd
}

func (b *geoBuild) run(cmd *cobra.Command, more []string) error {
	if err := b.arguments(more); err != nil {
		return err
	}
	stderr := cmd.ErrOrStderr()
	bar := term.NewProgressBar(stderr)
	data, err := geobuild.Read(geobuild.Options{Sources: b.sources, SkipBad: b.skipBad, Progress: bar.Update})
	bar.End()
	if problems, ok := errors.AsType[geobuild.Problems](err); ok {
		fmt.Fprintln(stderr, term.CleanLines(problems.Error()))
		fmt.Fprintf(stderr, "nothing was written: correct %s, or use --skip-bad\n", humanize.Count(problems.Total, "bad line"))
		return cli.ErrReported
	}
	if err != nil {
		return cli.PrintFileError(stderr, err)
	}
	if data.Problems.Total > 0 {
		fmt.Fprintln(stderr, term.CleanLines(data.Problems.Error()))
		fmt.Fprintf(stderr, "warning: %s skipped\n", humanize.Count(data.Problems.Total, "bad line"))
	}
	if data.Doubts.Total > 0 {
		term.Notef(stderr, "%s\nwarning: %s with cells that were not read\n", data.Doubts.First[0].Error(),
			humanize.Count(data.Doubts.Total, "line"))
	}
	if data.Len() == 0 {
		return errors.New("the files contain no locations, so nothing was written; check that each file's format matches its flag")
	}
	if err := data.WriteFile(b.out, description(b.sources), bar.Stage); err != nil {
		return err
	}
	return b.summary(cmd.OutOrStdout(), data)
}

// arguments validates the command line and adds the extra files that follow a flag.
func (b *geoBuild) arguments(more []string) error {
	for _, path := range more {
		if len(b.sources) == 0 || slices.ContainsFunc(b.sources, func(s geobuild.Source) bool { return s.Kind != b.sources[0].Kind }) {
			return cli.Usagef("no format given for %q; put --delegated, --geofeed, --tor or --csv before it", path)
		}
		b.sources = append(b.sources, geobuild.Source{Kind: b.sources[0].Kind, Path: path})
	}
	switch {
	case b.out == "":
		return cli.Usagef("--out is missing: specify the output file")
	case len(b.sources) == 0:
		return cli.Usagef("no input files; specify them with --delegated, --geofeed, --tor or --csv")
	case slices.ContainsFunc(b.sources, func(s geobuild.Source) bool { return filepath.Clean(s.Path) == filepath.Clean(b.out) }):
		return cli.Usagef("--out %s is also an input file; choose another path", b.out)
	}
	// Fail now rather than after a long build.
	dir := filepath.Dir(b.out)
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return fmt.Errorf("cannot write %s: directory %s does not exist; create it or choose another path", b.out, dir)
	}
	return nil
}

// description returns the text that credits the sources in the database's metadata.
func description(sources []geobuild.Source) string {
	var from []string
	for _, s := range sources {
		name := map[geobuild.Kind]string{
			geobuild.Delegated: "RIR statistics", geobuild.Geofeed: "geofeeds",
			geobuild.Tor: "IPFire Location Database (CC BY-SA 4.0)", geobuild.CSV: "custom prefixes",
		}[s.Kind]
		from = lists.AppendNew(from, name)
	}
	return "Generated by geodns geo build from " + strings.Join(from, ", ") + "; country coordinates from Natural Earth"
}

// summary prints statistics on the sources and the new database.
func (b *geoBuild) summary(out io.Writer, d *geobuild.Data) error {
	w := term.NewPrinter(out)
	for _, f := range d.Files {
		date := "undated"
		if !f.Date.IsZero() {
			date = "dated " + term.FormatDay(f.Date)
		}
		w.Printf("%s: %s, %s\n", f.Source.Path, humanize.Count(f.Ranges, "range"), date)
	}
	if len(d.Unplaced) > 0 {
		codes := slices.SortedFunc(maps.Keys(d.Unplaced), func(a, b string) int {
			return cmp.Or(cmp.Compare(d.Unplaced[b], d.Unplaced[a]), cmp.Compare(a, b))
		})
		total := 0
		for i, c := range codes {
			total += d.Unplaced[c]
			codes[i] = fmt.Sprintf("%s %d", c, d.Unplaced[c])
		}
		shown := term.FirstOf(codes, 8)
		w.Printf("skipped because of unknown country codes: %s (%s)\n", humanize.Count(total, "range"), strings.Join(shown, ", "))
	}
	w.Printf("wrote %s: %s in %s, dated %s\n",
		b.out, humanize.Count(d.Len(), "range"), humanize.Count(d.Countries(), "country"), term.FormatDay(d.Date))
	if slices.ContainsFunc(b.sources, func(s geobuild.Source) bool { return s.Kind == geobuild.Tor }) {
		w.Printf("Tor's files contain the IPFire Location Database: " +
			"if you redistribute the result, credit that database and name its licence, CC BY-SA 4.0\n")
	}
	return w.Err
}
