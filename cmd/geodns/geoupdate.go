package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"geodns/internal/config"
	"geodns/internal/daemon"
	"geodns/internal/geo"
	"geodns/internal/geo/download"
	georemote "geodns/internal/geo/remote"
	"geodns/internal/guard"
	"geodns/internal/plain"
)

type geoUpdate struct {
	config  string
	force   bool
	timeout time.Duration
}

func newGeoUpdate() *cobra.Command {
	var u geoUpdate
	cmd := &cobra.Command{
		Use:   "update",
		Short: "Download the configured database and geofeeds",
		Long: `Update downloads new versions of the database (geo.update) and the geofeeds (geo.feeds).

Each download is verified before it replaces the old file, which is kept as FILE.previous.
A running server loads the new file automatically. If a download fails, the existing file
is kept, the remaining downloads continue, and the exit code is 1.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return u.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&u.config, "config", defaultConfig, "the configuration `FILE` that lists the geolocation sources")
	flags.BoolVar(&u.force, "force", false, "download even if unchanged, and accept an older or much smaller file")
	flags.DurationVar(&u.timeout, "timeout", 10*time.Minute, "time limit for each download")
	addUserFlag(cmd)
	return cmd
}

func (u *geoUpdate) run(cmd *cobra.Command) (result error) {
	if u.timeout <= 0 {
		return usageError{errors.New("--timeout must be positive")}
	}
	cfg, err := (&lookup{config: u.config, named: true}).sources()
	if err != nil {
		return err
	}
	jobs, err := downloads(cfg, cmd.ErrOrStderr())
	if err != nil {
		result = printFileError(cmd.ErrOrStderr(), err)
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
			result = printFileError(cmd.ErrOrStderr(), fmt.Errorf("%s: not updated: %w", job.File, err))
		}
	}
	return result
}

// downloads returns the download jobs. If the database's licence key cannot be read, it returns the
// feed jobs along with the error.
func downloads(cfg *config.Config, stderr io.Writer) (jobs []*download.Job, err error) {
	o := daemon.Geography(cfg)
	source, err := databaseSource(&cfg.Geo.Update, stderr)
	if len(source.URLs) > 0 {
		jobs = append(jobs, &download.Job{Source: source, File: o.Database, Limit: download.MaxDatabase, Check: o.CheckDatabase})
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

func databaseSource(u *config.GeoUpdate, stderr io.Writer) (s download.Source, err error) {
	switch {
	case u.MaxMind != "":
		key, warnings, err := u.Key()
		if err != nil {
			return s, err
		}
		for _, w := range warnings {
			fmt.Fprintln(stderr, "warning:", plain.Text(w.Message))
		}
		s = download.MaxMind(u.MaxMind, u.Account, string(key.Reveal()))
	case u.DBIP != "":
		s = download.DBIP(u.DBIP, time.Now())
	case u.URL.Reveal() != nil:
		s = download.Source{URLs: []string{string(u.URL.Reveal())}, Checksum: string(u.ChecksumURL.Reveal())}
	}
	return s, nil
}

func (u *geoUpdate) renew(ctx context.Context, job *download.Job, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, u.timeout)
	defer cancel()
	job.Force = u.force
	info, err := job.Run(ctx, &georemote.Client{Guard: guard.New(nil), Proxy: http.ProxyFromEnvironment}, time.Now())
	if err == nil {
		fmt.Fprintln(out, plain.Text(job.File+": "+updateText(info, job.Credit)))
	}
	return err
}

func updateText(info *geo.Info, credit string) string {
	if info == nil {
		return "up to date"
	}
	text := "updated, " + plain.Count(info.Networks, "network")
	if !info.Built.IsZero() {
		text += ", built " + day(info.Built)
	}
	if info.Skipped.Count > 0 {
		text += ", " + plain.Count(info.Skipped.Count, "bad line") + " skipped"
	}
	if credit != "" {
		text += "; " + credit
	}
	return text
}
