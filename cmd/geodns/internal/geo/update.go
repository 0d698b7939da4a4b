package geo

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/egress"
	"geodns/internal/base/garbage"
	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/geo"
	"geodns/internal/service/geography"
	"geodns/internal/tools/geo/download"
	georemote "geodns/internal/tools/geo/remote"
)

const downloadTimeout = 10 * time.Minute

type geoUpdate struct {
	config  string
	force   bool
	timeout time.Duration
}

func newGeoUpdate() *cobra.Command {
	var u geoUpdate
	cmd := &cobra.Command{
		Use:   "update",
		Short: "Download the configured databases and geofeeds",
		Long: `Update downloads new versions of the databases (geo.update) and the geofeeds (geo.feeds).

Each download is verified before it replaces the old file, which is kept as FILE.previous.
A running server loads the new file automatically. If a download fails, the existing file
is kept, the remaining downloads continue, and the exit code is 1.

A server that pulls from git runs this command by itself, once a day.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return u.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&u.config, "config", cli.DefaultConfig, "the configuration `FILE` that lists the geolocation sources")
	flags.BoolVar(&u.force, "force", false,
		"download even unchanged files or while paused, and accept files that are older or much smaller than yours")
	flags.DurationVar(&u.timeout, "timeout", downloadTimeout, "time limit for each download")
	cli.AddUserFlag(cmd)
	return cmd
}

func (u *geoUpdate) run(cmd *cobra.Command) (result error) {
	if u.timeout <= 0 {
		return cli.Usagef("--timeout must be positive")
	}
	cfg, err := geoConfig(u.config, true)
	if err != nil {
		return err
	}
	if cfg.Geo.Update.Paused && !u.force {
		term.Notef(cmd.OutOrStdout(), "nothing was downloaded, because geo.update.paused is set\n")
		return nil
	}
	defer garbage.Tighten()() // the server beside this command holds the same data
	jobs, err := downloads(cfg, cmd.ErrOrStderr())
	if err != nil {
		result = cli.PrintFileError(cmd.ErrOrStderr(), err)
	} else if len(jobs) == 0 {
		return fmt.Errorf("no downloads are configured in %s; set geo.update or add a URL to geo.feeds", u.config)
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	for _, job := range jobs {
		err := u.renew(ctx, job, cmd.OutOrStdout())
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("interrupted; %s was not updated", job.File)
		}
		if err != nil {
			result = cli.PrintFileError(cmd.ErrOrStderr(), fmt.Errorf("%s: not updated: %w", job.File, err))
		}
	}
	return result
}

// downloads returns the download jobs. If the database's licence key cannot be read, it returns the
// feed jobs along with the error.
func downloads(cfg *config.Config, stderr io.Writer) (jobs []*download.Job, err error) {
	o := geography.Options(cfg)
	u := &cfg.Geo.Update
	key, err := licenceKey(cfg, stderr)
	for i, file := range o.Databases {
		if source := databaseSource(u, i, key); err == nil && len(source.URLs) > 0 {
			jobs = append(jobs, &download.Job{Source: source, File: file, Limit: download.MaxDatabase, Check: o.CheckDatabase})
		}
	}
	for i, f := range cfg.Geo.Feeds {
		if url := string(f.URL.Reveal()); url != "" {
			jobs = append(jobs, &download.Job{
				Source: download.Source{URLs: []string{url}}, File: f.File, Limit: download.MaxFeed,
				Check: func(content []byte) (geo.Info, error) { return o.CheckFeed(o.Feeds[i], content) },
			})
		}
	}
	return jobs, err
}

// licenceKey returns the MaxMind licence key, or "" if none is needed.
func licenceKey(cfg *config.Config, stderr io.Writer) (string, error) {
	u := &cfg.Geo.Update
	if u.MaxMind == nil {
		return "", nil
	}
	key, warnings, err := u.Key(cfg.Fleet)
	for _, w := range warnings {
		term.Notef(stderr, "warning: %s\n", w.Message)
	}
	return string(key.Reveal()), err
}

// databaseSource returns where database i is downloaded from. It has no URLs if the file is not downloaded.
func databaseSource(u *config.GeoUpdate, i int, key string) (s download.Source) {
	switch u.SupplierOf(i) {
	case config.FromMaxMind:
		s = download.MaxMind(u.MaxMind[i], u.Account, key)
	case config.FromDBIP:
		s = download.DBIP(u.DBIP[i], time.Now())
	case config.FromURL:
		s.URLs = []string{string(u.URL[i].Reveal())}
		if u.ChecksumURL != nil {
			s.Checksum = string(u.ChecksumURL[i].Reveal())
		}
	}
	return s
}

func (u *geoUpdate) renew(ctx context.Context, job *download.Job, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, u.timeout)
	defer cancel()
	job.Force = u.force
	info, err := job.Run(ctx, &georemote.Client{Guard: egress.New(nil), Proxy: http.ProxyFromEnvironment}, time.Now())
	if err == nil {
		term.Notef(out, "%s\n", job.File+": "+updateText(info, job.Credit))
	}
	return err
}

func updateText(info *geo.Info, credit string) string {
	if info == nil {
		return "up to date"
	}
	text := "updated, " + humanize.Count(info.Networks, "network")
	if !info.Built.IsZero() {
		text += ", built " + term.FormatDay(info.Built)
	}
	if info.Skipped.Count > 0 {
		text += ", " + humanize.Count(info.Skipped.Count, "bad line") + " skipped"
	}
	if credit != "" {
		text += "; " + credit
	}
	return text
}
