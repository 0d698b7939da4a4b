package geo

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/egress"
	"geodns/internal/base/humanize"
	"geodns/internal/geo"
	"geodns/internal/geo/country"
	"geodns/internal/service/geography"
	georemote "geodns/internal/tools/geo/remote"
	"geodns/internal/tools/geo/whois"
)

type geoWhois struct {
	config, out, queries, bootstrap string
	doubt, allow                    []string
	client                          whois.Client
	pass                            whois.Run
	addrs                           []netip.Addr
	answered, failed                int
}

func newGeoWhois() *cobra.Command {
	var w geoWhois
	cmd := &cobra.Command{
		Use:   "whois [ADDRESS...] [--queries FILE]",
		Short: "Look up network locations in the registries",
		Long: `Whois looks up network locations in the registries (RDAP, whois, rwhois) and saves them
to the file set in geo.whois. A running server loads that file automatically.

With --queries it looks up logged clients whose location is unknown or imprecise, busiest
first. Unless you specify addresses, it also refreshes stale results.`,
		RunE: w.run,
	}
	cli.AddUserFlag(cmd)
	flags := cmd.Flags()
	flags.StringVar(&w.config, "config", cli.DefaultConfig, "the configuration `FILE` that lists the geolocation sources")
	flags.StringVar(&w.out, "out", "", "save the results in this `FILE`; default: the configuration's geo.whois")
	flags.StringVar(&w.queries, "queries", "",
		"read this query log `FILE`, and look up clients whose location is unknown or imprecise; use - for standard input")
	flags.StringSliceVar(&w.doubt, "doubt", nil,
		"with --queries, also look up clients in these `COUNTRIES` (such as US,CA) if their state or province is unknown")
	flags.IntVar(&w.pass.Limit, "limit", 100, "maximum number of networks to look up")
	flags.DurationVar(&w.pass.MaxAge, "max-age", 30*24*time.Hour, "refresh cached results older than this duration")
	flags.DurationVar(&w.client.Interval, "interval", 2*time.Second, "delay between requests")
	flags.DurationVar(&w.client.Timeout, "timeout", 15*time.Second, "time limit for each request")
	flags.StringVar(&w.bootstrap, "bootstrap", whois.DefaultBootstrap,
		"download the lists of RDAP servers from this base `URL`; give an empty URL to use whois instead of RDAP")
	flags.StringVar(&w.client.Server, "server", whois.DefaultServer,
		"query the whois server at this `HOST[:PORT]` if RDAP fails; give an empty value to turn whois off")
	flags.StringSliceVar(&w.allow, "allow", nil,
		"allow connections to whois or RDAP servers in these private `PREFIXES`, such as 10.0.0.0/24")
	return cmd
}

func (w *geoWhois) run(cmd *cobra.Command, args []string) error {
	if err := cmp.Or(w.arguments(args), w.servers()); err != nil {
		return cli.AsUsage(err)
	}
	cfg, err := geoConfig(w.config, cmd.Flags().Changed("config"))
	if err != nil {
		return err
	}
	w.out, cfg.Geo.Whois = cmp.Or(w.out, cfg.Geo.Whois), ""
	if w.out == "" && (len(args) == 0 || w.queries != "") {
		return cli.Usagef("no output file; set geo.whois or --out, or specify only addresses")
	}
	if w.pass.Table, err = geo.Load(geography.Options(cfg)); err != nil {
		return cli.PrintFileError(cmd.ErrOrStderr(), err)
	}
	clients, err := w.clients(cmd)
	w.pass.File = &whois.File{}
	if err == nil && w.out != "" {
		w.pass.File, err = whois.Open(w.out)
	}
	if err != nil {
		return err
	}
	return w.ask(cmd, clients)
}

