package probe

import (
	"net/http"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
)

// Like a browser, a task remembers the redirects at the start of its path, and skips them for a while. It never skips
// the last request for its own host name, so a fault of that name, or of its certificate, still shows in every probe.

// shortcutLasts is how long a fault can stay hidden that only a skipped request would show.
const shortcutLasts = time.Minute

// shortcut is where a task's first redirects have led. It is immutable.
type shortcut struct {
	to               *steertxt.Check
	withholdsSecrets bool
	until            time.Time
}

// maySkip reports whether later probes may skip a redirect from the current request. A temporary redirect to another
// path is often the application's own work, and so part of what the probe tests.
func (r *attempt) maySkip(resp *http.Response, next *steertxt.Check) bool {
	permanent := resp.StatusCode == http.StatusMovedPermanently || resp.StatusCode == http.StatusPermanentRedirect
	onlyToHTTPS := next.Path == r.c.Path && r.c.Type == steertxt.CheckHTTP && next.Type == steertxt.CheckHTTPS
	return (permanent || onlyToHTTPS) && strings.EqualFold(next.Host, r.c.Host) && r.cookies == nil
}

// requestPage probes by the task's shortcut, if it has one. Only a probe that passes leaves one for the next.
func (r *attempt) requestPage() (string, error) {
	f := flightOf(r.ctx)
	if f == nil || !f.task.SkipsRedirects.Load() {
		return r.followRedirects()
	}
	if known := f.task.shortcut.Swap(nil); known != nil && time.Now().Before(known.until) {
		if err := r.takeShortcut(known); err != nil {
			return "", err
		}
		defer r.restartTimeout()() // as the skipped redirect would
	}
	reason, err := r.followRedirects()
	if err == nil {
		f.task.shortcut.Store(r.shortcut)
	}
	return reason, err
}

// takeShortcut prepares the attempt for the request that a shortcut leads to. New visitors still need the first port,
// so it must accept a connection, which costs the node next to nothing.
func (r *attempt) takeShortcut(s *shortcut) error {
	if s.to.Port != r.c.Port {
		if _, err := r.dial(0); err != nil {
			return err
		}
	}
	r.goTo(s.to)
	r.withholdsSecrets = s.withholdsSecrets
	r.shortcut = s
	return nil
}
