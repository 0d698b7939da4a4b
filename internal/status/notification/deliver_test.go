package notification

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/config"
	"geodns/internal/control"
)

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 11, 20, 2, 14, 0, 0, time.UTC)
	for _, c := range []struct {
		value, date string
		want        time.Duration
	}{
		{value: "120", want: 2 * time.Minute},
		{value: "Fri, 20 Nov 2026 02:15:30 GMT", want: 90 * time.Second},
		{value: "Fri, 20 Nov 2026 02:15:30 GMT", date: "Fri, 20 Nov 2026 02:15:00 GMT", want: 30 * time.Second},
		{value: "Fri, 20 Nov 2026 02:00:00 GMT"},
		{value: "Fri, 31 Dec 9999 23:59:59 GMT", want: maxRetryAfter},
		{value: "99999999999999999999999", want: maxRetryAfter},
		{value: "-5"},
		{value: "soon"},
		{},
	} {
		if got := max(0, retryAfter(http.Header{"Retry-After": {c.value}, "Date": {c.date}}, now)); got != c.want {
			t.Errorf("Retry-After %q with the date %q gives a pause of %v, want %v", c.value, c.date, got, c.want)
		}
	}
}

// busyWebhook asks for a pause of ten minutes after its first request. load returns a configuration with a path of it.
func busyWebhook(t *testing.T) (requests *atomic.Int32, load func(path string) *config.Config) {
	requests = new(atomic.Int32)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.Header().Set("Retry-After", "600")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	t.Cleanup(hook.Close)
	return requests, func(path string) *config.Config {
		return loadFiles(t, map[string]string{"url": hook.URL + path, "yaml": `{zones: ., notifications: {receivers: [{name: chat, url-file: url}]}}`})
	}
}

// runWithTwoIncidents runs a Sender until the test ends.
func runWithTwoIncidents(t *testing.T, cfg func() *config.Config) *Sender {
	s := New(Uses{
		Log: slog.New(slog.DiscardHandler), Name: "ns1", Config: cfg,
		Incidents: func(bool) []control.Incident {
			return []control.Incident{{ID: "a", Level: control.LevelWarning}, {ID: "b", Level: control.LevelWarning}}
		},
	})
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return s
}

// The pause holds back the retry, and the messages about other incidents too.
func TestWebhookGetsItsPause(t *testing.T) {
	requests, load := busyWebhook(t)
	cfg := load("/")
	synctest.Test(t, func(t *testing.T) {
		runWithTwoIncidents(t, func() *config.Config { return cfg })
		time.Sleep(wait + 599*time.Second)
		if got := requests.Load(); got != 1 {
			t.Errorf("the webhook got %d requests before the end of its pause, want 1", got)
		}
		time.Sleep(10 * time.Second)
		if got := requests.Load(); got != 3 {
			t.Errorf("the webhook got %d requests after its pause, want 3", got)
		}
	})
}

func TestPauseEndsEarly(t *testing.T) {
	for _, c := range []struct {
		name, path string
		test       bool
		want       int32
	}{
		{name: "a reload", path: "/old", want: 1},
		{name: "a new URL", path: "/new", want: 3},
		{name: "a test message", path: "/old", test: true, want: 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			requests, load := busyWebhook(t)
			var cfg atomic.Pointer[config.Config]
			cfg.Store(load("/old"))
			reloaded := load(c.path)
			synctest.Test(t, func(t *testing.T) {
				s := runWithTwoIncidents(t, cfg.Load)
				time.Sleep(2 * wait)
				cfg.Store(reloaded)
				if c.test {
					if got, err := s.Test(t.Context(), control.NotificationTest{}); err != nil || got[0].Error != "" {
						t.Fatalf("the test message gives %+v and %v, want it to arrive", got, err)
					}
				}
				time.Sleep(wait)
				if got := requests.Load(); got != c.want {
					t.Errorf("the webhook got %d requests, want %d", got, c.want)
				}
			})
		})
	}
}

// Regression: a failed lookup was reported as "lookup HOST".
func TestErrorsHideTheHost(t *testing.T) {
	const host = "token.hooks.example"
	lookup := func(name, server string) error {
		return &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Name: name, Server: server, Err: "no such host"}}
	}
	for _, c := range []struct {
		err  error
		want string
	}{
		{lookup(host, "192.0.2.1:53"), "cannot look up the host name in the webhook's URL (resolver 192.0.2.1:53): no such host"},
		{lookup(host, ""), "cannot look up the host name in the webhook's URL: no such host"},
		{lookup("proxy.example", ""), "dial tcp: lookup proxy.example: no such host"},
		{errors.New("certificate is valid for a.example, not " + host), "certificate is valid for a.example, not the webhook's host"},
	} {
		if got := withoutURL(c.err, host); got != c.want {
			t.Errorf("withoutURL(%q) = %q, want %q", c.err, got, c.want)
		}
	}
}
