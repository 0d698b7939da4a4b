package inspect

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/querylog"
	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
	"geodns/internal/service/geography"
)

type logCommand struct {
	config, output, top        string
	client, name, since, until string
	follow                     bool
	limit                      int
	search                     querylog.Search
}

// NewLog returns the command geodns log.
func NewLog() *cobra.Command {
	var x logCommand
	cmd := &cobra.Command{
		Use:   "log [FILE...]",
		Short: "Search the query log: who was sent where, and why",
		Long: `Log searches the dnstap query log, including its rotated files. Without FILE it reads
dnstap.file from the configuration; - is standard input. It needs no running server.

A TIME is an age such as 90m or 3d, a local time such as 14:30, 14:30:05, 2026-11-20 or
"2026-11-20 14:30", or 2026-11-20T14:30:00Z.`,
		Example: `  geodns log --client 203.0.113.7 --since 2h
  geodns log --top zones --since 2026-11-01 --until 2026-12-01`,
		RunE: x.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&x.config, "config", cli.DefaultConfig, "the server's configuration `FILE`, used to find the log and the geolocation data")
	flags.StringVar(&x.client, "client", "",
		"only queries from this `ADDRESS` or prefix; geodns checks both the query's source address and its client subnet (ECS)")
	flags.StringVar(&x.name, "name", "", "only queries for this `NAME`; *.example.org selects all names below it")
	flags.StringVar(&x.since, "since", "", "only queries from this `TIME` on, such as 14:30, or 90m for 90 minutes ago")
	flags.StringVar(&x.until, "until", "", "only queries before this `TIME`")
	flags.BoolVarP(&x.follow, "follow", "f", false, "show new entries as they arrive; with --since, show past entries first")
	flags.StringVar(&x.top, "top", "", "list the most frequent values of this `KEY`: names, zones, countries or networks")
	flags.IntVar(&x.limit, "limit", 20, "the number of `ROWS` for --top; 0 shows all")
	flags.StringVarP(&x.output, "output", "o", "text", "output format: text or json (one entry per line)")
	return cmd
}

// parse checks the flags and sets the filter.
func (x *logCommand) parse(now time.Time, limited bool) (err error) {
	f := &x.search.Filter
	switch {
	case x.follow && (x.top != "" || x.until != ""):
		return errors.New("--follow cannot be combined with --top or --until")
	case x.limit < 0 || (limited && x.top == ""):
		return errors.New("--limit requires --top and a number from 0")
	}
	if a, err := netip.ParseAddr(x.client); err == nil {
		f.Client, _ = a.Unmap().Prefix(a.Unmap().BitLen())
	} else if f.Client, err = netip.ParsePrefix(x.client); err != nil && x.client != "" {
		return fmt.Errorf("--client %q is not a valid address or prefix, such as 203.0.113.7 or 2001:db8::/32", x.client)
	}
	if x.name != "" {
		if f.Name, err = zonefile.ParseNameLower(x.name, []byte{0}); err != nil {
			return fmt.Errorf("--name %q is not a valid domain name: %w", x.name, err)
		}
	}
	if f.Since, f.Until, err = parsePeriod(x.since, x.until, now); err != nil {
		return err
	}
	if x.follow && x.since == "" {
		f.Since = now
	}
	return cli.CheckOutput(x.output)
}

// readConfig parses a configuration without opening its secrets, which only the server may be able to read.
func readConfig(path string) (*config.Config, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the configuration: %w; specify it with --config, or the log's files", err)
	}
	return config.Parse(path, data)
}

// logs returns the logs to read: the arguments, or else the configured file.
func (x *logCommand) logs(args []string, c config.Dnstap) ([]string, error) {
	for _, arg := range args {
		if _, err := netip.ParseAddr(arg); err == nil {
			if _, err := os.Stat(arg); err != nil {
				return nil, fmt.Errorf("file %s not found; to search for this address, use --client %[1]s", arg)
			}
		}
	}
	switch {
	case len(args) > 0:
		return args, nil
	case c.Socket != "":
		return nil, fmt.Errorf("%s sends its query log to a collector at %s; specify the collector's files: geodns log FILE",
			x.config, c.Socket)
	case c.File == "":
		return nil, fmt.Errorf("%s has no query log file; %s, or specify a collector's files; for past incidents, run geodns history",
			x.config, problem.AnyWorkflow.Apply(`add "dnstap: {file: /var/log/geodns/dnstap}"`))
	}
	return []string{c.File}, nil
}

