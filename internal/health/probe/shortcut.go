package probe

import (
	"net/http"
	"net/http/cookiejar"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
)

// Like a browser, a task remembers the redirects at the start of its path, and skips them for a while. It never skips
// the last request for its own host name, so a fault of that name, or of its certificate, still shows in every probe.
//
// A rate limit is the exception. It may admit only one request at a time, and if each probe spent that on a redirect,
// none would reach the page. So after a 429, the next probe resumes at the refused request, whichever redirects led there.
// Once that request has passed, only a task that skips redirects goes on resuming, and only while the limit lasts.

// shortcutLasts is how long a fault can stay hidden that only a skipped request would show.
const shortcutLasts = time.Minute

// shortcut is where a task's first redirects have led. Only its cookies and passed change.
type shortcut struct {
	fromHost         string // one task may visit several names
	to               *steertxt.Check
	hops             int
	withholdsSecrets bool
	until            time.Time
	passed           bool // its request has succeeded

	// These are set only after a 429. earlier has the certificates of other hosts, and is nil if none is skipped.
	resumes bool
	cookies *cookiejar.Jar
	earlier *Result
}

// newShortcut returns a shortcut to the current request.
func (r *attempt) newShortcut() *shortcut {
	s := &shortcut{fromHost: r.t.Check.Host, to: r.c, hops: r.hops, withholdsSecrets: r.withholdsSecrets, until: r.start.Add(shortcutLasts)}
	if r.shortcut != nil {
		s.until = r.shortcut.until // or a lasting limit would hide the first page for ever
	}
	return s
}

// newResumption returns a shortcut to a request that a rate limit has refused.
func (r *attempt) newResumption() *shortcut {
	s := r.newShortcut()
	s.resumes = true
	s.cookies = r.cookies
	if !strings.EqualFold(r.c.Host, s.fromHost) {
		s.earlier = new(r.result("", false))
	}
	return s
}

// maySkip reports whether later probes may skip a redirect from the current request. A temporary redirect to another
// path is often the application's own work, and so part of what the probe tests.
func (r *attempt) maySkip(resp *http.Response, next *steertxt.Check) bool {
	permanent := resp.StatusCode == http.StatusMovedPermanently || resp.StatusCode == http.StatusPermanentRedirect
	onlyToHTTPS := next.Path == r.c.Path && r.c.Type == steertxt.CheckHTTP && next.Type == steertxt.CheckHTTPS
	return (permanent || onlyToHTTPS) && strings.EqualFold(next.Host, r.c.Host) && r.cookies == nil
}

// requestPage probes by the task's shortcut, if it has one. A failure other than 429 leaves none for the next probe.
func (r *attempt) requestPage() (string, error) {
	f := flightOf(r.ctx)
	if f == nil {
		return r.followRedirects()
	}
	if known := f.task.shortcut.Swap(nil); r.mayTake(known, f) {
		if err := r.takeShortcut(known); err != nil {
			return "", err
		}
		defer r.restartTimeout()() // as the skipped redirect would
	}
	skipped := r.hops
	reason, err := r.followRedirects()
	if err == nil && r.shortcut != nil {
		r.shortcut.passed = true
		f.task.shortcut.Store(r.shortcut)
	} else if err != nil && r.wasRedirected && r.res.Status == http.StatusTooManyRequests {
		f.task.shortcut.Store(r.newResumption())
		f.task.interrupted.Store(r.hops > skipped)
	}
	return reason, err
}

func (r *attempt) mayTake(s *shortcut, f *flight) bool {
	applies := s != nil && s.fromHost == r.t.Check.Host && time.Now().Before(s.until)
	switch skips := f.task.SkipsRedirects.Load(); {
	case !applies:
		return false
	case !s.resumes:
		return skips
	case s.passed:
		return skips && f.limited
	}
	return true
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
	r.hops = s.hops
	r.cookies = s.cookies
	if s.earlier != nil {
		r.res.Grade = s.earlier.Grade
		r.res.Certificate = s.earlier.Certificate
		r.res.CertDays = s.earlier.CertDays
	}
	r.shortcut = s
	return nil
}
