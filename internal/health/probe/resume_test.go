package probe

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// limitedSite is a node with a rate limit, and the task that probes it.
type limitedSite struct {
	t      *testing.T
	target Target
	task   Task
	tokens atomic.Int32
	broken atomic.Bool // the first page fails
	calm   bool        // the probe group gets no more 429s
}

func serveLimited(t *testing.T, path string) *limitedSite {
	s := &limitedSite{t: t}
	s.target = sharedTarget(t, serveHTTP(t, netip.MustParseAddr("127.0.0.1"), s, nil), "type=http; host=www; timeout=1m; path="+path)
	return s
}

func (s *limitedSite) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	next := map[string]string{
		"/": "/en/", "/twice": "/", "/loop": "/loop", "/shop": "//" + strings.Replace(r.Host, "www", "shop", 1) + "/en/",
	}
	switch path := r.URL.Path; {
	case s.tokens.Add(-1) < 0:
		w.WriteHeader(http.StatusTooManyRequests)
	case path == "/" && s.broken.Load():
		w.WriteHeader(http.StatusInternalServerError)
	case path == "/session" && len(r.Cookies()) == 0:
		http.SetCookie(w, &http.Cookie{Name: "session", Value: "1"})
		http.Redirect(w, r, path, http.StatusFound)
	case next[path] != "":
		http.Redirect(w, r, next[path], http.StatusFound)
	}
}

// expect sends a probe for each status in want. The node admits so many requests of each.
func (s *limitedSite) expect(admitted int32, want string) {
	s.t.Helper()
	ctx := context.WithValue(s.t.Context(), flightKey{}, &flight{task: &s.task, untimed: s.t.Context(), limited: !s.calm})
	var statuses []string
	for range strings.FieldsSeq(want) {
		s.tokens.Store(admitted)
		r := Probe(ctx, s.target)
		if r.OK != (r.Status == http.StatusOK) {
			s.t.Errorf("got %+v, want only status 200 to pass", r)
		}
		statuses = append(statuses, fmt.Sprint(r.Status))
	}
	if got := strings.Join(statuses, " "); got != want {
		s.t.Fatalf("probes of %s with %d admitted requests got %s, want %s", s.target.Check.Path, admitted, got, want)
	}
}

func TestProbeResumesAfterRateLimit(t *testing.T) {
	for path, want := range map[string]string{
		"/":        "429 200",
		"/twice":   "429 429 200",
		"/session": "429 200",
		"/shop":    "429 200",
		"/loop":    "429 429 429 429 429 302",
	} {
		for _, skips := range []bool{true, false} {
			s := serveLimited(t, path)
			s.task.SkipsRedirects.Store(skips)
			s.expect(1, want)
			s.expect(0, "429 429")
		}
	}
}

func TestOneRefusalDoesNotHideFirstPage(t *testing.T) {
	for name, c := range map[string]struct {
		skips, calm bool
		want        string
	}{
		"check skips no redirects": {want: "500"},
		"limit has ended":          {skips: true, calm: true, want: "500"},
		"limit lasts":              {skips: true, want: "200 200"},
	} {
		t.Run(name, func(t *testing.T) {
			s := serveLimited(t, "/")
			s.task.SkipsRedirects.Store(c.skips)
			s.calm = c.calm
			s.expect(1, "429 200")
			s.broken.Store(true)
			s.expect(1, c.want)
		})
	}
}

func TestResumedProbesReturnToFirstPage(t *testing.T) {
	s := serveLimited(t, "/")
	s.task.SkipsRedirects.Store(true)
	s.expect(1, "429 200")
	due := s.task.shortcut.Load().until
	s.broken.Store(true)
	s.expect(0, "429 429")
	known := s.task.shortcut.Load()
	if known.until.After(due) {
		t.Errorf("further refusals put off the first page until %v, want %v", known.until, due)
	}
	known.until = time.Now()
	s.expect(1, "500 500 500")
}

func TestProbeOfAnotherNameDoesNotResume(t *testing.T) {
	s := serveLimited(t, "/")
	s.expect(1, "429")
	s.broken.Store(true)
	s.target.Check.Host = "shop.example"
	s.expect(1, "500")
}
