package review

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/offline"
	"geodns/internal/analyze/review/live"
	"geodns/internal/base/child"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/change/zonedir"
)

// serverSyntax excludes git's names for HEAD and its relatives: @, @~1, @^, @{u} and @:PATH.
var serverSyntax = regexp.MustCompile(`^@([^~^{:]|::)`)

// isServer reports whether an argument of diff names a server. A file or a revision of that name comes first.
func isServer(arg string) bool {
	if _, err := os.Stat(arg); err == nil || !serverSyntax.MatchString(arg) {
		return false
	}
	revision, _, _ := strings.Cut(arg, ":")
	return revision == "@" || child.Run(exec.Command("git", "rev-parse", "--verify", revision)) != nil
}

// serverAddresses returns the addresses of @HOST or @HOST:PORT.
func serverAddresses(ctx context.Context, arg string) ([]netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(arg[1:])
	if err != nil {
		host = strings.Trim(arg[1:], "[]")
	}
	port, err := strconv.ParseUint(cmp.Or(portText, "53"), 10, 16)
	if err != nil || port == 0 {
		return nil, cli.Usagef("%q has an invalid port: expected a server such as @ns1.example.net or @192.0.2.53:5301", arg)
	}
	addresses, err := lookUpHost(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("cannot find the server: %w; check its name, or specify its address", err)
	}
	return lists.Map(addresses, func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a.Unmap(), uint16(port)) }), nil
}

func lookUpHost(ctx context.Context, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

// compareServer prints how the zones in paths differ from a running server, and judges that.
func (f *diffFlags) compareServer(cmd *cobra.Command, server string, paths []string) error {
	if err := cli.CheckOutput(f.output, "markdown"); err != nil {
		return err
	}
	for _, flag := range []string{"max-move", "queries", "weight"} {
		if cmd.Flags().Changed(flag) {
			return cli.Usagef("--%s cannot be combined with @SERVER, because a server does not show what other clients get", flag)
		}
	}
	files, err := f.openChosenZones(cmd, paths)
	if err != nil {
		return err
	}
	defer files.Close()
	addresses, err := serverAddresses(cmd.Context(), server)
	if err != nil {
		return err
	}
	d, err := live.Compare(cmd.Context(), live.Options{
		Addresses: addresses, Exports: f.exports, MaxSize: files.MaxSize(), LookUp: lookUpHost, Progress: showProgress(cmd.ErrOrStderr()),
		Files: files.Model.Model, Zones: slices.Collect(maps.Values(files.Model.Zones)), IsUnsigned: files.IsUnsigned,
	})
	if err != nil {
		return err
	}
	if !areZoneFiles(paths) { // otherwise the rest of their directory does not matter
		d.Gaps = append(files.Gaps().Fatal(), d.Gaps...)
	}
	term.PrintGaps(cmd.ErrOrStderr(), d.Gaps)
	if f.output == "json" {
		err = term.PrintJSON(cmd.OutOrStdout(), d)
	} else {
		err = newDiffPrinter(cmd.OutOrStdout(), f.output == "markdown", f.all).printServerDiff(d, len(f.exports) > 0)
	}
	return cli.FailedIf(!d.Empty() || len(d.Gaps) > 0, err)
}

// showProgress returns a function that prints a line every few seconds, so that a short comparison prints none.
func showProgress(stderr io.Writer) func(zone string, asked, total int) {
	const pause = 3 * time.Second
	last := time.Now()
	return func(zone string, asked, total int) {
		if time.Since(last) >= pause {
			last = time.Now()
			term.Notef(stderr, "comparing %s: asked for %d of %d names\n", zone, asked, total)
		}
	}
}

func areZoneFiles(paths []string) bool {
	return len(paths) > 1 || strings.HasSuffix(paths[0], zonedir.Suffix)
}

// openChosenZones opens a version, or zone files. Their whole directory is loaded, because an ALIAS may lead to
// another zone, but Model.Zones lists only the chosen ones.
func (f *diffFlags) openChosenZones(cmd *cobra.Command, paths []string) (*offline.Version, error) {
	from := paths[0]
	areFiles := areZoneFiles(paths)
	if areFiles {
		from = filepath.Dir(from)
	} else if offline.IsDatabase(from) {
		return nil, cli.Usagef("a server can only be compared with zones")
	}
	v, err := openVersion(cmd, f.source, from, ".")
	if err != nil {
		return nil, err
	}
	switch {
	case v.Broken != nil:
		err = v.Broken
	case areFiles:
		err = keepZonesOf(v, paths)
	case len(v.Model.Zones) == 0:
		err = fmt.Errorf("no zone files found in %s; specify the zones directory or the configuration", v.Display(v.Dir()))
	}
	if err != nil {
		v.Close()
		return nil, err
	}
	return v, nil
}

// keepZonesOf removes from v.Model.Zones the zones of all other files.
func keepZonesOf(v *offline.Version, paths []string) error {
	clear(v.Model.Zones)
	for _, path := range paths {
		chosen, err := os.Stat(path)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(v.Results, func(r zonedir.Result) bool {
			loaded, err := os.Stat(filepath.Join(v.Dir(), r.Name))
			return err == nil && r.Zone != nil && os.SameFile(chosen, loaded)
		})
		if i < 0 {
			return cli.Usagef("%s is not a zone file in %s; specify one directory, or zone files of one directory", path, v.Dir())
		}
		v.Model.Zones[v.Results[i].Apex.String()] = v.Results[i].Zone
	}
	return nil
}

func (w *diffPrinter) printServerDiff(d *live.Diff, hasExport bool) error {
	summary := "No differences."
	if removed, added := countRecords(&d.Diff); !d.Empty() {
		summary = fmt.Sprintf("%s only on the server (-), %d only in the files (+).", humanize.Count(removed, "record"), added)
	}
	summary = qualifySummary(d.Gaps, summary)
	w.printRecords(&d.Diff, summary)
	bullet := "note:"
	if w.markdown {
		bullet = "-"
	}
	for _, note := range term.FirstOf(d.Server.Notes, w.most) {
		w.Printf("%s %s\n", bullet, w.escape(note))
	}
	if len(d.Server.Notes) > 0 {
		w.Printf("\n")
	}
	w.omitted(len(d.Server.Notes), w.most, "notes")
	w.printExportWarnings(d.Server.Warnings)
	sources := "the files"
	advice := "; if the server has other zone files or an export, add them with --export FILE"
	if hasExport {
		sources = "the files and the export"
		advice = ""
	}
	w.Printf("Compared %s in %s with %s: those in %s, and common ones such as %s.\n", humanize.Count(d.Server.Names, "name"),
		humanize.Count(len(d.Server.Zones), "zone"), w.escape(d.Server.Address.String()), sources, w.escape("_dmarc"))
	w.Printf("geodns cannot see the server's other names%s.\n", advice)
	w.Printf("TTLs, steering records, signatures, and each zone's own SOA and NS records are not compared.\n")
	if !w.markdown {
		w.Printf("%s\n", summary)
	}
	return w.Err
}

func (w *diffPrinter) printExportWarnings(warnings []string) {
	if len(warnings) == 0 {
		return
	}
	for _, warning := range term.FirstOf(warnings, w.most) {
		if w.markdown {
			w.Printf("- ")
		}
		w.Printf("%s\n", w.escape(warning))
	}
	w.Printf("\n")
	w.omitted(len(warnings), w.most, "warnings")
}
