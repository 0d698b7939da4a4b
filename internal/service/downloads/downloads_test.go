package downloads

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/change/gitdir"
	"geodns/internal/config"
)

// rig runs a Downloader on a simulated clock.
type rig struct {
	*Downloader
	t        *testing.T
	dir      string
	cfg      atomic.Pointer[config.Config]
	attempts atomic.Int32
	failing  atomic.Bool
	logged   strings.Builder // guarded by Downloader.mu
}

func startRig(t *testing.T) *rig {
	r := &rig{t: t, dir: t.TempDir()}
	r.must(os.Mkdir(filepath.Join(r.dir, ".git"), 0o755))
	r.Downloader = New(r.cfg.Load, func(context.Context) error {
		r.attempts.Add(1)
		if r.failing.Load() {
			return errors.New("HTTP 503")
		}
		return os.WriteFile(filepath.Join(r.dir, "city.mmdb"), nil, 0o644)
	}, slog.New(slog.NewTextHandler(&r.logged, nil)))
	r.setPaused(false)
	go r.Run(t.Context())
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) setPaused(paused bool) {
	text := fmt.Appendf(nil, "zones: .\ngeo: {database: city.mmdb, update: {db-ip: city, paused: %t}}", paused)
	cfg, err := config.Parse(filepath.Join(r.dir, "geodns.yaml"), text)
	r.must(err)
	r.cfg.Store(cfg)
	r.Reconfigure()
}

// expect lets time pass, and compares the number of attempts and the status.
func (r *rig) expect(span time.Duration, least, most int32, status string) {
	r.t.Helper()
	synctest.Sleep(span)
	if got := r.attempts.Swap(0); got < least || got > most {
		r.t.Errorf("got %d attempts in %v, want %d to %d", got, span, least, most)
	}
	if got := fmt.Sprint(r.Problems(r.cfg.Load().Geo.Awaited())); !strings.Contains(got, status) {
		r.t.Errorf("got the problems %s, want %q", got, status)
	}
}

func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t)
		r.expect(time.Hour, 0, 0, "run geodns geo update")

		r.failing.Store(true)
		r.must(gitdir.RecordJoin(filepath.Join(r.dir, ".git")))
		r.expect(day, 5, 15, "HTTP 503")

		r.failing.Store(false)
		r.Retry()
		r.expect(time.Second, 1, 1, "[]")
		r.expect(day+time.Hour, 1, 1, "[]")

		r.must(os.Remove(filepath.Join(r.dir, "city.mmdb")))
		r.expect(time.Minute, 1, 1, "[]")

		r.failing.Store(true)
		r.expect(2*day, 5, 15, "[]")
		r.expect(2*day+time.Hour, 5, 15, "have been failing")

		r.setPaused(true)
		r.expect(7*day, 0, 0, "[]")

		r.mu.Lock()
		defer r.mu.Unlock()
		got := regexp.MustCompile(`download-\w+`).FindAllString(r.logged.String(), -1)
		if want := []string{"download-failed", "download-recovered", "download-failed"}; !slices.Equal(got, want) {
			t.Errorf("the log has %q, want %q", got, want)
		}
	})
}