func (x *logCommand) run(cmd *cobra.Command, files []string) (err error) {
	if err := x.parse(time.Now(), cmd.Flags().Changed("limit")); err != nil {
		return cli.AsUsage(err)
	}
	out := bufio.NewWriter(cmd.OutOrStdout())
	progress := term.NewProgressBar(cmd.ErrOrStderr())
	s := &x.search
	s.Progress.Report = progress.Update
	s.Warn = func(text string) {
		progress.Hide()
		term.Notef(cmd.ErrOrStderr(), "warning: %s\n", text)
	}
	if x.follow {
		s.Idle = func() error {
			progress.Hide()
			*progress = term.ProgressBar{}
			return out.Flush()
		}
	}
	cfg := config.Default()
	configured := len(files) == 0 || cmd.Flags().Changed("config")
	places := sync.OnceValues(func() (*geo.Table, error) { return geo.Load(geography.Options(cfg)) })
	country := func(e *querylog.Entry) string {
		t, err := places()
		if err != nil {
			return ""
		}
		n, scope := t.Find(e.Client().Addr())
		if e.MaskHides(scope) {
			return ""
		}
		return t.Place(n).Country
	}
	tally := querylog.NewTally(x.top, country)
	if tally == nil && x.top != "" {
		return cli.Usagef("--top %q is invalid: expected names, zones, countries or networks", x.top)
	}
	if configured {
		if cfg, err = readConfig(x.config); err != nil {
			return err
		}
	}
	if files, err = x.logs(files, cfg.Dnstap); err != nil {
		return err
	}
	if x.top == "countries" {
		if _, err := places(); err != nil {
			return fmt.Errorf("cannot load geolocation data:\n%w", err)
		}
	}
	piped := len(files) == 1 && files[0] == "-"
	live := term.IsTerminal(cmd.OutOrStdout()) || (piped && x.follow)
	found := false
	write := x.recordWriter(out, len(files) > 1)
	s.Found = func(e *querylog.Entry) error {
		found = true
		if tally != nil {
			tally.Add(e)
			return nil
		}
		r := e.Record()
		if configured { // other data than the server's could mislead
			r.Country = country(e)
		}
		if live {
			progress.Hide()
			defer out.Flush()
		}
		return write(r)
	}
	if piped {
		err = s.Stream(cmd.InOrStdin(), "standard input")
	} else {
		err = s.Run(cmd.Context(), files)
	}
	progress.Hide()
	if err == nil && tally != nil {
		err = x.showTop(out, tally.Top(x.limit), cfg, len(files))
	}
	if err == nil && !found && !x.follow {
		x.explainEmpty(cmd.ErrOrStderr())
	}
	return cmp.Or(err, out.Flush())
}

// recordWriter returns a function that prints an entry. Text names the server once there are several logs or servers.
func (x *logCommand) recordWriter(out io.Writer, several bool) func(querylog.Record) error {
	lines, firstServer := json.NewEncoder(out), ""
	lines.SetEscapeHTML(false)
	return func(r querylog.Record) error {
		if x.output == "json" {
			return lines.Encode(r)
		}
		line := r.String()
		if r.Server != "" {
			firstServer = cmp.Or(firstServer, r.Server)
			if several = several || r.Server != firstServer; several {
				line += " on " + r.Server
			}
		}
		_, err := fmt.Fprintln(out, line)
		return err
	}
}

func (x *logCommand) explainEmpty(w io.Writer) {
	s := &x.search
	if s.Read == 0 {
		fmt.Fprintln(w, "no entries found")
		return
	}
	fmt.Fprintf(w, "no entries match; searched %d from %s to %s\n", s.Read, s.First.Format(time.RFC3339), s.Last.Format(time.RFC3339))
	if s.Sampled {
		fmt.Fprintln(w, "the log is sampled, so it lacks most queries")
	}
	if s.Client.IsValid() {
		fmt.Fprintln(w,
			"a client whose resolver sends no client subnet appears only under the resolver's address; "+
				"also search the other name servers' logs")
	}
}

func (x *logCommand) showTop(out io.Writer, top querylog.Top, cfg *config.Config, logs int) error {
	if x.top == "zones" {
		x.markElsewhere(top.Rows, cfg)
	}
	if x.output == "json" {
		return term.PrintJSON(out, top)
	}
	p, unknown := term.NewPrinter(out), "(unknown)"
	if x.top == "zones" {
		unknown = "(no zone)"
	}
	term.PrintGrid(p, "QUERIES\tSHARE\t"+strings.ToUpper(x.top), top.Rows, func(r *querylog.Row) {
		p.Printf("%d\t%.1f%%\t%s%s\n", r.Queries, 100*float64(r.Queries)/float64(top.Queries), cmp.Or(r.Key, unknown), elsewhereMarks[r.Elsewhere])
	})
	p.More(top.More, "rows; --limit 0 lists them")
	if x.search.Read > 0 {
		p.Printf("%d in total; the files read span %s to %s\n", top.Queries,
			x.search.First.Format(time.RFC3339), x.search.Last.Format(time.RFC3339))
	}
	remarkOnElsewhere(p, &top, cfg, logs)
	if top.Sampled {
		p.Remark(term.Yellow, "the counts are estimates, scaled up from a sampled log")
	}
	if top.Undercount > 0 {
		p.Remark(term.Yellow, fmt.Sprintf("too many different %s: rare ones are missing, and a count may be up to %d too low",
			x.top, top.Undercount))
	}
	return p.Err
}
