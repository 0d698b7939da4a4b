package geo

import (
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
	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
	"geodns/internal/service/geography"
	"geodns/internal/tools/latencymap"
)

type mapLearn struct {
	cli.Remote
	within, name string
	minSamples   int
	// gaps lists what was not fully read. unfit is set if the records must not be used because of that.
	gaps  humanize.Gaps
	unfit bool
}

// NewMap returns the command geodns map.
func NewMap() *cobra.Command {
	var x mapLearn
	cmd := &cobra.Command{
		Use:   "learn SITE=FILE SITE=FILE...",
		Short: "Read each site's latency log, and print records that send clients to the fastest site",
		Long: `Learn reads round-trip times from each site's log, and prints _map records that send
each country and each well-measured network to its fastest sites. It works offline,
and reports the expected gain on standard error.

A FILE is an nginx log with "$remote_addr $tcpinfo_rtt", an access log with
rtt=$tcpinfo_rtt, JSON lines with remote_addr and tcpinfo_rtt, or CSV with the header
client,rtt_ms. It may be compressed, and may be a pattern such as lon/rtt.log*.

With --config it starts from the current steering, and changes it only for a clear gain.`,
		Example: "  geodns map learn --config geodns.yaml lon=lon.log nyc=nyc.log > learned.new",
		RunE:    x.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&x.Config, "config", "",
		"read your zones and the geolocation data from this configuration `FILE`")
	flags.StringVar(&x.within, "within", "",
		"print new records to add to your existing `MAP`. For example, if your policy has map=world, use --within world. "+
			"The new records do not use sites that the map forbids with only=yes")
	flags.StringVar(&x.name, "name", "",
		"base the printed records on the current steering of this DNS `NAME` (requires --config). In the printed records, "+
			"clients keep the site that NAME gives them now, unless another site is clearly faster. By default, geodns chooses a "+
			"name that uses every SITE you list")
	flags.IntVar(&x.minSamples, "min-samples", 10,
		"compare two sites for a client network only if each site has at least this `NUMBER` of measurements from that network")
	cli.AddNoSecretsFlag(cmd, &x.NoSecrets)
	return cli.NewGroup("map", "Generate map records", cmd)
}

// siteLogs parses SITE=FILE arguments.
func siteLogs(args []string) (map[string][]string, error) {
	logs, owners := map[string][]string{}, map[string]string{}
	for _, arg := range args {
		site, pattern, _ := strings.Cut(arg, "=")
		m, problems := steertxt.ParseMap([]byte("v=map1; order="+site), steertxt.Origin{})
		if site = strings.ToLower(site); pattern == "" || len(problems) > 0 ||
			!slices.Equal(m.Order, []string{site}) || strings.Contains(site, "+") {
			return nil, fmt.Errorf("%q is not SITE=FILE, such as lon=rtt.log", arg)
		}
		files, _ := filepath.Glob(pattern)
		if len(files) == 0 {
			files = []string{pattern}
		}
		for _, file := range files {
			switch other := owners[filepath.Clean(file)]; other {
			case "":
				owners[filepath.Clean(file)], logs[site] = site, append(logs[site], file)
			case site: // patterns may overlap
			default:
				return nil, fmt.Errorf("%s is given for both %s and %s; each site needs its own log", file, other, site)
			}
		}
	}
	if len(logs) < 2 {
		return nil, errors.New("specify the logs of at least two sites, such as lon=lon.log nyc=nyc.log")
	}
	return logs, nil
}

func (x *mapLearn) today(stderr io.Writer, sites []string) (*latencymap.Today, error) {
	if x.Config == "" && (x.within != "" || x.name != "" || x.NoSecrets) {
		return nil, cli.Usagef("--within, --name and --no-secrets require --config")
	}
	if x.Config == "" {
		table, err := geo.Load(geography.Options(config.Default()))
		return &latencymap.Today{Table: table}, err
	}
	var name []byte
	if x.name != "" {
		var err error
		if name, err = zonefile.ParseName(x.name, []byte{0}); err != nil {
			return nil, cli.Usagef("--name %q is not a valid domain name: %w", x.name, err)
		}
	}
	files, err := x.ReadFiles(stderr)
	if err != nil {
		return nil, err
	}
	x.gaps = files.Gaps()
	x.unfit = len(x.gaps) > 0
	return latencymap.Find(files.Snapshot(), name, strings.ToLower(x.within), sites)
}

func (x *mapLearn) run(cmd *cobra.Command, args []string) error {
	logs, err := siteLogs(args)
	if err == nil && x.minSamples < 1 {
		err = errors.New("--min-samples must be at least 1")
	}
	if err != nil {
		return cli.AsUsage(err)
	}
	sites, stderr := slices.Sorted(maps.Keys(logs)), cmd.ErrOrStderr()
	today, err := x.today(stderr, sites)
	if err != nil {
		return err
	}
	samples, err := x.readSamples(stderr, sites, logs)
	if err != nil {
		return err
	}
	term.NewProgressBar(stderr).Stage("comparing sites")
	r, err := latencymap.Learn(samples, today, x.minSamples)
	if err != nil {
		return err
	}
	term.Notef(stderr, "records for %s and %s", humanize.Count(len(r.Countries), "country"), humanize.Count(len(r.Networks), "network"))
	if r.Single == "" {
		term.Notef(stderr, "; %d changed\nexpected gain over today's steering of %s\n", r.Changed, today.Name)
	} else {
		term.Notef(stderr, "\nexpected gain over sending everyone to %s (add --config to compare with today's steering)\n", r.Single)
	}
	term.Notef(stderr, "  with a client subnet: %s\n  without one:          %s\n", r.WithSubnet, r.WithoutSubnet)
	term.PrintGaps(stderr, x.gaps)
	term.NewPrinter(stderr).Gaps(x.gaps)
	return cli.FailedIf(x.unfit, r.Write(cmd.OutOrStdout()))
}

// readSamples reads all logs, and reports on each.
func (x *mapLearn) readSamples(stderr io.Writer, sites []string, logs map[string][]string) (*latencymap.Samples, error) {
	samples, shown := &latencymap.Samples{}, term.NewProgressBar(stderr)
	progress := bulkinput.Progress{Report: shown.Update}
	for _, files := range logs {
		progress.Expect(files...)
	}
	read := func(site, name string) (latencymap.File, error) {
		defer shown.Hide()
		f, err := os.Open(name)
		if err != nil {
			return latencymap.File{}, fmt.Errorf("cannot read the log of %s: %w", site, err)
		}
		defer f.Close()
		in, err := progress.Plain(f)
		if err != nil {
			return latencymap.File{}, fmt.Errorf("cannot read %s: %w", name, err)
		}
		return samples.Read(site, in, name)
	}
	for _, site := range sites {
		good, bad := 0, 0
		for _, name := range logs[site] {
			f, err := read(site, name)
			if err != nil {
				return nil, err
			}
			term.Notef(stderr, "%s: %s: %s, %s\n", site, name, humanize.Count(f.Good, "sample"), humanize.Count(f.Bad, "bad line"))
			for _, w := range f.Warnings {
				term.Notef(stderr, "  warning: %s\n", w)
			}
			good, bad = good+f.Good, bad+f.Bad
		}
		// Real logs have a few bad lines, which do not move a median.
		if bad > 0 || good == 0 {
			x.gaps.Add(humanize.Skipped, "the logs of %s have %s and %s", site, humanize.Count(good, "sample"), humanize.Count(bad, "bad line"))
			x.unfit = x.unfit || bad >= good
		}
	}
	return samples, nil
}