func (w *geoWhois) arguments(args []string) (err error) {
	if w.addrs, err = parseAddresses(args); err != nil {
		return err
	}
	for i, code := range w.doubt {
		w.doubt[i] = strings.ToUpper(code)
		if _, ok := country.Lookup(w.doubt[i]); !ok {
			return fmt.Errorf("--doubt: %q is not a country code; use two letters, such as US", code)
		}
	}
	if w.pass.Limit <= 0 || w.client.Interval <= 0 || w.client.Timeout <= 0 || w.pass.MaxAge < 0 {
		return errors.New("--limit, --interval and --timeout must be positive, and --max-age must not be negative")
	}
	return nil
}

func (w *geoWhois) servers() error {
	var allowed []netip.Prefix
	for _, text := range w.allow {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return fmt.Errorf("--allow: %q is not a prefix; use CIDR notation, such as 10.0.0.0/24", text)
		}
		allowed = append(allowed, p)
	}
	w.client.Remote = &georemote.Client{Guard: egress.New(allowed), Proxy: http.ProxyFromEnvironment}
	switch u, err := url.Parse(w.bootstrap); {
	case w.bootstrap == "" && w.client.Server == "":
		return errors.New("--bootstrap and --server are both empty; set at least one")
	case w.bootstrap == "":
	case err != nil || u.Host == "" || (u.Scheme != "https" && u.Scheme != "http"):
		return errors.New("--bootstrap is not a valid URL; use an HTTP or HTTPS URL, such as " + whois.DefaultBootstrap)
	default:
		w.client.Bootstrap = u
	}
	return nil
}

// clients returns the clients in the query log whose location is unknown or uncertain.
func (w *geoWhois) clients(cmd *cobra.Command) ([]netip.Addr, error) {
	if w.queries == "" {
		return nil, nil
	}
	log, err := cli.ReadQueries(cmd.InOrStdin(), w.queries, nil)
	if err != nil {
		return nil, err
	}
	if n := log.Skipped + log.LeftOut; n > 0 {
		term.Notef(cmd.ErrOrStderr(), "warning: skipped %s in the query log: %s\n", humanize.Count(int(n), "line"),
			cmp.Or(log.Why, "too many distinct queries"))
	}
	counts := map[netip.Addr]uint64{}
	for _, q := range log.Queries {
		counts[q.Client.Addr()] += q.Count
	}
	return whois.PoorlyLocated(w.pass.Table, counts, append(w.doubt, "EU")), nil
}

// ask runs the lookups and saves the results, including partial results after an interrupt.
func (w *geoWhois) ask(cmd *cobra.Command, clients []netip.Addr) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	out := term.NewPrinter(cmd.OutOrStdout())
	w.pass.Client, w.pass.Now = &w.client, time.Now()
	w.pass.Report = func(r whois.Result) {
		if r.Err != nil {
			w.failed++
			term.Notef(cmd.ErrOrStderr(), "%s: %s\n", r.Asked, r.Err.Error())
			return
		}
		w.answered++
		whoisText(out, &r)
	}
	left := w.pass.Do(ctx, w.addrs, clients, len(w.addrs) == 0)
	if err := w.pass.File.Close(); err != nil {
		return err
	}
	out.Printf("%s: %d answered, %d failed, %d left for the next run\n",
		cmp.Or(w.out, "not saved (no geo.whois or --out)"), w.answered, w.failed, left)
	return cli.FailedIf(w.failed > 0 || ctx.Err() != nil, out.Err)
}

func whoisText(out *term.Printer, r *whois.Result) {
	where, source := "has no registered country", r.Source
	if r.Country != "" {
		where = "is in " + strings.TrimPrefix(r.City+", ", ", ") + strings.TrimSuffix(r.Country+"-"+r.Subdivision, "-")
	}
	if r.Cached {
		source += ", cached since " + term.FormatDay(r.Date)
	}
	out.Printf("%s: %s %s (%s)\n", r.Asked, r.Prefix, where, source)
	if r.Incomplete != nil {
		out.Printf("  referral failed: %s\n", r.Incomplete.Error())
	}
	if r.Geofeed != "" {
		out.Printf("  the network owner publishes a geofeed, which you can add to geo.feeds: %s\n", r.Geofeed)
	}
}
