// Package downloads owns when a server that follows git renews its geolocation files.
//
// Invariant: the server itself contacts no vendor. It runs geodns geo update, whose memory and failures stay in
// that process, and then finds the new files as it finds any other change.
package downloads

import (
	"context"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lasting"
	"geodns/internal/base/problem"
	"geodns/internal/change/gitdir"
	"geodns/internal/config"
)

const (
	day = 24 * time.Hour
	// lookEvery is how soon a deleted file, or a checkout's first pull, is noticed.
	lookEvery = 5 * time.Second
	// The pause after a failure doubles, because vendors limit the downloads of a day.
	firstRetry = time.Minute
	lastRetry  = 6 * time.Hour
	// patience is how long renewing may fail before the status says so. The files in use are good for far longer.
	patience = 3 * day
)

// Downloader runs the downloads when they are due.
type Downloader struct {
	config func() *config.Config
	update func(context.Context) error
	log    *slog.Logger
	loop   due.Loop

	mu   sync.Mutex
	last outcome
	stop context.CancelFunc // ends the download in progress
}

// outcome is what the attempts since the last change of the settings have left.
type outcome struct {
	next         time.Time
	err          error
	failingSince time.Time
	pause        time.Duration
	fault        lasting.Fault
}

// New returns a Downloader that calls update for each attempt.
func New(config func() *config.Config, update func(context.Context) error, log *slog.Logger) *Downloader {
	return &Downloader{config: config, update: update, log: log, loop: due.NewLoop(), stop: func() {}}
}

// Run downloads until ctx is done.
func (d *Downloader) Run(ctx context.Context) {
	d.loop.Run(ctx, func() time.Duration { return d.downloadIfDue(ctx) })
}

// Reconfigure starts over after a change of the geolocation settings.
func (d *Downloader) Reconfigure() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stop()
	d.last = outcome{}
	d.loop.Wake()
}

// followsGit reports whether changes reach this server by geodns pull. Other servers leave downloads to their operator.
func followsGit(cfg *config.Config) bool {
	_, dir := gitdir.Locate(cfg.Zones)
	pulled, _ := gitdir.LastPull(cfg.Zones)
	return dir != "" && (gitdir.MadeByJoin(dir) || !pulled.IsZero())
}

func (d *Downloader) downloadIfDue(ctx context.Context) (wait time.Duration) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	d.mu.Lock()
	d.stop = stop
	last := d.last
	d.mu.Unlock()

	cfg := d.config()
	if cfg.Geo.Update.Paused || cfg.Geo.Downloaded() == nil {
		return due.MaxWait
	}
	deleted := last.err == nil && cfg.Geo.Awaited() != nil
	isDue := deleted || !time.Now().Before(last.next)
	if isDue && followsGit(cfg) {
		d.recordAttempt(ctx, cfg, d.update(ctx))
	}
	return due.OnBeat(time.Now(), lookEvery)
}

func (d *Downloader) recordAttempt(ctx context.Context, cfg *config.Config, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ctx.Err() != nil {
		return // the attempt belongs to other settings
	}
	if err == nil && cfg.Geo.Awaited() != nil {
		err = errOtherSettings
	}
	now := time.Now()
	change := d.last.fault.Update(lasting.KindOf(err))
	if change == lasting.Ended {
		d.log.Info("geolocation data can be downloaded again", "event", "geography-download-recovered")
	}
	if err == nil {
		d.last = outcome{next: nextRenewal(now, &cfg.Fleet)}
		return
	}
	d.last.err = err
	d.last.failingSince = due.First(d.last.failingSince, now)
	d.last.pause = min(max(2*d.last.pause, firstRetry), lastRetry)
	d.last.next = now.Add(d.last.pause)
	if change == lasting.Began {
		d.log.Warn("cannot download geolocation data: keeping the data in use", "event", "geography-download-failed",
			"error", err, "retry", d.last.pause.String())
	}
}

// nextRenewal returns a time within about a day. A fleet's members share the hour, so that they soon have the same
// data. They differ in the minute, so that they do not all load it at once.
func nextRenewal(now time.Time, fleet *config.Fleet) time.Time {
	if !fleet.Listed() {
		return now.Add(day)
	}
	hour := time.Duration(crc32.ChecksumIEEE(fleet.Servers[0].Address.Addr().AsSlice())%24) * time.Hour
	previous := now.Add(-hour).Truncate(day).Add(hour)
	return previous.Add(day + rand.N(5*time.Minute))
}

// Problems reports the files that the data in use still lacks, or downloads that keep failing.
func (d *Downloader) Problems(awaited []string) []problem.Problem {
	d.mu.Lock()
	last := d.last
	d.mu.Unlock()
	if awaited != nil {
		p := problem.Problem{Code: problem.GeographyAwaited, Text: config.DescribeAwaited(awaited)}
		switch cfg := d.config(); {
		case cfg.Geo.Update.Paused:
			p.Remedy = "copy it from another server, because geo.update.paused stops downloads"
		case !followsGit(cfg):
			p = p.Advise("as the server's user, run", "geodns geo update")
		case last.err != nil:
			p.Text += "; the download failed: " + last.err.Error()
			p.Remedy = retryRemedy
		default:
			p.Remedy = "wait until this server has downloaded it"
		}
		return []problem.Problem{p}
	}
	if age := time.Since(last.failingSince); last.err != nil && age >= patience {
		text := "downloads of geolocation data have been failing for " + humanize.Age(age) + ": " + last.err.Error()
		return []problem.Problem{{Code: problem.GeographyWarning, Text: text, Remedy: retryRemedy}}
	}
	return nil
}

const retryRemedy = "correct any cause that the error names; the server keeps trying, and tries at once after geodns reload"

// Retry makes a download that has failed due at once.
func (d *Downloader) Retry() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last.err != nil {
		d.last.next = time.Time{}
		d.loop.Wake()
	}
}
